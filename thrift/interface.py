"""Reads client.xml, which `thrift --gen xml` makes of client.thrift. The annotations are explained there."""
from pathlib import Path
from xml.etree import ElementTree

# What a text with each `check` must be, in the words of error messages. calls/limits.cc has the functions.
CHECKS = {
    "xid": "a transaction's xid, 40 characters of 0-9 and a-v as begin gives it",
    "saga": "a saga's id: the xid of the transaction with which it began, "
    'and ".1" and so on for its later sagas',
    "branch": "a branch's name, 1 to 10 characters of a-z, 0-9, _ and -",
    "node": "a node's id, a decimal number above 0 as text",
    "address": "an address, host:port, of at most {max} bytes",
    "name": "a name of 1 to {max} bytes without control characters",
    "state": "a transaction's state, such as open, committing or rolled_back",
}
LARGEST = {"i32": 2**31 - 1, "i64": 2**63 - 1}
NO_LIMIT = 2**64 - 1


def annotations(element, *known):
    found = {each.get("key"): each.get("value") for each in element.findall("{*}annotation")}
    for key in found.keys() - known:
        raise SystemExit(f"client.thrift: {element.get('name')} has '{key}'; expected are {', '.join(known)}")
    return found


def type_of(element):
    """Returns the name of a type and False, or the name of the type of a list's elements and True."""
    inner = element.find("{*}elemType")
    named = element if inner is None else inner
    return named.get("type-id", named.get("type")), inner is not None


class Field:
    def __init__(self, element, enums):
        notes = annotations(element, "min", "max", "count", "check", "text", "json")
        self.name, self.doc = element.get("name"), element.get("doc")
        self.type, self.is_list = type_of(element)
        self.words = enums.get(self.type)
        self.check, self.is_as_text, self.is_json = notes.get("check"), "text" in notes, "json" in notes
        self.largest = NO_LIMIT if self.is_as_text else LARGEST.get(self.type, NO_LIMIT)
        self.min = int(notes.get("min", 1 if self.check else 0))
        self.max = int(notes.get("max", self.largest))
        self.count = int(notes.get("count", NO_LIMIT))
        self.default = element.findtext("{*}default/*")
        self.is_optional = element.get("required") == "optional"
        self.is_needed = self.default is None and not self.is_optional


class Call:
    def __init__(self, element):
        notes = annotations(element, "http", "role", "again", "leader_only")
        self.name, self.doc, self.role = element.get("name"), element.get("doc"), notes.get("role", "")
        self.verb, _, self.path = notes.get("http", "").partition(" ")
        self.is_harmless_again = self.verb == "GET" or "again" in notes
        self.is_leader_only = "leader_only" in notes
        self.takes, self.is_batch = type_of(element.find("{*}arg"))
        self.answers, _ = type_of(element.find("{*}returns"))


class Interface:
    def __init__(self, folder):
        root = ElementTree.parse(Path(folder, "client.xml")).find("{*}document")
        self.enums, self.structs, self.docs = {}, {}, {}
        for enum in root.findall("{*}enum"):
            self.enums[enum.get("name")] = {int(each.get("value")): each.get("name") for each in enum}
        for struct in root.findall("{*}struct") + root.findall("{*}exception"):
            self.structs[struct.get("name")] = [Field(each, self.enums) for each in struct]
            self.docs[struct.get("name")] = struct.get("doc")
        self.calls = [Call(each) for each in root.findall("{*}service/{*}method")]
