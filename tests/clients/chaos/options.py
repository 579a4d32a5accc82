"""The command line, which tools/dev/commands/chaos.sh documents."""
import argparse
import math
import random
from pathlib import Path

from chaos.amplify.suites import SUITES
from chaos.faults import FAULTS, DisasterFault
from chaos.frameworks import FRAMEWORKS
from chaos.system import AGENT_DATABASES
from chaos.workloads import WORKLOADS, workload_class
from chaos.workloads.disaster import MIN_SERVICES
from chaos.workloads.languages import BEYOND_SEATA
from conformance.sdks import DATABASES, SDKS

DEFAULT_SECONDS = 120
PARTITIONED_WORKLOADS = ("bank", "frameworks", "languages", "messages")


def add_list(parser, flag, choices, default=None):
    """Adds an option that selects values of the dictionary by their keys. Without a default, it selects all of them."""
    def select(text):
        names = set(text.split(","))
        if unknown := names - choices.keys():
            raise argparse.ArgumentTypeError(f"unknown name '{min(unknown)}'; choose from: {', '.join(choices)}")
        return [value for name, value in choices.items() if name in names]

    parser.add_argument(flag, type=select, default=list(default or choices.values()))


def parse_numbers(text):
    """Parses a list such as 3,7-9."""
    ranges = [[int(number) for number in part.split("-", 1)] for part in text.split(",")]
    return [number for bounds in ranges for number in range(bounds[0], bounds[-1] + 1)]


def check_frameworks(parser, options):
    frameworks = [framework for framework in FRAMEWORKS if framework.sdk in options.sdks]
    if not set(options.databases) <= {"postgres", "mysql", "patroni"}:
        parser.error("the workload frameworks runs only on postgres, mysql and patroni")
    if not any(framework.can_initiate for framework in frameworks) or len(frameworks) * len(options.databases) < 2:
        parser.error("the workload frameworks needs at least two services, one of them in Python or Go")


def check_languages(parser, options):
    if not set(options.databases) <= {"postgres", "mysql"}:
        parser.error("the workload languages runs only on postgres and mysql")
    if unsupported := {fault.name for fault in options.faults} & set(BEYOND_SEATA):
        parser.error(f"the Java bank of the workload languages does not recover from the fault {min(unsupported)}")


def check_messages(parser, options):
    if not set(options.databases) <= {"postgres", "mysql", "mariadb"}:
        parser.error("the workload messages runs only on postgres, mysql and mariadb")


def check_snapshots(parser, options):
    if not set(options.databases) <= {"postgres", "mysql"}:
        parser.error("the workload snapshots runs only on postgres and mysql")
    if unsupported := {fault.name for fault in options.faults if fault.promotes}:
        parser.error(f"the guarantee of snapshots excludes the failover {min(unsupported)}")


def check_disaster(parser, options):
    if len(options.sdks) * len(options.databases) < MIN_SERVICES:
        parser.error(f"the workload disaster needs at least {MIN_SERVICES} combinations of an SDK and a database")
    if not any(isinstance(fault, DisasterFault) for fault in options.faults):
        parser.error("the workload disaster needs the fault data_loss or total_loss")


def check_upgrade(parser, options):
    if options.short_retentions or options.memory_limit:
        parser.error("the workload upgrade restarts every process, so it cannot judge their memory")
    if "patroni" in options.databases or not set(options.databases) & set(AGENT_DATABASES):
        parser.error("the workload upgrade needs postgres or mysql, and does not run on patroni")
    if any(fault.name == "renamed" for fault in options.faults):
        parser.error("the workload upgrade does not support the fault renamed")


def parse_options(arguments=None):
    parser = argparse.ArgumentParser(prog="./dev chaos", usage="see ./dev help chaos", add_help=False)
    parser.add_argument("workload", choices=WORKLOADS)
    length = parser.add_mutually_exclusive_group()
    length.add_argument("--seconds", type=float)
    length.add_argument("--batches", type=parse_numbers)
    parser.add_argument("--attacks", choices=SUITES)
    parser.add_argument("--only", default="")
    parser.add_argument("--unoptimized", action="store_true")
    for minimum in ("--rounds", "--injections", "--failovers", "--kills", "--commits", "--snapshots"):
        parser.add_argument(minimum, type=int, default=0)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    add_list(parser, "--faults", {fault.name: fault for fault in FAULTS})
    add_list(parser, "--sdks", {sdk.name.lower(): sdk for sdk in SDKS})
    add_list(parser, "--databases", {name: name for name in (*DATABASES, "patroni")}, default=DATABASES)
    parser.add_argument("--agents", action="store_true")
    parser.add_argument("--shared", action="store_true")
    parser.add_argument("--previous", action="store_true")
    parser.add_argument("--partitions", action="store_true")
    parser.add_argument("--callers", type=int, default=6)
    parser.add_argument("--rate", type=float, default=math.inf)
    parser.add_argument("--max-pause", type=float, default=10)
    parser.add_argument("--memory-limit", type=int)
    parser.add_argument("--short-retentions", action="store_true")
    parser.add_argument("--results", type=Path)
    parser.add_argument("--unsafe", action="store_true")
    parser.add_argument("--print-needs", action="store_true")  # tells ./dev what to build
    parser.set_defaults(**workload_class(parser.parse_args(arguments)).defaults)
    options = parser.parse_args(arguments)

    if options.seconds is None:
        options.seconds = 0 if options.rounds or options.injections or options.failovers or options.kills else DEFAULT_SECONDS
    if (options.batches or options.attacks) and options.workload != "amplify":
        parser.error("only the workload amplify has batches and attacks")
    if options.attacks and (options.batches or options.faults):
        parser.error("--attacks excludes --batches and --faults")
    if options.only and not options.attacks:
        parser.error("--only needs --attacks")
    if options.short_retentions and options.workload == "amplify":
        parser.error("the workload amplify has its own retentions, and its own bounds for memory")
    if options.snapshots and options.workload != "snapshots":
        parser.error("only the workload snapshots takes snapshots")
    if options.agents and (options.workload not in ("bank", "languages") or not set(options.databases) & set(AGENT_DATABASES)):
        parser.error("--agents needs the workload bank, and one of the databases postgres, mysql and patroni")
    if options.shared and options.workload != "languages":
        parser.error("--shared needs the workload languages")
    if options.previous and (options.workload != "languages" or options.shared):
        parser.error("--previous needs the workload languages, and excludes --shared")
    if options.partitions and options.workload not in PARTITIONED_WORKLOADS:
        parser.error(f"--partitions needs one of the workloads {', '.join(PARTITIONED_WORKLOADS)}")
    requested = options.faults
    options.faults = [fault for fault in requested if fault.applies_to(options)]
    if requested and not options.faults:
        parser.error("none of these faults applies to this workload and these databases; "
                     "partitions need --partitions, and --unsafe allows every failover of MariaDB")
    if options.failovers and not any(fault.promotes for fault in options.faults):
        parser.error("--failovers needs a fault that is a failover of one of these databases")
    if options.kills and not any(fault.name.endswith("_kill") for fault in options.faults):
        parser.error("--kills needs a fault whose name ends in _kill")
    if options.workload == "frameworks":
        check_frameworks(parser, options)
    if options.workload == "languages":
        check_languages(parser, options)
    if options.workload == "messages":
        check_messages(parser, options)
    if options.workload == "snapshots":
        check_snapshots(parser, options)
    if options.workload == "disaster":
        check_disaster(parser, options)
    if options.workload == "upgrade":
        check_upgrade(parser, options)
    return options
