"""Generates JSON values and saga definitions from the grammar in docs/reference/saga-definitions.md."""
from chaos.amplify.encoding import Items, Json
from chaos.amplify.shape import ALWAYS, OFTEN

MAX_STEPS = 200
MAX_HEADERS = 32  # whose names are numbers
MAX_NESTING = 64
MAX_NAME_BYTES = 64
MAX_DEFINITION_BYTES = 256 << 10
MAX_VALUE_BYTES = 64 << 10

SAGA_NAME, SDK_STEP, SERVICE_NAME = "n0", "worker/step", "steps"
DURATIONS = ("1h", "1ms", "50ms", "1s")
ELEMENTS = {"numbers": b"0", "strings": b'""', "lists": b"[]", "objects": b'{"v":0}', "escapes": b'"\\u0001"'}


def name_of(index, length=1):
    """Returns a name. All generators use these, so that a signal meets the step that waits for it."""
    return f"n{index}".ljust(length, "x")


def json_value(shape, name, max_bytes):
    """Returns an object whose small member `v` follows a large member `bulk`."""
    form = shape.choice(f"{name}.form", "list", "object", "string", weight=OFTEN)
    size = shape.size(f"{name}.bytes", max_bytes - 2 * MAX_NESTING - 32, weight=OFTEN)
    if form == "string":
        bulk = "x" * size
    else:
        element = Json(ELEMENTS[shape.choice(f"{name}.elements", *ELEMENTS)])
        count = max(1, size // (len(element) + (10 if form == "object" else 1)))
        bulk = Items(count, lambda _: element, is_repeated=form == "list", is_object=form == "object")

    for _ in range(shape.size(f"{name}.nesting", MAX_NESTING, ordinary=0)):
        bulk = [bulk]
    return {"bulk": bulk, "v": 1}


class Definitions:
    """A saga has a first step, many middle steps, and a last step. Each of the three groups has one kind."""

    def __init__(self, shape, service_port):
        self._shape, self._service_port = shape, service_port

    def saga(self):
        shape = self._shape
        saga = {"name": SAGA_NAME, "input": json_value(shape, "input", MAX_VALUE_BYTES),
                "timeout": shape.choice("timeout", *DURATIONS, weight=OFTEN)}
        if shape.choice("form", "declared", "code") == "code":
            return saga

        count = shape.size("steps", MAX_STEPS - 2, weight=ALWAYS) + 2
        groups = ["first", *["middle"] * (count - 2), "last"]
        pivot = shape.choice("pivot", "none", "first", "last")
        saga["steps"] = []
        for index, group in enumerate(groups):
            step = self.step(index, group, is_compensable=pivot not in ("first", group))
            step["after"] = self._dependencies(index, group)
            if group == pivot:
                step["pivot"] = True
            elif shape.choice(f"{group}.when", False, True):
                step["when"] = self._condition(self._reference(index, 0))
            saga["steps"].append(step)

        if shape.choice("result", False, True, weight=OFTEN):
            saga["result"] = self._template("result", count)
        if shape.choice("on_end", False, True):
            saga["on_end"] = self._request(0, has_body=False)
        return saga

    def step(self, index, group, is_compensable=True):
        shape = self._shape
        step = {"name": self._step_name(index)}
        kind = shape.choice(f"{group}.kind", "value", "http", "http", "call", "sleep", "wait_for",
                            weight={"first": 1, "last": OFTEN}.get(group, ALWAYS))
        if kind == "value":
            step["value"] = self._template("value", index)
        elif kind == "sleep":
            step["sleep"] = shape.choice(f"{group}.sleep", *DURATIONS)
        elif kind == "wait_for":
            step["wait_for"] = {"signal": name_of(index if shape.choice("own_signals", False, True) else 0),
                                "timeout": shape.choice(f"{group}.wait", *DURATIONS),
                                "default": self._template("default", index)}
        elif kind == "call":
            step |= {"call": SDK_STEP, "input": self._template("call.input", index)}
        else:
            step["http"] = self._request(index)
            if is_compensable:
                is_needed = shape.choice("compensate", False, True)
                step["compensate"] = self._request(index) if is_needed else "none"

        if kind in ("http", "call"):
            backoff = shape.choice("backoff", *DURATIONS)
            step["retry"] = {"max_attempts": shape.size("max_attempts", 1_000_000),
                             "initial_backoff": backoff, "max_backoff": backoff}
        if kind in ("http", "wait_for"):
            if shape.choice("reject_when", False, True):
                step["reject_when"] = self._condition("$.output.v")
            if count := shape.size("output", MAX_DEFINITION_BYTES // 4, ordinary=0):
                step["output"] = self._list("output", count, lambda position: f"bulk.{position}")
        return step

    def _step_name(self, index):
        return name_of(index, self._shape.size("name_bytes", MAX_NAME_BYTES))

    def _dependencies(self, index, group):
        if group == "first":
            return []
        # The last step follows all others, so that it can be the pivot.
        graph = "all" if group == "last" else self._shape.choice("graph", "fan", "chain", "all")
        earlier = {"fan": [0], "chain": [index - 1], "all": range(index)}[graph]

        repeats = self._shape.size(f"{group}.after.repeats", MAX_DEFINITION_BYTES // 4)
        if repeats > 1:
            names = Json(",".join(f'"{self._step_name(other)}"' for other in earlier).encode())
            return Items(repeats, lambda _: names, is_repeated=True)
        return Json(("[" + ",".join(f'"{self._step_name(other)}"' for other in earlier) + "]").encode())

    def _list(self, name, count, make):
        """Returns a list of elements that differ, or that all equal the first."""
        if self._shape.choice(f"{name}.distinct", False, True):
            return Items(count, make)
        return Items(count, lambda _: make(0), is_repeated=True)

    def _template(self, name, index):
        """Returns a value for the step at `index`: a literal, or references to what precedes the step."""
        if self._shape.choice(f"{name}.content", "references", "literal") == "literal":
            return json_value(self._shape, name, MAX_VALUE_BYTES)
        count = self._shape.size(f"{name}.references", MAX_DEFINITION_BYTES // 8, weight=OFTEN)
        return self._list(name, count, lambda position: self._reference(index, position))

    def _reference(self, index, position):
        source = self._shape.choice("reference.source", "input", "first", "each", weight=OFTEN)
        if source == "input" or index == 0:
            root = "$.input"
        else:
            root = f"$.steps.{self._step_name(0 if source == 'first' else position % index)}"

        part = self._shape.choice("reference.part", "small", "whole", "element", weight=ALWAYS)
        return root + {"small": ".v", "whole": "", "element": f".bulk.{position}"}[part]

    def _condition(self, path):
        length = self._shape.size("operand.bytes", MAX_DEFINITION_BYTES)
        return {"path": path, self._shape.choice("operator", "not_equals", "equals"): "x" * length}

    def _request(self, index, has_body=True):
        shape = self._shape
        placeholder = "{%s}" % self._reference(index, 0)
        path = "/" + "x" * shape.size("path.bytes", 8192) + placeholder * shape.size("placeholders", 2000, 0)
        if shape.choice("destination", "url", "service") == "url":
            request = {"url": f"http://127.0.0.1:{self._service_port}{path}"}
        else:
            request = {"service": SERVICE_NAME, "path": path}

        request["timeout"] = shape.choice("http.timeout", "10m", "1s", "50ms")
        for member, limit in (("query", 10_000), ("headers", MAX_HEADERS)):
            if count := shape.size(member, limit, ordinary=0):
                text = "x" * shape.size(f"{member}.bytes", MAX_VALUE_BYTES)
                request[member] = Items(count, lambda _, text=text: text, is_object=True)
        if count := shape.size("reject_on", MAX_DEFINITION_BYTES // 4, ordinary=0):
            request["reject_on"] = self._list("reject_on", count, lambda position: 402 + position % 98)
        if has_body:
            request["body"] = self._template("body", index)
        return request
