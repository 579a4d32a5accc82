"""Generates and sends one batch.

A batch is about one kind of object, such as sagas or leases. It creates many objects, applies a few calls to
each, and lists them. The kinds, and the calls that create and use them, follow from the HTTP routes in the
interface file. Other batches only start sagas, with several definitions in turn, or send frames that are as
large as possible, whether they are valid or not.
"""
import asyncio
import collections
import contextlib
import dataclasses
import random
import re
import time

from chaos.amplify import definitions
from chaos.amplify.connections import MAX_CALLS_IN_FLIGHT, HttpConnection, ThriftConnection, outcome_of
from chaos.amplify.encoding import json_size, render, to_json
from chaos.amplify.participants import serve_commands, step_result
from chaos.amplify.requests import Context, Requests, Xids, holds_definition, reachable_fields
from chaos.amplify.shape import Shape

ROLES = {"service": ("initiator", "participant"), "viewer": ("viewer",), "operator": ("operator",)}

# One call is sent for one period, and for further ones while the leader's heap keeps growing.
PERIOD_SECONDS, MAX_PERIODS, MIN_GROWTH_BYTES = 1.5, 20, 1 << 20
MAX_REQUESTS, MAX_FUTILE_REQUESTS = 100_000, 32
BURST_BYTES = 1 << 20  # that a connection sends before it waits for the node
CALLS_PER_FRAME_BATCH = 16
DEFINITIONS_PER_BATCH, SAGAS_PER_DEFINITION = 4, 400
PENDING = {"code": "pending"}
SUCCESSES = ("ok", "accepted", "committed")


def principal_for(call):
    """Returns the least powerful principal that may make a call, or None if it needs an administrator."""
    permitted = (name for name, roles in ROLES.items() if not call.roles or set(roles) & set(call.roles))
    return next(permitted, None)


def is_futile(response):
    """Returns whether a request was rejected for a reason that no repetition changes."""
    return response.done() and outcome_of(response.result()) in (
        "invalid", "forbidden", "not_found", "status 400", "status 403", "status 404")


@dataclasses.dataclass
class Kind:
    """A kind of object: /v1/NAME/{ID_FIELD}."""

    name: str
    id_field: str
    creators: list
    users: list


def find_kinds(interface):
    calls = [call for call in interface.calls.values() if principal_for(call)]
    kinds = {}
    for call in calls:
        if route := re.match(r"/v1/(\w+)/\{(\w+)\}", call.path):
            kind = kinds.setdefault(route[1], Kind(route[1], route[2], [], []))
            kind.users += [other for other in calls if other is call or
                           (other.is_batch and other.request_type == call.request_type)]

    for kind in kinds.values():
        kind.creators = [call for call in calls if (call.verb, call.path) == ("POST", f"/v1/{kind.name}")]
    kinds["sagas"].creators = [call for call in calls if any(
        holds_definition(interface, field) for field in interface.structs[call.request_type])]
    kinds["transactions"].creators = []  # Clients generate xids.
    return kinds


@dataclasses.dataclass
class Flood:
    """A request that is ready to be sent many times."""

    call: object
    principal: str
    protocol: type
    shape: Shape
    request: object
    template: list
    xid_count: int
    prelude: object  # None, or a flood whose request precedes this one in each of its transactions

    def send(self, connection, context):
        """Returns the size of the request, and the future of its response."""
        for offset in range(self.xid_count if self.prelude else 0):
            self.prelude.send(connection, Context(lambda _, xid=context.xid(offset): xid, context.ids))
        request = render(self.template, context)
        return len(request), connection.send(self.call, request)


@dataclasses.dataclass
class Route:
    connections: int
    to_follower: bool
    is_reading: bool

    def __str__(self):
        return " to a follower" * self.to_follower + " without reading" * (not self.is_reading)


class Batch:
    def __init__(self, attacker, seed, number):
        self._attacker, self._interface, self._kinds = attacker, attacker.interface, attacker.kinds
        self._seed, self._number = f"{seed} {number}", number
        self._chooser = random.Random(self._seed)
        # Clients choose the names of resources, and the attacker finishes the branches of only the generated ones.
        self._id_fields = {kind.id_field for kind in self._kinds.values()} - {"resource"}
        self._definition = self._worker = self._control = self._xids = None
        self._probers = {}  # connections, by principal
        self._ids = {}  # of the objects that a request refers to by default
        self._connections = []
        self.leases = []
        self.description = []

    async def run(self):
        # Sagas have the most dimensions, so they get half of the batches.
        others = ["frames", *(name for name in self._kinds if name != "sagas")]
        subjects = others if self._number % 2 else ["sagas", "definitions"]
        subject = subjects[self._number // 2 % len(subjects)]
        self.description.append(subject)
        if subject == "frames":
            await self._send_frames()
        elif subject == "definitions":
            await self._start_participants(runs_steps=True)
            await self._try_definitions()
        else:
            await self._start_participants(runs_steps=subject == "sagas")
            await self._use_objects(self._kinds[subject])

    def close(self):
        if self._worker:
            self._worker.cancel()
        for connection in self._connections:
            connection.close()

    async def _connect(self, principal, protocol=ThriftConnection, to_follower=False):
        self._connections.append(await self._attacker.connect(principal, protocol, to_follower))
        return self._connections[-1]

    async def _send_frames(self):
        def weight(call):
            lists = sum(field.is_list for field in reachable_fields(self._interface, call.request_type))
            return (1 + lists) * (4 if call.is_batch else 1)

        calls = list(self._interface.calls.values())
        chosen = self._chooser.choices(calls, list(map(weight, calls)), k=CALLS_PER_FRAME_BATCH)
        for position, call in enumerate(chosen):
            principal = self._chooser.choice(("viewer", "service"))
            flood = await self._prepare(call, principal, Shape(f"{self._seed} frame {position}"))
            await self._send(flood, iter([Context(None)] * 4))
            self.close()

    async def _start_participants(self, runs_steps):
        self._control = await self._connect("service")
        connection = await self._connect("service")
        session = await connection.call("open_session", process="worker", steps=[definitions.SDK_STEP],
                                        sagas=[definitions.SAGA_NAME])
        assert "session" in session, f"cannot open a session: {session}"
        self._ids["session"] = session["session"]
        self._xids = Xids(session)

        result = None
        if runs_steps:
            shape = Shape(f"{self._seed} participants")
            _, result = await shape.fit(lambda: (self._attacker.service.behave(shape), step_result(shape)))
            self.description.append(f"participants: {shape}")

        async def work():
            while await serve_commands(connection, session["session"], result) is not None:
                await asyncio.sleep(0.01)

        self._worker = asyncio.create_task(work())

    async def _try_definitions(self):
        """Starts sagas of each definition, and then sends it in requests that may stay pending."""
        kind = self._kinds["sagas"]
        committers = [call for call in kind.creators if call in self._kinds["transactions"].users]
        for position in range(DEFINITIONS_PER_BATCH):
            await self._fit_definition(Shape(f"{self._seed} definition {position}", is_focused=True))
            for calls, prelude in ((kind.creators, None), (committers, self._join("enlist"))):
                shape = Shape(f"{self._seed} creator {position}", is_focused=True)
                creator = await self._prepare_creator(self._chooser.choice(calls), shape, prelude)
                await self._create(kind, creator, SAGAS_PER_DEFINITION)
                await self._attacker.end_sagas()

    async def _prepare_creator(self, call, shape, prelude):
        # The first probe for a hold is granted, and makes all later ones wait for their turn.
        may_wait = self._chooser.random() < 0.5 or call in self._kinds["holds"].creators
        return await self._prepare(call, principal_for(call), shape, lambda: self._context(1),
                                   may_wait=may_wait, prelude=prelude)

    async def _use_objects(self, kind):
        chooser = self._chooser
        if kind.name == "sagas":
            await self._fit_definition(Shape(f"{self._seed} definition"))

        # All requests are fitted first, while no quota is exhausted.
        creator = None
        sample = self._context(10_000)
        if kind.creators:
            call = chooser.choice(kind.creators)
            shape = Shape(f"{self._seed} creator")
            creator = await self._prepare_creator(call, shape, self._choose_prelude(call))
            sample, = await self._create(kind, creator, 1) or [sample]
            self.description.pop()

        def probe():
            return sample if kind.creators else self._context(10_000)

        floods = [await self._prepare(call, principal_for(call), Shape(f"{self._seed} {call.name}"), probe,
                                      prelude=self._choose_prelude(call))
                  for call in self._choose_calls(kind)]

        # The requests are divided between many objects and many requests for each.
        count = chooser.choice((100, MAX_REQUESTS, MAX_REQUESTS, MAX_REQUESTS) if kind.name == "sagas" else
                               (10, 100, 100, 1000, 10_000))
        if creator:
            objects = await self._create(kind, creator, count)
        else:
            xid_count = max(flood.xid_count for flood in floods)
            objects = [self._context(xid_count) for _ in range(min(count, MAX_REQUESTS // xid_count))]

        for flood in floods:
            if flood.call in kind.users and not objects:
                continue
            if flood.call in kind.users:
                repeats = chooser.choice((1, 1, 16) if flood.call.is_reserved else (10, 1000, 1000, 10_000))
                targets = objects
            else:
                repeats, targets = chooser.choice((4, 4, 30, 300)), objects[:1] or [sample]
            await self._send(flood, (Context(target.xid, target.ids, number)
                                     for target in targets for number in range(repeats)))
        await asyncio.sleep(0.3)  # for timers and steps

    def _choose_calls(self, kind):
        """Returns calls that add to the objects, calls that finish them, and calls about no single object."""
        chooser = self._chooser
        writers = [call for call in kind.users if call.verb != "GET" and not call.is_reserved]
        others = [call for call in kind.users if call not in writers]
        related = [call for each in self._kinds.values() for call in (*each.creators, *each.users)]
        general = [call for call in self._interface.calls.values()
                   if call not in related and principal_for(call) and not call.is_public]
        lists = [call for call in general if call.is_expensive]
        return [call for calls, most in ((writers, 2), (lists, 1), (others, 2), (general, 1))
                for call in chooser.sample(calls, min(most, len(calls)))]

    def _context(self, xid_count):
        return Context(self._xids.reserve(xid_count), self._ids)

    async def _fit_definition(self, shape):
        # A smaller definition leaves room for more sagas.
        max_bytes = definitions.MAX_DEFINITION_BYTES // self._chooser.choice((1, 1, 4, 16))

        async def accepts(saga):
            if json_size(saga) > max_bytes:
                return False

            # An overloaded node has not looked at the definition.
            while True:
                outcome = outcome_of(await self._control.call("start_saga", saga=to_json(saga), timeout_ms=1))
                if outcome != "overloaded" or time.monotonic() > deadline:
                    return outcome == "ok"
                await asyncio.sleep(0.05)

        deadline = time.monotonic() + 10
        generator = definitions.Definitions(shape, self._attacker.service_port)
        self._definition = to_json(await shape.fit(generator.saga, accepts))
        self.description.append(f"definition of {len(self._definition)} bytes: {shape}")

    async def _prepare(self, call, principal, shape, probe=None, may_wait=True, prelude=None):
        """Fits a request to the size of a message. It stays valid if `probe` supplies contexts."""
        is_http = call.verb and self._chooser.random() < 0.25 and not prelude
        protocol = HttpConnection if is_http else ThriftConnection
        generator = Requests(self._interface, shape, self._definition, self._id_fields, is_valid=bool(probe),
                             prelude=prelude and prelude.request)
        blank = Context(lambda offset: "0" * 40)

        def flood(request, protocol):
            template = protocol.encoder(self._interface).request(call, request)
            return Flood(call, principal, protocol, shape, request, template, generator.xid_count, prelude)

        async def fits(request, limit=protocol.max_request_bytes):
            encoder = protocol.encoder(self._interface, only_measures=True)
            return len(render(encoder.request(call, request), blank)) + encoder.skipped_bytes <= limit

        if probe:
            # A smaller request leaves room for more of them.
            limit = protocol.max_request_bytes >> self._chooser.choice((0, 0, 4, 8, 12))
            limit += len(self._definition or b"") * self._chooser.choice((1, 16)) + 256
            limit = min(limit, protocol.max_request_bytes)

            # A pushed request must get as far as the requests before it.
            ordinary = await self._probe(flood(generator.single(call), ThriftConnection), probe())
            outcomes = {*SUCCESSES, ordinary, *(["pending"] if may_wait else [])}
            if prelude and ordinary == "pending":
                outcomes = {"pending"}

            async def is_accepted(request):
                if not await fits(request, limit):
                    return False
                outcome = await self._probe(flood(request, ThriftConnection), probe())
                if outcome in SUCCESSES and ordinary != "pending":
                    outcomes.intersection_update((*SUCCESSES, "pending"))
                return outcome in outcomes

            await shape.fit(lambda: generator.single(call), is_accepted)

        async def is_admitted(request):
            """Limits the length of a list of requests."""
            if not await fits(request):
                return False
            if not probe or self._definition:  # A probe with so many sagas would fill their quota.
                return True
            return await self._probe(flood(request, ThriftConnection), probe()) != "overloaded"

        return flood(await shape.fit(lambda: generator.whole(call), is_admitted), protocol)

    def _choose_prelude(self, call):
        """Returns None, or a request with which a participant joins the transaction of a call."""
        if call not in self._kinds["transactions"].users or call.roles != ["initiator"]:
            return None
        return self._chooser.choice((None, self._join("enlist"), self._join("vote")))

    def _join(self, call_name):
        join = self._interface.calls[call_name]
        request = Requests(self._interface, Shape(self._seed), None, self._id_fields).single(join)
        template = ThriftConnection.encoder(self._interface).request(join, request)
        return Flood(join, "service", ThriftConnection, None, request, template, 1, None)

    async def _probe(self, flood, context):
        """Returns the outcome of one request, or `pending` if the request waits for something."""
        principal = flood.principal
        if principal not in self._probers or self._probers[principal].is_closed():
            self._probers[principal] = await self._connect(principal)
        prober = self._probers[principal]

        _, response = flood.send(prober, context)
        response.add_done_callback(self._remember_lease)
        await self._catch_up(prober)
        if not response.done():
            await asyncio.wait([response], timeout=0.02)
        if response.done():
            return outcome_of(response.result())

        prober.close()  # so that the waiting call uses no quota
        return "pending"

    async def _catch_up(self, *connections):
        """Waits until the node has executed and replicated the earlier requests, which may stay pending."""
        await asyncio.gather(*(connection.call("show_cluster") for connection in connections))
        if self._control:
            await self._control.call("open_lease", process="barrier", ttl_ms=100)

    def _remember_lease(self, future):
        if not future.cancelled() and "lease" in future.result():
            self.leases.append(int(future.result()["lease"]))

    async def _create(self, kind, creator, count):
        """Returns a context for each new object."""
        def contexts():
            for number in range(count):
                yield Context(self._xids.reserve(creator.xid_count), self._ids, first + number)

        first = self._chooser.randrange(10_000) * MAX_REQUESTS  # Keys must differ between batches.
        objects = []
        for context, response in await self._send(creator, contexts(), may_ignore_responses=False):
            new_id = context.xid(0) if outcome_of(response) == "committed" else response.get(kind.id_field)
            if new_id:
                # JSON has some numbers as strings.
                is_number = len(str(new_id)) < 40 and str(new_id).isdigit()
                new_id = int(new_id) if is_number else new_id
                objects.append(Context(context.xid, self._ids | {kind.id_field: new_id}))
        return objects

    async def _send(self, flood, contexts, may_ignore_responses=True):
        """Sends a request for each context, within the bounds. Returns the contexts and their responses."""
        chooser = self._chooser
        is_http = flood.protocol is HttpConnection
        route = Route(connections=chooser.choice((4, 16) if is_http else (1, 1, 4)),
                      to_follower=is_http and chooser.random() < 0.3,
                      is_reading=not may_ignore_responses or chooser.random() < 0.9)
        burst = route.connections if is_http else chooser.choice((16, 256, 1024))

        sent, total_bytes = [], 0

        def send_burst(carriers):
            """Sends one request over each of the carriers, up to a size. Returns the futures of the responses."""
            nonlocal total_bytes
            responses, max_bytes = [], total_bytes + len(connections) * BURST_BYTES
            for connection, context in zip(carriers, contexts):
                size, response = flood.send(connection, context)
                responses.append(response)
                sent.append((context, response))
                total_bytes += size
                if total_bytes >= max_bytes:
                    break
            return responses

        # A call may wait for an hour, and the node stops reading from a connection on which too many do. The barrier
        # after a burst would then never be read, so a burst that has one uses only the capacity of its connections.
        has_barriers = route.is_reading and not is_http
        connections = await self._open(flood, route)
        async for _ in self._while_heap_grows():
            if not connections or any(connection.is_closed() for connection in connections):
                # The node closes connections whose buffers exceed a quota, so continue with one.
                connections = await self._open(flood, dataclasses.replace(route, connections=1))
                burst = 1 if is_http else burst
                continue

            carriers = [connection for turn in range(burst) for connection in connections
                        if not has_barriers or turn < connection.room()]
            if not carriers:  # The node may only be slow, so the flood continues when calls have finished.
                await asyncio.sleep(0.02)
                continue

            responses = send_burst(carriers[:burst])
            if not responses or len(sent) >= MAX_REQUESTS:
                break
            if has_barriers:
                await self._catch_up(*connections)
            else:
                await asyncio.wait(responses, timeout=0.1)
            if len(sent) >= MAX_FUTILE_REQUESTS and all(is_futile(response) for _, response in sent):
                break

        # No barrier follows any more, so a full connection can now be driven beyond the node's limit.
        if has_barriers:
            send_burst([connection for connection in connections if connection.room() <= 0] * MAX_CALLS_IN_FLIGHT)

        if flood.call.response_type == "Lease":
            for _, response in sent:
                response.add_done_callback(self._remember_lease)
        if sent and not sent[-1][1].done():
            await asyncio.wait([sent[-1][1]], timeout=0.2)

        results = [(context, response.result() if response.done() else PENDING) for context, response in sent]
        outcomes = collections.Counter(outcome_of(response) for _, response in results)
        after = f" after {flood.prelude.call.name}" if flood.prelude else ""
        self.description.append(
            f"{len(sent)} x {flood.call.name}{after} of {total_bytes // max(len(sent), 1)} bytes "
            f"as {flood.principal} over {'HTTP' if is_http else 'Thrift'}{route} {dict(outcomes)}: "
            f"{flood.shape}")
        return results

    async def _while_heap_grows(self):
        """Yields until a period ends in which the heap has not grown. This fills quotas and reveals leaks."""
        heap = await self._attacker.leader_heap()
        for _ in range(MAX_PERIODS):
            deadline = time.monotonic() + PERIOD_SECONDS
            while time.monotonic() < deadline:
                yield

            previous, heap = heap, await self._attacker.leader_heap()
            if heap < previous + MIN_GROWTH_BYTES:
                return

    async def _open(self, flood, route):
        connections = []
        with contextlib.suppress(OSError):  # The principal has reached its quota.
            for _ in range(route.connections):
                connections.append(await self._connect(flood.principal, flood.protocol, route.to_follower))
                if not route.is_reading:
                    connections[-1].stop_reading()
        await asyncio.sleep(0.01)
        return connections
