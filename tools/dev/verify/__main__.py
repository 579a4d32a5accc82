"""The command line, which tools/dev/commands/verify.sh documents."""
import argparse
import signal
import subprocess
import sys

from verify.runner import Runner, lock_checkout
from verify.stages import STEPS
from verify.status import State, show_table, show_verdict, statuses_of


def parse_options():
    """Returns the options. `steps` has the named steps, or else those of the verdict."""
    parser = argparse.ArgumentParser("./dev verify", usage="see './dev help verify'", add_help=False, allow_abbrev=False)
    parser.add_argument("names", nargs="*")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--again", action="store_true")
    parser.add_argument("--minutes", type=float)
    parser.add_argument("--print-packages", action="store_true")
    options = parser.parse_intermixed_args()

    def is_named(step, name):
        return name in (step.name, step.name.partition("/")[0])

    for name in options.names:
        if not any(is_named(step, name) for step in STEPS):
            parser.error(f"unknown stage or step '{name}'; './dev verify --list' shows them")

    named = [step for step in STEPS if any(is_named(step, name) for name in options.names)]
    options.steps = named or [step for step in STEPS if not step.is_report]
    return options


def pending_steps(options):
    return [status.step for status in statuses_of(options.steps) if options.again or status.state is not State.PASSED]


def main():
    options = parse_options()
    if options.print_packages:
        steps = [] if options.list else pending_steps(options)
        print(*{name for step in steps if not step.remedies() for name in step.packages})
        return 0

    if not options.list:
        with lock_checkout() as lock:
            Runner(lock, options.minutes).run(pending_steps(options))
        print()

    statuses = statuses_of(STEPS)
    shown = [status for status in statuses if not options.names or status.step in options.steps]
    show_table(shown)
    print()
    is_verified = show_verdict(statuses)

    succeeded = all(status.state is State.PASSED for status in shown) if options.names else is_verified
    return 0 if succeeded else 1


if __name__ == "__main__":
    # The record is correct at all times, so Ctrl-C needs no more handling than SIGKILL gets.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    try:
        sys.exit(main())
    except subprocess.CalledProcessError as error:
        sys.exit(f"dev: the verification needs a Git checkout, but '{' '.join(error.cmd)}' failed: {error.stderr.strip()}")
