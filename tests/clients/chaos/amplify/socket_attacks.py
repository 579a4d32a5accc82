"""Scripted attacks on connections and parsers. They use blocking sockets, which cost the attacker least."""
import collections
import contextlib
import ctypes
import http.client
import json
import random
import socket
import ssl
import struct

from chaos.amplify.connections import http_request, thrift_call, thrift_frame
from servers import request

LISTENERS = CLIENT, HTTP, PEER = "client.listen", "http.listen", "peer.listen"
STRANGER = "stranger"  # the identity that has no certificate
EMPTY_REQUEST = b"\x0c\0\1\0\0"  # the arguments of a call whose request has no fields
OPEN_SESSION = b'{"process": "attacker"}'
PINGS = b"".join(thrift_call("ping", number, EMPTY_REQUEST) for number in range(1000))
TLS_HANDSHAKE_RECORD = b"\x16"


def hold_connections(target, count, connect):
    """Keeps up to `count` results of `connect` open until the attack is over."""
    with contextlib.ExitStack() as connections:
        for _ in range(count):
            if target.is_over.is_set():
                return
            with target.counting_errors():
                connections.enter_context(connect())
                target.outcomes["held"] += 1
        target.is_over.wait()


def open_idle_connections(target):
    hold_connections(target, 5000, lambda: target.open_socket(CLIENT))


def send_partial_http(target):
    def connect():
        connection = target.open_socket(HTTP)
        connection.sendall(b"GET /v1/transactions HTTP/1.1\r\nHost: local")
        return connection

    hold_connections(target, 1000, connect)


def hold_http_polls(target):
    """Each poll has its own connection and session."""
    def connect():
        connection = target.open_socket(HTTP, "service")
        connection.sendall(http_request(b"POST /v1/sessions", OPEN_SESSION))
        with http.client.HTTPResponse(connection) as response:
            response.begin()
            session = json.load(response).get("session", "0")
        connection.sendall(http_request(f"POST /v1/sessions/{session}/poll".encode(), b"{}"))
        target.outcomes["polls"] += session != "0"
        return connection

    hold_connections(target, 2500, connect)


def send_partial_requests(identity):
    """Returns an attack that keeps sending all but the end of large requests, on both ports."""
    body = b" " * 1_000_000
    beginnings = {CLIENT: thrift_frame(body)[:999_000], HTTP: http_request(b"POST /v1/sessions", body)[:999_000]}

    def attack(target):
        connections = collections.deque(maxlen=1000)  # A socket is closed when it drops out.
        while not target.is_over.is_set():
            for listener, beginning in beginnings.items():
                with target.counting_errors():
                    connections.append(target.open_socket(listener, identity))
                    target.outcomes["connected"] += 1
                    connections[-1].sendall(beginning)

    return attack


def flood_silent_connections(target):
    connections = collections.deque(maxlen=6000)
    # The pause keeps the number of sockets in TIME_WAIT below the number of local ports.
    while not target.is_over.wait(0.0001):
        connections.extend(map(target.open_socket, LISTENERS))
        target.outcomes["connected"] += len(LISTENERS)


def flood_pings(target):
    with target.open_socket(CLIENT, STRANGER) as connection:
        while not target.is_over.is_set():
            connection.sendall(PINGS)


def send_garbage(target):
    garbage = random.randbytes(random.randint(1, 5000))
    with target.open_socket(CLIENT) as connection, contextlib.suppress(TimeoutError):
        connection.sendall(random.choice((garbage, thrift_frame(garbage))))
        connection.settimeout(0.02)
        if not connection.recv(1 << 16):
            raise ConnectionResetError


def ignore_responses(target):
    """Sends requests continuously, and never reads a response."""
    with socket.socket() as connection:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        connection.connect(("127.0.0.1", target.ports[CLIENT]))
        connection.settimeout(0.1)

        position = 0
        while not target.is_over.is_set():
            try:
                position = (position + connection.send(PINGS[position:])) % len(PINGS)
            except TimeoutError:
                target.outcomes["blocked"] += 1


def flood_list_requests(target):
    with target.open_socket(HTTP) as connection, connection.makefile("rb") as response:
        connection.sendall(b"GET /v1/transactions?limit=10000 HTTP/1.0\r\nHost: localhost\r\n\r\n")
        target.outcomes[f"status {response.read()[9:12].decode()}"] += 1


def forged_vote(cluster_id, sender, receiver, term):
    """Returns a frame of coordinator/cluster/peers/codec.h with a refused vote."""
    checksum = ctypes.CDLL("libxxhash.so.0").XXH3_64bits_withSeed
    checksum.argtypes, checksum.restype = (ctypes.c_char_p, ctypes.c_size_t, ctypes.c_uint64), ctypes.c_uint64

    # The zeros are six empty strings, a process ID and a flag.
    version, vote_reply = 2, 4
    header = struct.pack("<BQQQ33x", version, cluster_id, sender, receiver)
    message = struct.pack("<IBQ?", 9, vote_reply, term, False)

    header_checksum = checksum(header, len(header), 0)
    message_checksum = checksum(message, len(message), header_checksum)
    return header + struct.pack("<Q", header_checksum) + message + struct.pack("<Q", message_checksum)


def send_foreign_votes(target):
    """Sends Raft votes from a non-member, with implausibly high terms."""
    node = int(json.loads(request(target.ports[HTTP], "GET", "/v1/cluster")[1])["node"])
    session = json.loads(request(target.ports[HTTP], "POST", "/v1/sessions", OPEN_SESSION)[1])
    cluster_id = session["incarnation"] << 32 | session["cluster_id"]

    term = 1 << 28
    while not target.is_over.is_set():
        frame = forged_vote(cluster_id, 4711, node, term)
        with target.open_socket(PEER) as connection:
            connection.sendall(thrift_call("deliver", 0, b"\x0b\0\1" + thrift_frame(frame) + b"\0"))
            # The verdict is field 1 of the result.
            verdict = connection.recv(1 << 16).partition(b"\x0c\0\0\x08\0\1")[2][:4]
        target.outcomes["accepted" if int.from_bytes(verdict) == 1 else "dropped"] += 1
        term += 1


def flood_handshakes(target):
    """Replays a ClientHello, which costs the node a key exchange and a signature, and the attacker little."""
    tls, output = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), ssl.MemoryBIO()
    tls.set_ecdh_curve("X25519")  # The cheapest group gives the highest rate.
    with contextlib.suppress(ssl.SSLWantReadError):
        tls.wrap_bio(ssl.MemoryBIO(), output, server_hostname="127.0.0.1").do_handshake()
    hello = output.read()

    while not target.is_over.is_set():
        for listener in LISTENERS:
            with target.counting_errors(), target.open_socket(listener) as connection:
                connection.sendall(hello)
                target.outcomes["handshakes"] += connection.recv(1 << 16).startswith(TLS_HANDSHAKE_RECORD)
