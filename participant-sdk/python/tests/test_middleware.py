"""The rules that all middleware shares, in each framework. The conformance runner covers their details."""

import asyncio
import contextlib
import threading
import time

import httpx
import psycopg
import pytest
from web import FRAMEWORKS, TOKEN, TRUSTED, Site, http_client

import vow
from vow import asgi, wsgi


@pytest.fixture(params=FRAMEWORKS)
def site(request, web_servers, bank):
    with Site(web_servers, request.param, bank.client) as site:
        yield site


@pytest.fixture
def http():
    with http_client() as http:
        yield http


def credit(bank):
    """Returns a view that credits west, and responds with the status in the request's body."""

    def view(body):
        bank.add(bank.west, 10)
        return int(body)

    return view


def test_called_route_commits_only_with_its_caller(bank, site, http):
    url = site(credit(bank))

    @bank.client.transactional
    def pay(status, fails=False):
        bank.add(bank.east, -10)
        with contextlib.suppress(vow.ServiceError), vow.expect(404):
            assert http.post(url, content=status).text == "body"
        if fails:
            raise KeyError

    with pytest.raises(KeyError):
        pay("200", fails=True)
    with pytest.raises(vow.ServiceError, match="status 402"):
        pay("402")
    assert bank.balances() == [100, 100]

    pay("200")
    pay("404")
    assert bank.balances() == [80, 110]


def test_untrusted_and_unused_requests_fail(bank, site, http):
    url = site(lambda _: 200)
    with pytest.raises(vow.ServiceError, match="status 403: VOW-5063"):
        bank.client.run(lambda _: http.get(url, headers={"X-Token": "guess"}))
    with pytest.raises(vow.ServiceError, match="status 500: VOW-5066"):
        bank.client.run(lambda _: http.post(url))
    bank.client.run(lambda _: http.get(url))

    url = site(lambda _: 200, vow.route(allow_unused=True))
    bank.client.run(lambda _: http.post(url))


def test_route_begins_a_transaction_that_commits_below_400(bank, site, http):
    url = site(credit(bank), vow.route("required"))
    for status in (201, 303, 402, 500):
        assert http.post(url, content=str(status)).status_code == status
    assert bank.balances() == [100, 120]

    url = site(credit(bank), vow.route("mandatory"))
    assert http.post(url, content="200").json()["code"] == "VOW-5008"


@pytest.mark.parametrize("begins", [False, True])
def test_lock_timeout_is_retried_although_the_handler_catches_it(bank, site, http, begins):
    bodies = []

    def view(body):
        bodies.append(body)
        if len(bodies) == 2:
            blocker.rollback()
        try:
            bank.west.connection().execute("set local lock_timeout = 10")
            bank.add(bank.west, 10)
        except psycopg.Error:
            return 500
        return 200

    url = site(view, vow.route("required", max_attempts=3))
    with psycopg.connect(bank.server.url("postgres")) as blocker:
        blocker.execute(f"select from {bank.west.name}.account for update")
        post = bank.client.transactional(http.post, mode="supports" if begins else "required", max_attempts=2)
        assert post(url, content="order").status_code == 200
    assert (bodies, bank.balances()) == ([b"order"] * 2, [100, 110])


def test_streaming_body_is_part_of_the_transaction_up_to_a_limit(bank, site, http):
    def stream(size):
        yield b"x" * size
        bank.add(bank.west, 10)
        yield b"y"

    url = site(lambda body: (200, stream(int(body)), {}), max_body=100)
    with pytest.raises(vow.ServiceError, match="VOW-5071"):
        bank.client.run(lambda _: http.post(url, content="100"))
    response = bank.client.run(lambda _: http.post(url, content="99"))
    assert (len(response.content), bank.balances()) == (100, [100, 110])


def test_endless_stream_ends_at_the_deadline(site, http, caplog):
    def stream():
        for _ in range(200):
            yield b"event"
            time.sleep(0.05)

    url = site(lambda body: (200, stream(), {}), mode="required", timeout=0.2)
    assert http.get(url).status_code == 500
    assert "still streaming" in caplog.text


@pytest.mark.parametrize("site", ["fastapi", "flask"], indirect=True)
def test_endpoint_that_was_registered_without_its_decorator_needs_a_transaction(bank, site, http):
    requests = []

    def view(body):
        requests.append(body)
        return 200

    def decorate_too_late(endpoint):
        bank.client.transactional(endpoint)
        return endpoint

    url = site(view, decorate_too_late)
    assert "vow.route" in http.get(url).json()["remedy"]
    assert not requests

    # The mistake is harmless if the request has a transaction anyway.
    with bank.client.transaction():
        http.get(url)
    assert http.get(site(view, decorate_too_late, mode="required")).is_success
    assert http.get(site(view, lambda endpoint: bank.client.transactional(decorate_too_late(endpoint)))).is_success


def test_handler_cannot_set_the_branches(bank, site, http):
    def view(body):
        bank.add(bank.west, 10)
        return int(body), [], {"Vow-Branches": "1"}

    url = site(view)
    with pytest.raises(vow.ServiceError), vow.expect(404):
        bank.client.run(lambda _: http.post(url, content="404"))
    response = bank.client.run(lambda _: http.post(url, content="200"))
    assert (len(response.headers.get_list("vow-branches")), bank.balances()) == (1, [100, 110])


def test_after_commit_of_a_service_sees_the_committed_work(bank, site, http):
    seen, done = [], threading.Event()

    def notify(body):
        with bank.west.local() as connection:
            seen.append((body, *connection.execute("select balance from account where id = 1").fetchone()))
        done.set()

    def view(body):
        bank.add(bank.west, 10)
        vow.after_commit(lambda: notify(body))
        return 200

    url = site(view)
    with pytest.raises(KeyError), bank.client.transaction():
        http.post(url, content="rolled back")
        raise KeyError
    assert bank.balances() == [100, 100]

    bank.client.run(lambda _: http.post(url, content="committed"))
    assert done.wait(30)
    assert seen == [(b"committed", 110)]


def test_route_fails_without_middleware():
    with pytest.raises(vow.Misuse, match="install VowMiddleware"):
        vow.route("required")(lambda: None)()


@pytest.mark.parametrize("interface", ["asgi", "wsgi"])
def test_branches_of_a_relayed_response_are_kept(bank, web_servers, http, interface):
    async def asgi_app(scope, receive, send):
        await asyncio.to_thread(bank.add, bank.west, 10)
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body"})

    def wsgi_app(environ, start_response):
        bank.add(bank.west, 10)
        start_response("200 OK", [])
        return []

    app, module = (asgi_app, asgi) if interface == "asgi" else (wsgi_app, wsgi)
    for _ in range(2):
        app = module.VowMiddleware(app, bank.client, trusted=TRUSTED)

    url = getattr(web_servers, interface)(app)
    response = bank.client.run(lambda _: http.post(url))
    assert (response.headers["vow-branches"].count("."), bank.balances()) == (2, [100, 110])


def test_swallowed_transient_error_is_retryable_despite_a_success(bank, web_servers, http):
    def view(_):
        with contextlib.suppress(psycopg.Error):
            bank.west.connection().execute("do $$ begin raise sqlstate '40001'; end $$")
        return 200

    with Site(web_servers, "flask", bank.client) as site, pytest.raises(vow.ServiceError) as raised:
        bank.client.run(lambda _: http.post(site(view)), max_attempts=1)
    assert (raised.value.status, raised.value.retryable) == (409, True)


def test_end_user_does_not_see_the_details_of_an_error(bank, web_servers, http):
    def view(_):
        with contextlib.suppress(vow.Error):
            http.get("http://internal.example/")
        return 200

    with Site(web_servers, "flask", bank.client) as site:
        response = httpx.post(site(view, mode="required"), headers=TOKEN, verify=False)
    assert (response.status_code, response.json()["code"]) == (500, "VOW-5064")
    assert "internal.example" not in response.text
