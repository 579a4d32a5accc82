"""Encodes any value of the interface file for Thrift or HTTP, whether or not it is within the limits.

A value consists of dictionaries, lists, strings, numbers and the classes below. Its encoding is a template,
so that sending a request many times costs little more than copying it.
"""
import itertools
import json
import re
import struct
import urllib.parse
from collections.abc import Callable
from dataclasses import dataclass

BOOL, I32, I64, STRING, STRUCT, LIST = 2, 8, 10, 11, 12, 15
WIRE_TYPES = {"bool": BOOL, "i32": I32, "i64": I64, "string": STRING, "binary": STRING}
NUMBERS = {BOOL: struct.Struct("?"), I32: struct.Struct(">i"), I64: struct.Struct(">q")}


@dataclass
class Items:
    """A list whose elements are made from their indexes on demand."""

    count: int
    make: Callable
    is_repeated: bool = False  # all elements equal the first
    is_object: bool = False  # in JSON, an object whose keys are the indexes

    def __post_init__(self):
        # Making one element now shows a Shape the dimensions of all elements.
        self.last = self.make(self.count - 1) if self.count else None


@dataclass
class Variable:
    """A string or number that differs between the requests of one template."""

    evaluate: Callable  # takes the argument of `render`


class Json(bytes):
    """Encoded JSON."""


def render(template, context=None):
    return b"".join([part(context) if callable(part) else part for part in template])


def compact(parts):
    """Returns a template in which adjacent constants are joined."""
    template = []
    for is_variable, group in itertools.groupby(parts, callable):
        template += group if is_variable else [b"".join(group)]
    return template


class Encoder:
    """If `only_measures` is set, the encoder skips all but one element of Items, and counts their bytes."""

    def __init__(self, interface=None, only_measures=False):
        self._interface = interface
        self._only_measures = only_measures
        self.skipped_bytes = 0

    def _elements(self, items, encode):
        """Returns the parts of a list's elements. `encode` takes an element and its index."""
        if isinstance(items, list):
            return [part for index, item in enumerate(items) for part in encode(item, index)]
        if items.count <= 2 or not (self._only_measures or items.is_repeated):
            return self._elements([items.make(index) for index in range(items.count)], encode)

        skipped_before = self.skipped_bytes
        last = compact(encode(items.last, items.count - 1))
        if self._only_measures:
            # A variable is at most an xid, or a string that the generator limits by itself.
            size = sum(48 if callable(part) else len(part) for part in last)
            self.skipped_bytes += (size + self.skipped_bytes - skipped_before) * (items.count - 1)
            return last

        others = [last[0] * (items.count - 1)] if not any(map(callable, last)) else last * (items.count - 1)
        return [*encode(items.last, 0), *others]


class ThriftEncoder(Encoder):
    def request(self, call, value):
        """Returns the template of a call's arguments."""
        return compact([*self._field(1, call.request_type, call.is_batch, value), b"\0"])

    def _field(self, number, type_name, is_list, value):
        wire_type = self._wire_type(type_name)
        if not is_list:
            return [struct.pack(">bh", wire_type, number), *self._value(type_name, wire_type, value)]

        count = len(value) if isinstance(value, list) else value.count
        elements = self._elements(value, lambda item, _: self._value(type_name, wire_type, item))
        return [struct.pack(">bhbi", LIST, number, wire_type, count), *elements]

    def _value(self, type_name, wire_type, value):
        if isinstance(value, Variable):
            return [lambda context: self._scalar(type_name, wire_type, value.evaluate(context))]
        if wire_type != STRUCT:
            return [self._scalar(type_name, wire_type, value)]

        parts = []
        for field in self._interface.structs[type_name]:
            if field.name in value:
                parts += self._field(field.id, field.type, field.is_list, value[field.name])
        return [*parts, b"\0"]

    def _scalar(self, type_name, wire_type, value):
        if wire_type == STRING:
            data = value if isinstance(value, bytes) else value.encode("latin-1")
            return NUMBERS[I32].pack(len(data)) + data
        if type_name in self._interface.enums:
            value = next(number for number, name in self._interface.enums[type_name].items() if name == value)
        return NUMBERS[wire_type].pack(value)

    def _wire_type(self, type_name):
        return I32 if type_name in self._interface.enums else WIRE_TYPES.get(type_name, STRUCT)


class JsonEncoder(Encoder):
    def parts(self, value, fields=(), as_string=False):
        """Returns the parts of a value. `fields` describes it if it is a struct, or a list of structs."""
        if isinstance(value, Json):
            return [value]
        if isinstance(value, Variable):
            return [lambda context: self.parts(value.evaluate(context), (), as_string)[0]]
        if isinstance(value, dict):
            return self._object(value, {field.name: field for field in fields})
        if not isinstance(value, (list, Items)):
            return [json.dumps(str(value) if as_string else value).encode()]

        is_object = isinstance(value, Items) and value.is_object

        def encode(item, index):
            key = b'"%d":' % index if is_object else b""
            return [b"," + key if index else key, *self.parts(item, fields, as_string)]

        elements = self._elements(value, encode)
        return [b"{", *elements, b"}"] if is_object else [b"[", *elements, b"]"]

    def _object(self, members, fields):
        parts = []
        for name, member in members.items():
            field = fields.get(name)
            parts.append(b'%s"%s":' % (b"," if parts else b"", name.encode()))
            parts += self.parts(member, self._interface.structs.get(field.type, ()) if field else (),
                                field and field.as_string)
        return [b"{", *parts, b"}"]


class HttpEncoder(JsonEncoder):
    def request(self, call, value):
        """Returns the template of a request's method and target, a line break, and its body."""
        def in_url(name):
            def quote(context):
                member = value.get(name, "")
                member = member.evaluate(context) if isinstance(member, Variable) else member
                text = json.dumps(member) if isinstance(member, bool) else str(member)
                return urllib.parse.quote(text, safe="").encode()
            return quote

        pieces = re.split(r"\{(\w+)\}", f"{call.verb} {call.path}")  # names are at the odd positions
        parts = [in_url(piece) if position % 2 else piece.encode() for position, piece in enumerate(pieces)]
        others = {name: member for name, member in value.items() if name not in pieces[1::2]}
        if call.verb == "POST":
            return compact([*parts, b"\n", *self.parts(others, self._interface.structs[call.request_type])])

        for position, name in enumerate(others):
            parts += [b"&" if position else b"?", name.encode(), b"=", in_url(name)]
        return compact([*parts, b"\n"])


def to_json(value):
    return Json(render(JsonEncoder().parts(value)))


def json_size(value):
    encoder = JsonEncoder(only_measures=True)
    return len(render(encoder.parts(value))) + encoder.skipped_bytes


class ThriftDecoder:
    """Decodes a message into dictionaries, in which enumerators are names."""

    def __init__(self, interface, data):
        self._interface, self._data, self._position = interface, data, 0

    def result(self, call):
        """Returns the response of a call, or its error. Of a batch, only the first response is decoded."""
        wire_type, number = self._unpack(">bh")
        if wire_type == LIST:
            wire_type, count = self._unpack(">bi")
            if count == 0:
                return {}
        return self._value(wire_type, self._interface.error if number else call.response_type)

    def _value(self, wire_type, type_name):
        if wire_type == STRUCT:
            return self._struct({field.id: field for field in self._interface.structs[type_name]})
        if wire_type == LIST:
            element_type, count = self._unpack(">bi")
            return [self._value(element_type, type_name) for _ in range(count)]
        if wire_type == STRING:
            size, = self._unpack(">i")
            self._position += size
            return self._data[self._position - size:self._position].decode("latin-1")

        number, = self._unpack(NUMBERS[wire_type].format)
        return self._interface.enums[type_name][number] if type_name in self._interface.enums else number

    def _struct(self, fields):
        members = {}
        while self._data[self._position]:
            wire_type, number = self._unpack(">bh")
            members[fields[number].name] = self._value(wire_type, fields[number].type)
        self._position += 1
        return members

    def _unpack(self, layout):
        values = struct.unpack_from(layout, self._data, self._position)
        self._position += struct.calcsize(layout)
        return values
