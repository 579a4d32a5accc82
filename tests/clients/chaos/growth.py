"""Decides whether the sampled sizes have levelled off.

A size has levelled off if its median in the last quarter of the run is not clearly above its peak in the first half.
The median ignores a late spike, and the peak covers the teeth of a saw and the dips after restarts. A size that grows
steadily from zero is at 1.9 times that peak.
"""
import statistics

from chaos.sampler import INTERVAL_SECONDS

KIB, MIB = 1 << 10, 1 << 20
# The first half must include the longest timeout, the retention after it, and the deletion of a history file.
MIN_SECONDS = 600
# A size may exceed its peak by this share, and by the allowance of its quantity.
TOLERANCE = 0.2
NODE_BYTES = {"node_memory": 2 * MIB, "heap": 2 * MIB, "accounted": 256 * KIB, "data_directory": 1 * MIB}
ALLOWED_BYTES = NODE_BYTES | {"service_memory": 8 * MIB, "relay_memory": 4 * MIB}
ALLOWED_ROWS = 100
# The fixed retention of a saga's generated idempotency key, and a bound on its size with the saga's result.
KEY_SECONDS, KEY_BYTES = 620, 1 * KIB
# Outages may hide the other samples.
MIN_SAMPLED_SHARE = 1 / 4


def growth(system, history, options):
    sagas = [operation.end for operation in history.operations if operation.kind.startswith("saga")]
    return find_growth(history.samples, history.seconds, sagas)


def find_growth(samples, seconds, saga_times=()):
    """Yields a message for each series that keeps growing, or that cannot be judged."""
    if seconds < MIN_SECONDS:
        yield f"a run of {seconds:.0f} s is too short to judge; use at least --seconds {MIN_SECONDS}"
        return

    if not any(map(is_table, samples)):
        yield "no table has been sampled"

    # In a run of less than 23 minutes, idempotency keys still accumulate after the peak of the first half.
    key_bytes = KEY_BYTES * sum(0.45 * seconds < time <= KEY_SECONDS for time in saga_times)

    for quantity, series in samples.items():
        allowance = ALLOWED_ROWS if is_table(quantity) else ALLOWED_BYTES[quantity]
        yield from judge(quantity, series, seconds, allowance + (key_bytes if quantity in NODE_BYTES else 0))


def judge(quantity, series, seconds, allowance):
    peaks, levels = {}, {}
    for owner, points in series.items():
        early = [size for time, size in points if time <= seconds / 2]
        late = [size for time, size in points if time >= seconds * 3 / 4]
        if min(len(early), len(late)) < MIN_SAMPLED_SHARE * seconds / 4 / INTERVAL_SECONDS:
            yield f"{quantity} of {owner} has too few samples to judge"
            continue

        # The 90th percentile is the peak, because the backlog of one outage could otherwise hide any growth.
        peaks[owner] = statistics.quantiles(early, n=10, method="inclusive")[-1]
        levels[owner] = statistics.median(late)

    for owner, level in levels.items():
        # The nodes share one peak, because restarts may have kept some of them from reaching theirs.
        peak = max(peaks.values()) if quantity in NODE_BYTES else peaks[owner]
        if level > (1 + TOLERANCE) * peak + allowance:
            yield (f"{quantity} of {owner} has grown from {amount(quantity, peak)} in the first half "
                   f"to {amount(quantity, level)} in the last quarter")


def is_table(quantity):
    return quantity.startswith("vow_")


def amount(quantity, value):
    return f"{value:,.0f} rows" if is_table(quantity) else f"{value / MIB:.2f} MiB"
