from vow.httpx import Transport
