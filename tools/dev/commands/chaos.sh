# shellcheck shell=bash
# ./dev chaos WORKLOAD [--seconds S] [--seed N] [--faults LIST] [--sdks LIST] [--databases LIST] [OPTION...]
# Runs a workload on real nodes, databases and services under random faults, and checks the result.
#
#   WORKLOAD          bank: transfers between databases
#                     frameworks: transfers through Django, FastAPI, GORM and Asio, behind a retrying proxy
#                     languages: transfers through C++, Go, Java, Python, TypeScript and Seata's client, from each initiator
#                     messages: transfers that publish messages, which two relays deliver to Kafka, to RabbitMQ and over HTTP
#                     snapshots: transfers in all SDKs and Seata XA, which the SDKs' snapshots and `vow dump` must see whole
#                     disaster: transfers while all coordinator data is lost, and then restored by the runbook's commands
#                     upgrade: transfers and messages while nodes, relays and services move between the previous release and this one
#                     amplify: requests that are expensive to serve, with checks of memory and CPU time
#   --seconds S       inject faults, or send batches, for this long (default: 120, or 0 with --rounds,
#                     --injections, --failovers or --kills)
#   --batches LIST    instead, send only these batches of amplify, such as 3,7-9
#   --attacks SUITE   instead, run the scripted attacks of amplify, each for --seconds (default: 5): plaintext, tls,
#                     handshakes or tenant; --only TEXT selects them by name
#   --unoptimized     skip the limits of amplify on CPU time and latency, which only an optimized binary can meet
#   --rounds N        inject faults for at least this many rounds; a round has every kind of fault
#   --injections N    inject at least this many faults
#   --failovers N     inject faults until the databases have failed over this many times in total
#   --kills N         inject faults until this many processes other than databases have been killed
#   --commits N       inject faults until this many operations have committed
#   --snapshots N     inject faults until this many snapshots, and a dump for every 100, have succeeded
#   --seed N          repeat the order of faults and operations, but not their timing (default: random)
#   --faults LIST     worker_kill, service_kill, service_pause, leader_kill, relay_kill, relay_pause, kafka_kill, restart,
#                     and the database failovers: crash, switchover, silent, frozen, read_only, renamed, double_failover,
#                     cancelled_waits, killed_waits, crashed_waits;
#                     for bank and languages only: service_down (for 30 s), and with --agents: agent_kill, agent_pause;
#                     for bank with --agents only: stray_agent, stray_service;
#                     with --partitions: leader_partition, isolation, one_way_partition, partial_partition;
#                     for messages only: rabbitmq_kill;
#                     for disaster only: data_loss, total_loss (without a backup)
#   --sdks LIST       cpp, python, go
#   --databases LIST  postgres, mysql, mariadb, sqlite, patroni (PostgreSQL under Patroni, behind HAProxy)
#   --agents          for bank: two agents serve PostgreSQL and MySQL, where no branch may then stay prepared for more
#                     than 15 s, and the stateless SDKs take part; with or without them, the last line has the longest such time as `longest_prepared_s`
#   --partitions      for bank, frameworks, languages and messages: give each node a network namespace, add the partitions to the
#                     faults, and check the history of clients that contend for named locks; needs root or user namespaces
#   --shared          for languages: run three instances of each service behind a round-robin proxy, and call each twice
#                     in the call mode `shared`
#   --previous        for languages: half of the services use the SDKs of the previous release
#   --callers N       the number of concurrent callers (default: 6)
#   --rate N          the most operations per second, of all callers together (default: no limit)
#   --max-pause S     the time after a promotion within which commits must resume (default: 10)
#   --memory-limit N  limit each node to this many MiB with a cgroup, as a container does; needs root
#   --short-retentions
#                     shorten the retentions to minutes, and require that memory and tables level off; needs 600 seconds
#   --results FILE    save the counts and the samples for `./dev chaos report`
#   --unsafe          also inject the failovers in which MariaDB may lose acknowledged writes
#
# A run lasts until it has reached every given minimum. A list is separated by commas. By default, a workload gets every
# fault that its guarantee covers, and every database but patroni, with these exceptions:
#   frameworks  postgres and mysql
#   languages   postgres and mysql; always includes Java, TypeScript and the agents
#   messages    postgres, mysql and mariadb, at a rate of 10; each commit publishes at least 40 messages
#   snapshots   postgres and mysql, at a rate of 20; always includes Java
#   disaster    a rate of 20; needs at least four services
#   upgrade     3 callers at a rate of 30, a --max-pause of 3 for each replaced node, and no database failovers; lasts until
#               its last step
#   amplify     no SDKs or databases, and 2 callers at a rate of 40; no faults unless it is given --faults leader_kill
#
# `./dev chaos report` writes the results of the verification's runs into docs/concepts/fault-testing.md.
#
# VOW_BINARY, VOW_CPP_BANK and VOW_ASIO_BANK name binaries to use instead of building them. The last line is JSON with the
# numbers of `operations`, `faults` and `violations`, and the statistics of the workload.
# tests/clients/chaos/README.md describes the faults and the checks.

# shellcheck source=tools/dev/mysql.sh
source tools/dev/mysql.sh
# shellcheck source=tools/dev/clients.sh
source tools/dev/clients.sh
# shellcheck source=tools/dev/previous_release.sh
source tools/dev/previous_release.sh

need_packages_of build
if [ "$*" = report ]; then exec env PYTHONPATH="$PWD/tests/clients" python3 -B -m chaos.report; fi

harness=(env PYTHONPATH="$PWD/tests/clients" python3 -B -m chaos "$@")
needed=$("${harness[@]}" --print-needs)
needs() { [[ " $needed " == *" $1 "* ]]; } # WORKLOAD_OR_SDK_OR_DATABASE

# These may install packages. They come first, so that sudo does not prompt after a long build.
if [ "$needed" != amplify ]; then need_packages_of chaos; fi
if needs frameworks || needs haproxy; then need_packages_of chaos_frameworks; fi
if needs java || needs snapshots; then need_packages_of java; fi
if needs snapshots; then need_packages_of chaos_snapshots; fi
if needs messages || needs upgrade; then need_kafka; fi
if needs messages; then need_rabbitmq; fi
if needs python || needs messages || needs upgrade; then need_python_sdk test; fi
if needs partitions; then need_packages_of chaos_partitions; fi
if needs go || needs upgrade || needs partitions; then need_go; fi
if needs patroni; then need_packages_of chaos_patroni; fi
if needs mysql; then
  need_mysql
  [ -x build/mysql/mysqld ] || die "there is no MySQL server; to run without it, pass --databases postgres,mariadb,sqlite"
  if needs snapshots; then PATH=$PWD/build/mysql:$PATH; fi # `vow dump` needs MySQL's own mysqldump
fi

need_vow release
if needs partitions; then build_lock_checker; fi
if needs upgrade; then need_previous_programs; fi
if [[ " $* " == *" --previous "* ]]; then need_previous_sdks dev; fi
if needs languages || needs snapshots; then build_seata_clients 2.6.0; fi
if needs java; then build_java_programs vow-conformance; fi
if needs typescript; then need_typescript_sdk; fi
if needs frameworks; then
  if needs cpp; then need_program VOW_ASIO_BANK release examples/frameworks/asio/bank_asio; fi
  if needs go; then go build -C examples/frameworks/gorm -o "$PWD/build/clients/bank-gorm" .; fi
else
  if needs cpp; then need_cpp_bank release; fi
  if needs go; then build_go_program; fi
fi

exec "${harness[@]}"
