"""Parses client.xml, the output of `thrift --gen xml client.thrift`. client.thrift documents the annotations."""
from pathlib import Path
from xml.etree import ElementTree

# Error message text for each `check` annotation. coordinator/api/calls/limits.cc implements the checks.
CHECKS = {
    "xid": "a transaction ID of 40 characters from 0-9 and a-v",
    "saga": 'a saga ID (the ID of its transaction, optionally followed by ".1", ".2", ...)',
    "branch": "a branch name of 1 to 10 characters from a-z, 0-9, _ and -",
    "node": "a node ID (a positive decimal number as a string)",
    "address": "a host:port address of at most {max} bytes",
    "name": "a name of 1 to {max} bytes without control characters",
    "state": "a transaction state such as open, committing or rolled_back",
    "principal": "cert:NAME or token:NAME, of at most {max} bytes",
    "role": "one of participant, initiator, viewer, operator, admin",
    "label": "a label such as order=4711, of at most {max} bytes, whose name has only letters, digits, _, - and .",
    "pattern": "a name, or a prefix followed by *, of at most {max} bytes",
}
ROLES = ("participant", "initiator", "viewer", "operator", "admin")
LARGEST = {"i32": 2**31 - 1, "i64": 2**63 - 1}
NO_LIMIT = 2**64 - 1


def annotations(element, *known):
    found = {each.get("key"): each.get("value") for each in element.findall("{*}annotation")}
    for key in found.keys() - known:
        raise SystemExit(f"client.thrift: {element.get('name')} has unknown annotation '{key}'; expected {', '.join(known)}")
    return found


def type_of(element):
    """Returns (type name, False), or (element type name, True) for a list."""
    inner = element.find("{*}elemType")
    named = element if inner is None else inner
    return named.get("type-id", named.get("type")), inner is not None


class Field:
    def __init__(self, element, enums):
        attributes = annotations(element, "min", "max", "count", "check", "as_string", "json", "post_only")
        self.name, self.doc = element.get("name"), element.get("doc")
        self.type, self.is_list = type_of(element)
        self.enum_names = enums.get(self.type)
        self.check, self.as_string, self.is_json = attributes.get("check"), "as_string" in attributes, "json" in attributes
        self.is_post_only = "post_only" in attributes
        self.largest = NO_LIMIT if self.as_string else LARGEST.get(self.type, NO_LIMIT)
        self.min = int(attributes.get("min", 1 if self.check else 0))
        self.max = int(attributes.get("max", self.largest))
        self.count = int(attributes.get("count", NO_LIMIT))
        self.default = element.findtext("{*}default/*")
        self.is_optional = element.get("required") == "optional"
        self.is_required = self.default is None and not self.is_optional


class Call:
    def __init__(self, element):
        attributes = annotations(element, "http", "role", "idempotent", "leader_only", "prefer_leader", "reserved", "expensive")
        self.name, self.doc, self.role = element.get("name"), element.get("doc"), attributes.get("role", "")
        self.is_public = self.role == "public"
        self.roles = [] if self.role in ("public", "authenticated") else self.role.split(", ")
        if not set(self.roles) <= set(ROLES):
            raise SystemExit(f"client.thrift: {self.name} needs the annotation role: public, authenticated, or a list of {ROLES}")
        self.verb, _, self.path = attributes.get("http", "").partition(" ")
        self.is_idempotent = self.verb == "GET" or "idempotent" in attributes
        self.is_leader_only = "leader_only" in attributes
        self.prefers_leader = "prefer_leader" in attributes
        self.is_reserved, self.is_expensive = "reserved" in attributes, "expensive" in attributes
        self.request_type, self.is_batch = type_of(element.find("{*}arg"))
        self.response_type, _ = type_of(element.find("{*}returns"))


class Interface:
    def __init__(self, folder):
        root = ElementTree.parse(Path(folder, "client.xml")).find("{*}document")
        self.enums, self.structs, self.docs = {}, {}, {}
        for enum in root.findall("{*}enum"):
            self.enums[enum.get("name")] = {int(each.get("value")): each.get("name") for each in enum}
        for struct in root.findall("{*}struct") + root.findall("{*}exception"):
            self.structs[struct.get("name")] = [Field(each, self.enums) for each in struct]
            self.docs[struct.get("name")] = struct.get("doc")
        self.error = root.find("{*}exception").get("name")
        self.calls = [Call(each) for each in root.findall("{*}service/{*}method")]
