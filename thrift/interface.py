"""Parses client.xml, the output of `thrift --gen xml client.thrift`. client.thrift documents the annotations."""
from collections import namedtuple
from pathlib import Path
from xml.etree import ElementTree

ROLES = ("participant", "initiator", "viewer", "operator", "admin")
STATES = (
    "open", "preparing", "deciding", "committing", "rolling_back", "rolled_back", "committed",
    "nothing_to_commit", "forgotten", "in_doubt",
)
PRINTABLE = r"[^\x00-\x1f\x7f]"


def number_pattern(low, high):
    """Returns a regular expression for the decimal numbers from `low` (0 or 1) to `high` (at least 10)."""
    digits = str(high)
    alternatives = ["0"] if low == 0 else []
    alternatives.append(f"[1-9][0-9]{{0,{len(digits) - 2}}}")

    # A smaller number of the same length has a prefix of `high`, and then a smaller digit.
    for position, digit in enumerate(digits):
        smallest = 1 if position == 0 else 0
        if int(digit) > smallest:
            rest = len(digits) - position - 1
            alternatives.append(f"{digits[:position]}[{smallest}-{int(digit) - 1}][0-9]{{{rest}}}")

    return "|".join(alternatives + [digits])


# For each `check` annotation: the text of its error message, and a regular expression for the OpenAPI document.
# coordinator/api/calls/limits.cc implements the checks.
Check = namedtuple("Check", "expected pattern")
CHECKS = {
    "xid": Check("a transaction ID of 40 characters from 0-9 and a-v", "[0-9a-v]{40}"),
    "saga": Check(
        'a saga ID (the ID of its transaction, optionally followed by ".1", ".2", ...)',
        r"[0-9a-v]{40}(\.([0-9]|1[0-5]))?(\.end)?",
    ),
    "cursor": Check(
        "the value of `next_cursor` in an earlier response, or the ID of an unfinished transaction or saga",
        r"(rolled_back\.|finished\.)?[0-9a-v]{40}(\.([0-9]|1[0-5]))?(\.end)?",
    ),
    "branch": Check("a branch name of 1 to 10 characters from a-z, 0-9, _ and -", "[0-9a-z_-]{1,10}"),
    "step_branch": Check("the branch from a step command", "-[0-9]{1,3}_[0-9]{1,5}"),
    "node": Check("a node ID (a positive decimal number as a string)", number_pattern(1, 2**64 - 1)),
    "address": Check(
        "a host:port address of at most {max} bytes",
        rf"([0-9A-Za-z._-]+|\[[0-9A-Fa-f:.%]+\]):({number_pattern(1, 65535)})",
    ),
    "name": Check("a name of 1 to {max} bytes without control characters", f"{PRINTABLE}+"),
    "identifier": Check("a name of 1 to {max} letters, digits, '-' and '_'", "[0-9A-Za-z_-]+"),
    "state": Check("a transaction state such as open, committing or rolled_back", "|".join(STATES)),
    "principal": Check("cert:NAME or token:NAME, of at most {max} bytes", f"(cert|token):{PRINTABLE}+"),
    "role": Check("one of " + ", ".join(ROLES), "|".join(ROLES)),
    "label": Check(
        "a label such as order=4711, of at most {max} bytes, whose name has only letters, digits, _, - and .",
        f"[0-9A-Za-z_.-]+={PRINTABLE}*",
    ),
    "pattern": Check("a name, or a prefix followed by *, of at most {max} bytes", r"[^\x00-\x1f\x7f*]*\*?"),
}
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
        self.id = int(element.get("field-id"))
        self.type, self.is_list = type_of(element)
        self.enum_names = enums.get(self.type)
        self.check, self.as_string, self.is_json = attributes.get("check"), "as_string" in attributes, "json" in attributes
        self.json_schema = None if attributes.get("json") == "true" else attributes.get("json")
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
