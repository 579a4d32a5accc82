"""The names and headers of the protocol. A parser returns None for an invalid value."""
import hashlib
import re

DIGITS = "0123456789abcdefghijklmnopqrstuv"
XID = "[0-9a-v]{40}"
ROOT_PATH = "0" * 16
MAX_NONCE = 2**40 - 1


def _sha256(text):
    return hashlib.sha256(text.encode()).hexdigest()


def _eight_digits(number):
    return "".join(DIGITS[number >> shift & 31] for shift in range(35, -1, -5))


def cluster(xid):
    return int(xid[0:7], 32) // 8


def deadline_ms(xid):
    return int(xid[12:21], 32) // 8 + 1000 * (int(xid[20:24], 32) % 2**18)


def is_registered(xid):
    return int(xid[28], 32) % 2 == 1


def call_path(path, index):
    return _sha256(f"{path}.{index}")[:16]


def branch_name(path, resource):
    return _sha256(f"{path}.{resource}")[:10]


def prepared_name(xid, branch, nonce):
    return f"vow.{xid}.{branch}.{_eight_digits(nonce)}"


def parse_context(header):
    """Returns the xid and the path."""
    match = re.fullmatch(rf"1\.({XID})\.([0-9a-f]{{16}})(\..*)?", header)
    return match and (match[1], match[2])


def parse_branches(header):
    """Returns pairs of a branch and its nonce."""
    if header == "1":
        return []

    matches = [re.fullmatch(r"1\.([0-9a-z_-]{1,10})\.([0-9]+)", element) for element in header.split(",")]
    if not all(match and int(match[2]) <= MAX_NONCE for match in matches):
        return None
    return [(match[1], int(match[2])) for match in matches]


def format_branches(preparations):
    return ",".join(f"1.{branch}.{nonce}" for branch, nonce in preparations) or "1"


def parse_step(saga, step, key):
    """Returns the xid and the branch of a step's row, whether the request is the compensation, and its generation."""
    name = f"{saga}/{step}"
    is_valid = re.fullmatch(rf"{XID}(\.[0-9]+)?/[A-Za-z0-9_-]{{1,64}}", name)
    suffix = is_valid and re.fullmatch(rf"{re.escape(name)}(/undo)?(?:/([0-9]+))?", key)
    if not suffix:
        return None
    return saga[:40], "-_" + _eight_digits(int(_sha256(name)[:10], 16)), bool(suffix[1]), int(suffix[2] or 0)
