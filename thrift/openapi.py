"""Usage: openapi.py DIRECTORY. Generates openapi.json for the HTTP API and the monitoring endpoints."""
import json
import sys
from pathlib import Path

from interface import CHECKS, LARGEST, NO_LIMIT, Interface, number_pattern
from saga_schemas import SAGA_SCHEMAS

DESCRIPTION = (
    "HTTP API of the Vow transaction coordinator, generated from thrift/client.thrift. "
    "The server counts the length of a string in bytes of UTF-8. "
    "docs/reference/http-api.md lists the other rules that the schemas cannot express."
)
ERROR = (
    "The request failed: 400 invalid, 401 unauthenticated, 403 forbidden, 404 not_found, 409 conflict, 410 no_session, "
    "421 not_leader, 500 unknown (it may still take effect; query its outcome), 503 not_ready or overloaded. "
    "405, 408 and 413 have their standard meanings."
)
SECURITY_SCHEMES = {"token": {"type": "http", "scheme": "bearer"}, "certificate": {"type": "mutualTLS"}}

# The rules that the annotations cannot state. coordinator/api/calls/wire.cc and the services enforce them.
ROW_HASHES = {"pattern": r"^([\x00-\x7f]{16})*$"}
FIELD_RULES = {
    ("RegisterBranchRequest", "rows"): ROW_HASHES,
    ("QueryRowsRequest", "rows"): ROW_HASHES,
    ("AcquireHoldRequest", "resources"): {"minItems": 1},
    ("SetMembersRequest", "voters"): {"minItems": 1, "uniqueItems": True},
    ("SetMembersRequest", "standbys"): {"uniqueItems": True},
}
STRUCT_RULES = {
    "OutcomeRequest": {"dependentRequired": {"branch": ["nonce"], "nonce": ["branch"]}},
    "RegisterBranchRequest": {
        "anyOf": [{"properties": {"protocol": {"const": "at"}}}, {"properties": {"rows": {"maxLength": 0}}}],
    },
}

interface = Interface(sys.argv[1])
schemas = {}  # referenced structs, by name


def without_none(**members):
    return {key: value for key, value in members.items() if value is not None}


def structs_within(name):
    """Returns the names of a struct and of the structs that it contains."""
    inner = [structs_within(field.type) for field in interface.structs[name] if field.type in interface.structs]
    return {name}.union(*inner)


response_structs = set().union(*(structs_within(call.response_type) for call in interface.calls))


def reference(name, is_request=False):
    # A request must not have unknown fields, but a response of a later version may. A struct that occurs in both
    # therefore has two schemas.
    key = f"{name}Input" if is_request and name in response_structs else name
    if key not in schemas:
        schemas[key] = {}  # placeholder that orders a struct before the structs it references
        schemas[key] = schema_of_struct(name, interface.structs[name], is_request)
    return {"$ref": f"#/components/schemas/{key}"}


def schema_of_string(field):
    pattern = f"^({CHECKS[field.check].pattern})$" if field.check else None
    longest = None if field.max == NO_LIMIT else field.max
    return without_none(type="string", pattern=pattern, minLength=field.min or None, maxLength=longest)


def schema_of_value(field, is_request):
    """Returns the schema of a field, or of its elements. The server checks the limits only in requests."""
    if field.enum_names:
        return {"type": "string", "enum": list(field.enum_names.values())}
    if field.as_string:
        return {"type": "string", "pattern": f"^({number_pattern(field.min, field.max)})$"}
    if field.type in LARGEST:
        limits = {"minimum": field.min, "maximum": field.max} if is_request else {}
        return {"type": "integer", "format": field.type.replace("i", "int"), **limits}
    if field.json_schema:
        return {"$ref": f"#/components/schemas/{field.json_schema}"}
    if field.is_json:
        return {}  # any value
    if field.type == "string":
        return schema_of_string(field) if is_request else {"type": "string"}
    if field.type == "bool":
        return {"type": "boolean"}
    return reference(field.type, is_request)


def schema_of_field(field, is_request):
    value = schema_of_value(field, is_request)
    if not field.is_list:
        return value
    count = None if field.count == NO_LIMIT else field.count
    return without_none(type="array", items=value, maxItems=count)


def default_of(field):
    if field.default is None:
        return None
    if field.is_list:
        return []
    if field.type == "string" or field.as_string:
        return field.default
    number = int(field.default)
    return field.enum_names[number] if field.enum_names else bool(number) if field.type == "bool" else number


def schema_of_struct(name, fields, is_request):
    properties = {}
    for field in fields:
        properties[field.name] = {
            **schema_of_field(field, is_request),
            **FIELD_RULES.get((name, field.name), {}),
            **without_none(description=field.doc, default=default_of(field)),
        }

    return without_none(
        type="object",
        description=interface.docs[name],
        properties=properties,
        required=[field.name for field in fields if field.is_required] or None,
        additionalProperties=False if is_request else None,
        **STRUCT_RULES.get(name, {}),
    )


def content(schema):
    return {"content": {"application/json": {"schema": schema}}}


def security(roles):
    """Returns the alternatives: either credential, with any one of the roles. No roles means any principal."""
    return [{scheme: role} for scheme in SECURITY_SCHEMES for role in [[each] for each in roles] or [[]]]


def request_body(name, fields):
    schema = schema_of_struct(name, fields, is_request=True)
    return {"required": "required" in schema, **content(schema)}


def operation(call, verb):
    summary, _, rest = call.doc.partition(". ")

    parameters, body = [], []
    for field in interface.structs[call.request_type]:
        is_in_path = f"{{{field.name}}}" in call.path
        if verb == "GET" and field.is_post_only:
            continue
        if is_in_path or verb == "GET":
            place = {"name": field.name, "in": "path" if is_in_path else "query", "required": is_in_path}
            schema = schema_of_field(field, is_request=True)
            parameters.append(without_none(**place, description=field.doc, schema=schema))
        else:
            body.append(field)

    response = {"description": interface.docs[call.response_type] or "Success.", **content(reference(call.response_type))}
    return without_none(
        operationId=call.name if verb == call.verb else f"{verb.lower()}_{call.name}",
        summary=summary,
        description=rest or None,
        tags=call.roles or [call.role],
        security=None if call.is_public else security(call.roles),
        parameters=parameters or None,
        requestBody=request_body(call.request_type, body) if body else None,
        responses={"200": response, "default": {"$ref": "#/components/responses/Error"}},
    )


def monitoring(name, summary, responses, parameters=None, roles=None):
    responses = {status: {"description": text} for status, text in responses.items()}
    return {"get": without_none(
        operationId=name, summary=summary, security=roles and security(roles), parameters=parameters, responses=responses
    )}


verbose = {"name": "verbose", "in": "query", "description": "Also list the passing checks."}
paths = {
    "/livez": monitoring(
        "livez",
        "Checks liveness",
        {200: "The event loop is responsive.", 503: "The event loop did not respond within one second."},
    ),
    "/readyz": monitoring(
        "readyz",
        "Checks readiness",
        {200: "The node is ready.", 503: "The node is not ready; for a viewer, the body lists the failing checks."},
        [{**verbose, "schema": {"type": "boolean"}}],
    ),
    "/metrics": monitoring(
        "metrics",
        "Returns Prometheus metrics",
        {200: "Prometheus text format. vow_loop_responsive is 0 while the event loop is unresponsive."},
        roles=["viewer"],
    ),
    "/v1/openapi.json": monitoring("openapi", "Returns this document", {200: "OpenAPI 3.1"}),
}
error = {"description": ERROR, **content(reference(interface.error))}
for each in interface.calls:
    if each.verb:
        paths.setdefault(each.path, {})[each.verb.lower()] = operation(each, each.verb)
        if any(field.is_post_only for field in interface.structs[each.request_type]):
            paths[each.path]["post"] = operation(each, "POST")
description = {
    "openapi": "3.1.0",
    "info": {"title": "Vow", "version": "1", "description": DESCRIPTION},
    "paths": paths,
    "components": {
        "responses": {"Error": error},
        "schemas": {**schemas, **SAGA_SCHEMAS},
        "securitySchemes": SECURITY_SCHEMES,
    },
}
Path(sys.argv[1], "openapi.json").write_text(json.dumps(description, indent=2) + "\n")
