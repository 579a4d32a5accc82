"""Schemathesis hooks: a node must accept each request that the OpenAPI document allows."""
import re

import schemathesis

MAX_WAIT_MS = 10
# A nonzero wait_finished_ms also limits the wait for the decision, which must be durable even on a busy machine.
FINISH_WAIT_MS = 1000

# The errors of the rules that a schema cannot express, in the order of docs/reference/http-api.md.
RULES = [
    # Encoding
    r"expected JSON of \d+ to \d+ bytes",
    # Relations between fields
    r"expected both branch and nonce",
    r"expected the xid of the transaction",
    r"must have the table_id of its database",
    r"^branch: expected a branch name",
    r"is listed more than once|addresses can be declared",
    # Sagas
    r"duplicate step name|unknown step|form a cycle",
    r"pivot|has no compensation|cannot (have|specify) a compensation|so its compensation must be",
    r'applies only to|calls nothing|either "input" or "body"|a GET request cannot|has a "default", but no',
    r"must start with \$\.|cannot resolve|levels deep|is not a dependency|available (only|here)|placeholder",
    r"is not a time such as|must be at most|must be at least 1ms|invalid retry policy|is in both",
    r'is "\d{12}d", but must be a duration',  # its milliseconds exceed 64 bits
    r"is reserved|duplicate header|control character|the path has a segment|has a user name",
    # Configuration and state
    r"\(transactions\.max_timeout\)",
    r"unknown service|is not allowed",
    r"lacks an epoch of term|expected an ID from save_snapshot|is already in use for",
    r"has not completed \d+ steps|has a fixed list of steps|waits for the signal",
    r"whose history was lost|has no step|cannot change now|already has the requested|is not a declared member",
    r"is still served|still has a prepared branch",
]


def with_plain_integers(value):
    """Replaces numbers such as 1.0, which count as integers in a schema but not in the API."""
    if isinstance(value, dict):
        return {name: with_plain_integers(member) for name, member in value.items()}
    if isinstance(value, list):
        return [with_plain_integers(element) for element in value]
    if isinstance(value, float) and value.is_integer():
        return int(value)
    return value


@schemathesis.hook
def before_call(context, case, kwargs):
    case.body = with_plain_integers(case.body)

    # Long polls would stall the run. Three calls wait by default.
    if case.method == "POST" and case.path.endswith(("/poll", "/locks/{number}", "/holds")):
        case.body = {"wait_ms": MAX_WAIT_MS, **(case.body if isinstance(case.body, dict) else {})}
    for fields in (case.query, case.body):
        if not isinstance(fields, dict):
            continue
        if isinstance(fields.get("wait_ms"), int):
            fields["wait_ms"] = min(fields["wait_ms"], MAX_WAIT_MS)
        if fields.get("wait_finished_ms"):
            fields["wait_finished_ms"] = FINISH_WAIT_MS


@schemathesis.check
def accepts_valid_request(context, response, case):
    assert response.status_code != 500, response.text
    if response.status_code != 400:
        return

    message = response.json()["message"]
    assert any(re.search(rule, message) for rule in RULES), message
