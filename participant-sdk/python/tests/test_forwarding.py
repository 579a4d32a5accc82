"""A shared call that reaches another instance, in each framework. The conformance runner covers the signatures."""

import httpx
import pytest
from conftest import CREDIT
from web import FRAMEWORKS, TOKEN, Site

import vow
from vow.postgres import Postgres


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_request_and_response_pass_unchanged(bank, node, web_servers, framework, monkeypatch):
    """The holder runs on the other kind of server, so each instance has a port of its own."""
    holder_framework = "flask" if framework in ("fastapi", "django-asgi") else "fastapi"
    bodies = []

    def credit(body):
        bodies.append(body)
        bank.west.connection().execute(CREDIT)
        return 201, [b"credited"], {"X-Order": "17"}

    monkeypatch.setenv("VOW_SERVICE", "payments")
    with (
        vow.Client(node.address("http.listen")) as other_client,
        Site(web_servers, holder_framework, bank.client) as holder_site,
        Site(web_servers, framework, other_client) as other_site,
    ):
        Postgres(other_client, bank.west.name, bank.url, options=f"-c search_path={bank.west.name}")
        other = other_site(lambda _: 500)
        httpx.get(other)  # FastAPI creates its middleware, which reads the variable below, at the first request

        # The WSGI server of the tests hides its socket, whereas Uvicorn reveals its address.
        if holder_framework == "flask":
            monkeypatch.setenv("VOW_INSTANCE_URL", web_servers.wsgi_url)
        holder = holder_site(credit)

        with bank.client.transaction(calls="shared") as transaction:
            for url, body in ((holder, b"first"), (other, b"\xffsecond")):
                call = transaction.call()
                response = httpx.post(f"{url}?a=%2F", content=body, headers=TOKEN | call.headers, timeout=60)
                call.complete(response.headers, response.status_code, response.content)

    assert (response.status_code, response.content, response.headers["X-Order"]) == (201, b"credited", "17")
    assert (bodies, bank.balances()) == ([b"first", b"\xffsecond"], [100, 120])
