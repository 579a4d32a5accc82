"""openapi.py FOLDER writes openapi.json there: the calls that HTTP offers, and the paths for monitoring."""
import json
import sys
from pathlib import Path

from interface import LARGEST, NO_LIMIT, Interface

ABOUT = (
    "Distributed transactions over HTTP. Made from thrift/client.thrift, whose calls and fields these are. "
    "A field that is not described here is an error."
)
PROBLEM = (
    "It was not carried out. 400 invalid, 404 not_found, 410 no_session, 421 ask_leader, 500 unknown (it may "
    "yet be carried out: ask what became of it), 503 not_ready or overloaded; also 405, 408 and 413 as HTTP "
    "has them."
)
PATTERNS = {"xid": "^[0-9a-v]{40}$", "branch": "^[0-9a-z_-]{1,10}$"}

interface = Interface(sys.argv[1])
schemas = {}  # of the structs that are referred to


def given(**members):
    return {key: value for key, value in members.items() if value is not None}


def reference(name):
    if name not in schemas:
        schemas[name] = {}  # it stands before those that it refers to
        schemas[name] = schema_of_struct(name, interface.structs[name])
    return {"$ref": f"#/components/schemas/{name}"}


def schema_of_value(field):
    low, high = field.min or None, None if field.max == field.largest else field.max
    if field.words:
        return {"type": "string", "enum": list(field.words.values())}
    if field.is_as_text:
        return {"type": "string", "pattern": "^[0-9]+$"}
    if field.type in LARGEST:
        return given(type="integer", minimum=low, maximum=high)
    if field.is_json:
        return {}  # any value
    if field.check not in (None, "name"):
        return given(type="string", pattern=PATTERNS.get(field.check))
    if field.type == "string":
        return given(type="string", minLength=low, maxLength=high)
    return {"type": "boolean"} if field.type == "bool" else reference(field.type)


def schema_of_field(field):
    if not field.is_list:
        return schema_of_value(field)
    count = None if field.count == NO_LIMIT else field.count
    return given(type="array", items=schema_of_value(field), maxItems=count)


def default_of(field):
    if field.default is None:
        return None
    if field.is_list:
        return []
    if field.type == "string" or field.is_as_text:
        return field.default
    number = int(field.default)
    return field.words[number] if field.words else bool(number) if field.type == "bool" else number


def schema_of_struct(name, fields):
    properties = {
        each.name: {**schema_of_field(each), **given(description=each.doc, default=default_of(each))}
        for each in fields
    }
    needed = [each.name for each in fields if each.is_needed] or None
    return given(type="object", description=interface.docs[name], properties=properties, required=needed)


def content(schema):
    return {"content": {"application/json": {"schema": schema}}}


def operation(call):
    summary, _, rest = call.doc.partition(". ")
    parameters, body = [], []
    for field in interface.structs[call.takes]:
        is_in_path = f"{{{field.name}}}" in call.path
        if is_in_path or call.verb == "GET":
            place = {"name": field.name, "in": "path" if is_in_path else "query", "required": is_in_path}
            parameters.append(given(**place, description=field.doc, schema=schema_of_field(field)))
        else:
            body.append(field)
    answer = {"description": interface.docs[call.answers] or "Answered.", **content(reference(call.answers))}
    return given(
        operationId=call.name,
        summary=summary,
        description=rest or None,
        tags=[call.role],
        parameters=parameters or None,
        requestBody=content(schema_of_struct(call.takes, body)) if body else None,
        responses={"200": answer, "default": {"$ref": "#/components/responses/Problem"}},
    )


def monitoring(name, summary, responses, parameters=None):
    responses = {status: {"description": text} for status, text in responses.items()}
    return {"get": given(operationId=name, summary=summary, parameters=parameters, responses=responses)}


verbose = {"name": "verbose", "in": "query", "description": "List what is well, too."}
paths = {
    "/livez": monitoring(
        "livez",
        "Whether the node runs",
        {200: "Its loop answers.", 503: "Its loop does not answer within a second."},
    ),
    "/readyz": monitoring(
        "readyz",
        "Whether the node can do its work",
        {200: "It can.", 503: "It cannot; the text says why."},
        [{**verbose, "schema": {"type": "boolean"}}],
    ),
    "/metrics": monitoring(
        "metrics",
        "Figures for Prometheus",
        {200: "In its text format. While the node's loop does not answer, vow_loop_answers is 0."},
    ),
    "/v1/openapi.json": monitoring("openapi", "This description", {200: "OpenAPI 3.1"}),
}
problem = {"description": PROBLEM, **content(reference("Problem"))}
for each in interface.calls:
    if each.verb:
        paths.setdefault(each.path, {})[each.verb.lower()] = operation(each)
description = {
    "openapi": "3.1.0",
    "info": {"title": "Vow", "version": "1", "description": ABOUT},
    "paths": paths,
    "components": {"responses": {"Problem": problem}, "schemas": schemas},
}
Path(sys.argv[1], "openapi.json").write_text(json.dumps(description, indent=2) + "\n")
