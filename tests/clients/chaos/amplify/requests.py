"""Generates the request of any call from its types and limits in the interface file."""
import functools
import random
import time
from dataclasses import dataclass, field as dataclass_field

from chaos.amplify.definitions import Definitions, json_value, name_of
from chaos.amplify.encoding import Items, Variable, to_json
from chaos.amplify.shape import ALWAYS, OFTEN

MAX_ELEMENTS = 10_000  # of a list without the annotation `count`
MAX_STRING_BYTES = 1 << 20  # of a string without the annotation `max`
# A branch finishes only in a session of its application, so the end of a batch needs to know them all.
APPLICATIONS = ("", "x" * 512)

DIGITS = "0123456789abcdefghijklmnopqrstuv"
DIGIT_PAIRS = [first + second for first in DIGITS for second in DIGITS]
# Valid strings for the checks that accept no generated name.
FORMATS = {"node": "1", "address": "127.0.0.1:1", "state": "open", "role": "viewer", "principal": "cert:n0",
           "step_branch": "-0_1"}
# The ordinary lengths and values of the fields with whose defaults a request would be rejected.
ORDINARY = {"resources": 1, "allow_unknown": True}
# A request for a hold has no other sizes, and holds get few batches.
WEIGHTS = {"resources": ALWAYS, "resources[].bytes": ALWAYS}


class Xids:
    """Generates the xids of a session, in the layout of common/types/xid.h."""

    def __init__(self, session, timeout_seconds=4):
        self._session, self._timeout_seconds = session, timeout_seconds
        self._clock_offset_ms = session["clock_ms"] - time.monotonic() * 1000
        self._sequence = 1

    def reserve(self, count):
        """Returns a function that maps the numbers below `count` to new xids."""
        session = self._session
        begin_ms = int(time.monotonic() * 1000 + self._clock_offset_ms)
        bits = 0
        for value, width in ((session["cluster_id"], 32), (session["term"], 28), (begin_ms, 42),
                             (self._timeout_seconds, 18), (session["epoch"], 24), (session["session"], 28),
                             (self._sequence, 28)):
            bits = bits << width | value % (1 << width)
        self._sequence += count

        prefix = "".join([DIGIT_PAIRS[bits >> shift & 1023] for shift in range(190, 20, -10)])

        def xid(offset):
            low = bits % (1 << 30) + offset
            return prefix + DIGIT_PAIRS[low >> 20] + DIGIT_PAIRS[low >> 10 & 1023] + DIGIT_PAIRS[low & 1023]
        return xid


@dataclass
class Context:
    """The values that differ between the requests of one template."""

    xid: object  # a result of Xids.reserve
    ids: dict = dataclass_field(default_factory=dict)  # of existing objects, by the name of their field
    number: int = 0  # counts the requests of one call for one object


class Requests:
    """Builds a request from a shape. Unless it `is_valid`, it may omit fields and exceed their limits.

    A `prelude` is an earlier request that has added a branch to the transaction.
    """

    def __init__(self, interface, shape, definition, id_fields, is_valid=True, prelude=None):
        self._interface, self._shape, self._definition = interface, shape, definition
        self._id_fields, self._is_valid, self._prelude = id_fields, is_valid, prelude
        self._reset()

    def whole(self, call):
        if not call.is_batch:
            return self.single(call)
        self._reset()
        count = self._shape.size("batch", MAX_ELEMENTS, weight=ALWAYS)
        return self._list("batch", count, (), lambda indexes: self._struct(call.request_type, "", indexes))

    def single(self, call):
        """Returns a request that has one element if the call takes a list."""
        self._reset()
        if call.is_batch:
            return [self._struct(call.request_type, "", (0,))]
        return self._struct(call.request_type)

    def _reset(self):
        self._documents = {}  # the encoded JSON of each field
        self.xid_count = 1  # the xids that the request needs

    def _struct(self, type_name, path="", indexes=()):
        """`indexes` are the positions in the enclosing lists, from the outermost one."""
        shape = self._shape
        is_sparse = not self._is_valid and shape.choice("omits_fields", False, True, weight=ALWAYS)
        members = {}
        for field in self._interface.structs[type_name]:
            name = path + field.name
            if field.is_list:
                self._add_list(members, field, name, indexes, is_sparse)
            elif is_sparse:
                continue
            elif not field.is_optional or shape.choice(f"has {name}", False, True, weight=OFTEN):
                members[field.name] = self._value(field, name, indexes)
        return members

    def _add_list(self, members, field, name, indexes, is_sparse):
        limit = min(field.count, MAX_ELEMENTS) if self._is_valid else self._exceeding(MAX_ELEMENTS)
        if self._definition and holds_definition(self._interface, field):
            count = self._shape.size(name, limit, weight=OFTEN)
        elif field.type not in self._interface.structs:
            count = self._shape.size(name, limit, ordinary=ORDINARY.get(name, 0), weight=WEIGHTS.get(name, 1))
        elif self._prelude:
            count = int(field.is_required)  # to list that branch
        else:
            # Lists may have to match each other, as votes and preparations do.
            is_shared = self._shape.choice("equal_lists", False, True, weight=OFTEN)
            count = min(limit, self._shape.size("lists" if is_shared else name, limit, 0, weight=OFTEN))

        if count or (field.is_required and not is_sparse):
            members[field.name] = self._list(name, count, indexes,
                                             lambda inner: self._value(field, f"{name}[]", inner))

    def _exceeding(self, limit):
        return 400 * limit if self._shape.choice("exceeds_defaults", False, True) else limit

    def _list(self, name, count, indexes, make):
        # An invalid request is rejected before its elements are compared.
        if not self._is_valid or self._shape.choice(f"{name}.repeats", False, True):
            return Items(count, lambda _: make((*indexes, 0)), is_repeated=True)
        if not indexes:
            self.xid_count = max(self.xid_count, count)
        return Items(count, lambda index: make((*indexes, index)))

    def _value(self, field, name, indexes):
        if field.type in self._interface.structs:
            return self._struct(field.type, f"{name}.", indexes)
        if field.is_json:
            return self._document(field, name)
        if field.check in ("xid", "saga", "cursor") or field.name in self._id_fields:
            return self._id(field, name, indexes)
        if field.name == "application" and self._is_valid:
            return APPLICATIONS[self._shape.choice(f"{name}.is_long", False, True)]
        if field.enum_names:
            return self._shape.choice(name, *field.enum_names.values(), weight=ALWAYS)
        if field.type == "bool":
            ordinary = ORDINARY.get(name, field.default == "1")
            return self._shape.choice(name, ordinary, not ordinary, weight=ALWAYS if field.is_required else 2)
        if field.type in ("i32", "i64"):
            return self._number(field, name, indexes)
        return self._name(field, name, indexes) if field.check else self._text(field, name, indexes)

    def _id(self, field, name, indexes):
        """Refers to the object that the request is about, or else to a new transaction."""
        if not self._is_valid:
            return DIGITS[1] * 40 if field.type == "string" else 1
        if field.type != "string":
            return Variable(lambda context: context.ids.get(field.name, 1))

        offset = indexes[0] if indexes and not self._shape.choice("shares_xid", False, True) else 0
        return Variable(lambda context: context.ids.get(field.name) or context.xid(offset))

    def _counting(self, name, indexes, make):
        """Returns a value that differs between the elements of a list, or else between requests."""
        if not self._is_valid or self._shape.choice(f"{name}.constant", False, True):
            return make(0)
        return make(indexes[-1]) if indexes else Variable(lambda context: make(context.number))

    def _number(self, field, name, indexes):
        if field.is_required:
            # A number that equals the minimum of its namesakes matches them. Below that, it means none.
            first = max(int(field.as_string), highest_minimum(self._interface, field.name))
            if self._prelude and field.name not in self._prelude:
                first = field.min
            return self._counting(name, indexes, lambda number: min(first + number, field.max))
        if field.is_optional and self._shape.choice(f"{name}.is_small", False, True, weight=OFTEN):
            return min(field.min + 50, field.max)

        # The minimum of an optional timeout would end all work immediately.
        ordinary = min(60_000, field.max) if field.is_optional else max(field.min, int(field.default or 0))
        return self._shape.size(name, min(field.max, field.largest, 2**63 - 1), ordinary, weight=OFTEN)

    def _name(self, field, name, indexes):
        if field.check in FORMATS:
            return FORMATS[field.check]
        length = self._shape.size(f"{name}.bytes", self._max_bytes(field), weight=WEIGHTS.get(f"{name}.bytes", 1))
        prefix = "l=" if field.check == "label" else ""
        filler = self._shape.choice(f"{name}.filler", *"x=@/%\"") if length > 1 else "x"
        return self._counting(name, indexes, lambda number: (prefix + name_of(number)).ljust(length, filler))

    def _text(self, field, name, indexes):
        # A multiple of 16 bytes is also valid as a sequence of hashes.
        length = max(field.min, self._shape.size(f"{name}.bytes", self._max_bytes(field), 16) // 16 * 16)
        content = self._shape.choice(f"{name}.content", "letters", "control", "random", weight=OFTEN)
        if content != "random":
            return ("x" if content == "letters" else "\1") * length

        def text(seed):
            return random.Random(seed).randbytes(length).decode("latin-1")

        return text(0) if indexes else Variable(lambda context: text(f"{context.ids} {context.number}"))

    def _max_bytes(self, field):
        if self._is_valid:
            return min(field.max, MAX_STRING_BYTES)
        return self._exceeding(MAX_STRING_BYTES // 100)

    def _document(self, field, name):
        if field.name == "saga" and self._definition:
            return self._definition
        if name not in self._documents:
            if field.name == "step":
                value = Definitions(self._shape, service_port=1).step(0, "step")
            else:
                value = json_value(self._shape, name, field.max if self._is_valid else MAX_STRING_BYTES)
            self._documents[name] = to_json(value)
        return self._documents[name]


@functools.cache
def highest_minimum(interface, name):
    return max(field.min for fields in interface.structs.values() for field in fields if field.name == name)


def reachable_fields(interface, type_name):
    for field in interface.structs.get(type_name, ()):
        yield field
        yield from reachable_fields(interface, field.type)


@functools.cache
def holds_definition(interface, field):
    fields = (field, *reachable_fields(interface, field.type))
    return any(each.is_json and each.name == "saga" for each in fields)
