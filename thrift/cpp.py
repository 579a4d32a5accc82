"""cpp.py FOLDER writes calls.h and fields.h there. coordinator/api/calls/contract.h says what they contain."""
import json
import sys
from pathlib import Path

from interface import CHECKS, LARGEST, Interface

HEAD = "// Made by thrift/cpp.py from thrift/client.thrift.\n#pragma once\n"


def expected(field):
    if field.check:
        return CHECKS[field.check].format(max=field.max)
    if field.words:
        return "one of " + ", ".join(field.words.values())
    if field.type in LARGEST:
        return f"a whole number from {field.min} to {field.max}"
    if field.type == "string":
        return f"{'JSON' if field.is_json else 'a text'} of {field.min} to {field.max} bytes"
    return "true or false" if field.type == "bool" else "an object"


def members(described, *names):
    return ", ".join(f".{name} = {json.dumps(getattr(described, name))}" for name in names)


def struct_in_cpp(name, fields):
    rows, visits, fills = "", "", ""
    for i, field in enumerate(fields):
        whole = f"a list of at most {field.count} elements" if field.is_list else expected(field)
        rows += f"""
    {{{members(field, "name", "is_needed", "is_optional", "is_as_text", "is_json")},
     .min = {field.min}u, .max = {field.max}u, .count = {field.count}u,
     .check = {f"is_{field.check}" if field.check else "nullptr"},
     .expected = {json.dumps(whole)}, .expected_of_value = {json.dumps(expected(field))}}},"""
        arguments, is_set = f"fields::{name}[{i}], of.{field.name}", f"of.__isset.{field.name}"
        visits += f"\n      && visit({arguments}, {is_set})"
        fills += f"\n      && fill({arguments}, [&] {{ {is_set} = true; }})"
    return f"""
namespace fields {{ inline constexpr std::array<Field, {len(fields)}> {name}{{{{{rows}}}}}; }}
inline std::span<const Field> fields_of(const wire::{name}&) {{ return fields::{name}; }}
bool visit_fields(const wire::{name}& of, auto visit) {{\n  return true{visits};\n}}
bool fill_fields(wire::{name}& of, auto fill) {{\n  return true{fills};\n}}
"""


def fields_h(interface):
    text = HEAD + '#include "coordinator/api/calls/contract.h"\n\nnamespace vow::api {\n'
    for name in interface.enums:
        text += f"inline auto& words_of(wire::{name}::type) {{ return wire::_{name}_VALUES_TO_NAMES; }}\n"
    for name, fields in interface.structs.items():
        text += struct_in_cpp(name, fields)
    for call in interface.calls:
        row = members(call, "name", "verb", "path", "role", "is_harmless_again", "is_leader_only")
        row += f", .takes = fields::{call.takes}"
        text += f"namespace methods {{ inline constexpr Method {call.name}{{{row}}}; }}\n"
    return text + "}\n"


def calls_h(interface):
    text = HEAD + "#define VOW_CALLS(CALL)"
    for call in interface.calls:
        form = "std::vector<wire::{}>" if call.is_batch else "wire::{}"
        text += f" \\\n  CALL({call.name}, {form.format(call.takes)}, {form.format(call.answers)})"
    return text + "\n"


interface = Interface(sys.argv[1])
Path(sys.argv[1], "fields.h").write_text(fields_h(interface))
Path(sys.argv[1], "calls.h").write_text(calls_h(interface))
