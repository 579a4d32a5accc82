"""`./dev chaos report`: publishes the results of the verification's runs as the last section of a page, with a picture."""
import collections
import json
import sys
import textwrap

from chaos.faults import DOWN_SECONDS
from chaos.growth import is_table
from chaos.plot import Panel, Row, plot_rows
from processes import ROOT

RESULTS = ROOT / "build/chaos"
PAGE = ROOT / "docs/concepts/fault-testing.md"
PICTURE_LINK = "../pictures/chaos.svg"
PICTURE = (PAGE.parent / PICTURE_LINK).resolve()
HEADING = "\n## Results\n"

# The runs of the verification, and the counts that only they have.
RUNS = {
    "bank": "{failovers:,} database failovers beneath two agents, and {lock_requests[held]:,} named locks in a linearizable "
            "history",
    "frameworks": "{kills:,} killed processes, and {proxy_retries:,} requests that the proxy repeated",
    "languages": "{committed_in_five_languages:,} commits that spanned all five languages",
    "shared": "{committed_by_kind[shared]:,} commits that called each service twice through a round-robin proxy",
    "messages": "{messages:,} messages",
    "snapshots": "{snapshots:,} snapshots and {dumps:,} restored dumps",
    "disaster": "{disasters:,} losses of all coordinator data, {without_backup:,} of them without a backup. The runbook "
                "rolled back and listed {listed:,} acknowledged transfers",
    "upgrade": "a rolling upgrade from the previous release, its rollback and a second upgrade, with {messages:,} messages",
    "amplify": "{batches:,} batches of expensive requests, with at most {max_resident_mib:.0f} MiB on a node",
    "patroni": "{failovers:,} failovers by Patroni",
}
COUNTS = ("seconds", "committed", "faults", "violations")

CAPTION = """\
Each row of the picture is one run, from its start to its end. Each panel goes from zero to the peak that is written above it.
The strong line in the first column is the node that the faults do not restart, and the faint lines are the other two.
In `disaster`, `upgrade` and `patroni`, all three restart. The other columns show the sums over the sampled services and relays, and over all of Vow's tables.
`amplify` has neither, and its memory follows the size of each batch."""


def load_results():
    paths = {name: RESULTS / f"{name}.json" for name in RUNS}
    if missing := [name for name, path in paths.items() if not path.exists()]:
        sys.exit(f"{RESULTS} has no results of {', '.join(missing)}; run `./dev verify chaos --again` first")
    return {name: json.loads(path.read_text()) for name, path in paths.items()}


def section(results):
    summaries = {name: run["summary"] for name, run in results.items()}
    date, cores = (max(run[key] for run in results.values()) for key in ("date", "cores"))
    details = [textwrap.fill(f"- `{name}`: {RUNS[name].format(**summary)}.", 120, subsequent_indent="  ")
               for name, summary in summaries.items()]

    paragraphs = [f"These runs ended on {date}. All processes shared one machine with {cores} cores.",
                  "\n".join(table_of_runs(summaries)),
                  "\n".join(details),
                  prepared_times(summaries),
                  f"![Memory and table sizes during each run]({PICTURE_LINK})",
                  CAPTION,
                  "\n".join(table_of_faults(summaries))]
    return HEADING + "".join(f"\n{paragraph}\n" for paragraph in paragraphs)


def prepared_times(summaries):
    with_agents, without = (summaries[name]["longest_prepared_s"] for name in ("bank", "patroni"))
    text = (f"While services stayed down for {DOWN_SECONDS} s, the longest time for which a branch stayed prepared was "
            f"**{with_agents:.1f} s with agents**, and {without:.1f} s without them. The results are those of `bank` "
            "and `patroni`, and exclude the outages of databases.")
    return textwrap.fill(text, 120)


def table_of_runs(summaries):
    def row(title, seconds, *counts):
        return f"| {title} | {seconds / 60:.0f} | {' | '.join(f'{count:,}' for count in counts)} |"

    yield "| Run | Minutes | Commits | Faults | Violations |"
    yield "|---|--:|--:|--:|--:|"
    for name, summary in summaries.items():
        yield row(f"`{name}`", *(summary[key] for key in COUNTS))
    yield row("**Total**", *(sum(summary[key] for summary in summaries.values()) for key in COUNTS))


def table_of_faults(summaries):
    counts = collections.Counter()
    for summary in summaries.values():
        counts.update(summary["faults_by_kind"])

    yield "| [Fault](../../tests/clients/chaos/README.md#faults) | Injections in all runs |"
    yield "|---|--:|"
    for name, count in counts.most_common():
        yield f"| `{name}` | {count:,} |"


def picture(results):
    rows = []
    for name, run in results.items():
        summary, samples = run["summary"], run["samples"]
        nodes = [points for _, points in sorted(samples["node_memory"].items())]
        services = total(samples, ("service_memory", "relay_memory"))
        tables = total(samples, filter(is_table, samples))

        title = f"{name}: {summary['seconds'] / 60:.0f} minutes, {summary['faults']:,} faults"
        rows.append(Row(title, summary["seconds"], [Panel(nodes, True), Panel([services], True), Panel([tables], False)]))
    return plot_rows(rows, ("Node memory", "Service memory", "Vow's tables"))


def total(samples, quantities):
    """Returns the sum of all series of the quantities. A series that lacks a point keeps its previous size."""
    series = [points for quantity in quantities for points in samples.get(quantity, {}).values()]
    changes = sorted((time, number, size) for number, points in enumerate(series) for time, size in points)

    sizes, sums = {}, {}
    for time, number, size in changes:
        sizes[number] = size
        sums[time] = sum(sizes.values())
    return list(sums.items())


def main():
    results = load_results()
    PICTURE.write_text(picture(results))
    PAGE.write_text(PAGE.read_text().partition(HEADING)[0] + section(results))
    print(f"Wrote {PAGE.relative_to(ROOT)} and {PICTURE.relative_to(ROOT)}")


if __name__ == "__main__":
    main()
