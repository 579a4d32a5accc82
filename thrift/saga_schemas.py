"""JSON schemas of the saga language, for the OpenAPI document.

coordinator/state/saga/parser defines the language. These schemas describe its members and their types;
docs/reference/http-api.md lists the rules that they cannot express.
"""

IDENTIFIER = "[0-9A-Za-z_-]{1,64}"
METHODS = ["POST", "GET", "PUT", "PATCH", "DELETE"]
HOST = r"([0-9A-Za-z._-]+|\[[0-9A-Fa-f:.]+\])(:[0-9]+)?"
TARGET = r"[^\x00-\x20\x7f#\\]*"  # the rest of a path and a query
URL = rf"(https?://{HOST}|service://{IDENTIFIER})([/?]{TARGET})?"
HTTP_CALL = f"({'|'.join(METHODS)}) {URL}"
SERVICE_STEP = rf"[^\x00-\x1f\x7f/]{{1,64}}/{IDENTIFIER}"
DURATION = "0|[0-9]{1,12}(ms|s|m|h|d)"
REFERENCE = r"\$\.[^\x00-\x1f]+"
ANY = {}


def string(pattern):
    return {"type": "string", "pattern": f"^({pattern})$"}


def list_of(items, **limits):
    return {"type": "array", "items": items, **limits}


def closed_object(properties, required=(), **rules):
    schema = {"type": "object", "properties": properties, "additionalProperties": False, **rules}
    return {**schema, "required": list(required)} if required else schema


def one_member_of(names):
    return [{"required": [name]} for name in names]


def named(name):
    return {"$ref": f"#/components/schemas/{name}"}


def statuses(lowest):
    return list_of({"type": "integer", "minimum": lowest, "maximum": 599})


def http_request(**further_members):
    parameters = {"type": "object", "additionalProperties": {"type": ["string", "number", "boolean"]}}
    members = {
        "service": string(IDENTIFIER),
        "path": string(f"/{TARGET}"),
        "url": string(URL),
        "method": {"enum": METHODS},
        "query": parameters,
        "headers": {**parameters, "propertyNames": string(IDENTIFIER), "maxProperties": 32},
        "timeout": string(DURATION),
        "accept_on": statuses(200),
        **further_members,
    }
    return closed_object(members, oneOf=one_member_of(["service", "url"]), dependentRequired={"path": ["service"]})


def condition():
    ordered = {"type": ["number", "string"]}
    scalar = {"type": ["number", "string", "boolean", "null"]}
    operators = {
        "equals": scalar,
        "not_equals": scalar,
        "less_than": ordered,
        "at_most": ordered,
        "greater_than": ordered,
        "at_least": ordered,
        "present": {"type": "boolean"},
    }
    return closed_object({"path": string(REFERENCE), **operators}, ["path"], minProperties=2, maxProperties=2)


def step(**further_members):
    actions = {
        "call": string(f"{SERVICE_STEP}|{HTTP_CALL}"),
        "http": http_request(body=ANY, reject_on=statuses(300)),
        "sleep": {"anyOf": [
            string(f"{DURATION}|{REFERENCE}"),
            closed_object({"until": {"type": ["string", "integer"]}}, ["until"]),
        ]},
        "wait_for": {"anyOf": [
            string(IDENTIFIER),
            closed_object({"signal": string(IDENTIFIER), "timeout": string(DURATION), "default": ANY}),
        ]},
        "value": ANY,
    }
    retry = closed_object({
        "max_attempts": {"type": "integer", "minimum": 1, "maximum": 1_000_000},
        "initial_backoff": string(DURATION),
        "max_backoff": string(DURATION),
    })
    members = {
        "name": string(IDENTIFIER),
        **actions,
        "input": ANY,
        "compensate": {"anyOf": [string(f"none|{SERVICE_STEP}|{HTTP_CALL}"), http_request(body=ANY)]},
        "pivot": {"type": "boolean"},
        "retry": retry,
        "in_doubt": {"enum": ["compensate", "repeat"]},
        "reject_when": named("Condition"),
        "output": list_of(string(r"[^.]+(\.[^.]+){0,7}"), minItems=1, maxItems=64),
        **further_members,
    }

    # A step without an action only registers its compensation, which is an HTTP request.
    only_compensation = {
        "required": ["compensate"],
        "properties": {
            **dict.fromkeys(actions, False),
            "compensate": {"anyOf": [string(HTTP_CALL), {"type": "object"}]},
        },
    }
    return closed_object(members, ["name"], oneOf=[*one_member_of(actions), only_compensation])


def definition():
    members = {
        "name": string(IDENTIFIER),
        "timeout": string(DURATION),
        "input": ANY,
        "steps": list_of(named("Step"), minItems=1, maxItems=200),
        "result": ANY,
        "on_end": {"anyOf": [string(f"{SERVICE_STEP}|{HTTP_CALL}"), http_request()]},
    }
    declared = closed_object(members, ["name"], dependentRequired={"result": ["steps"]})
    return {"anyOf": [string(IDENTIFIER), declared]}


SAGA_SCHEMAS = {
    "SagaDefinition": {"description": "Definition of a saga, or the name of a saga as code.", **definition()},
    "Step": {
        "description": "Step of a definition.",
        **step(when=named("Condition"), after=list_of(string(IDENTIFIER))),
    },
    "CodeStep": {"description": "Step of a saga as code.", **step()},
    "Condition": {"description": "A reference and one operator.", **condition()},
}
