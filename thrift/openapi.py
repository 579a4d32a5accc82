"""Usage: openapi.py DIRECTORY. Generates openapi.json for the HTTP API and the monitoring endpoints."""
import json
import sys
from pathlib import Path

from interface import LARGEST, NO_LIMIT, Interface

DESCRIPTION = (
    "HTTP API of the Vow transaction coordinator, generated from thrift/client.thrift. "
    "Requests with unknown fields are rejected."
)
ERROR = (
    "The request failed: 400 invalid, 401 unauthenticated, 403 forbidden, 404 not_found, 409 conflict, 410 no_session, "
    "421 not_leader, 500 unknown (it may still take effect; query its outcome), 503 not_ready or overloaded. "
    "405, 408 and 413 have their standard meanings."
)
SECURITY_SCHEMES = {"token": {"type": "http", "scheme": "bearer"}, "certificate": {"type": "mutualTLS"}}
PATTERNS = {"xid": "^[0-9a-v]{40}$", "branch": "^[0-9a-z_-]{1,10}$"}

interface = Interface(sys.argv[1])
schemas = {}  # referenced structs, by name


def without_none(**members):
    return {key: value for key, value in members.items() if value is not None}


def reference(name):
    if name not in schemas:
        schemas[name] = {}  # placeholder that orders a struct before the structs it references
        schemas[name] = schema_of_struct(name, interface.structs[name])
    return {"$ref": f"#/components/schemas/{name}"}


def schema_of_value(field):
    low, high = field.min or None, None if field.max == field.largest else field.max
    if field.enum_names:
        return {"type": "string", "enum": list(field.enum_names.values())}
    if field.as_string:
        return {"type": "string", "pattern": "^[0-9]+$"}
    if field.type in LARGEST:
        return without_none(type="integer", minimum=low, maximum=high)
    if field.is_json:
        return {}  # any value
    if field.check not in (None, "name"):
        return without_none(type="string", pattern=PATTERNS.get(field.check))
    if field.type == "string":
        return without_none(type="string", minLength=low, maxLength=high)
    return {"type": "boolean"} if field.type == "bool" else reference(field.type)


def schema_of_field(field):
    if not field.is_list:
        return schema_of_value(field)
    count = None if field.count == NO_LIMIT else field.count
    return without_none(type="array", items=schema_of_value(field), maxItems=count)


def default_of(field):
    if field.default is None:
        return None
    if field.is_list:
        return []
    if field.type == "string" or field.as_string:
        return field.default
    number = int(field.default)
    return field.enum_names[number] if field.enum_names else bool(number) if field.type == "bool" else number


def schema_of_struct(name, fields):
    properties = {
        each.name: {**schema_of_field(each), **without_none(description=each.doc, default=default_of(each))}
        for each in fields
    }
    required = [each.name for each in fields if each.is_required] or None
    return without_none(type="object", description=interface.docs[name], properties=properties, required=required)


def content(schema):
    return {"content": {"application/json": {"schema": schema}}}


def security(roles):
    """Returns the alternatives: either credential, with any one of the roles. No roles means any principal."""
    return [{scheme: role} for scheme in SECURITY_SCHEMES for role in [[each] for each in roles] or [[]]]


def operation(call, verb):
    summary, _, rest = call.doc.partition(". ")
    parameters, body = [], []
    for field in interface.structs[call.request_type]:
        is_in_path = f"{{{field.name}}}" in call.path
        if verb == "GET" and field.is_post_only:
            continue
        if is_in_path or verb == "GET":
            place = {"name": field.name, "in": "path" if is_in_path else "query", "required": is_in_path}
            parameters.append(without_none(**place, description=field.doc, schema=schema_of_field(field)))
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
        requestBody=content(schema_of_struct(call.request_type, body)) if body else None,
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
    "components": {"responses": {"Error": error}, "schemas": schemas, "securitySchemes": SECURITY_SCHEMES},
}
Path(sys.argv[1], "openapi.json").write_text(json.dumps(description, indent=2) + "\n")
