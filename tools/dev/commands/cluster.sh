# shellcheck shell=bash
# ./dev cluster start|stop|status [--nodes N]
# Runs a local cluster on loopback, with its data and logs in .cluster.
#
#   start       build vow, start N nodes (1 to 7, default 3) and wait until the cluster is ready
#   stop        stop these nodes; a later start reuses their data
#   status      run `vow cluster status` against them
#
# Node I listens on port 7390 + 10 I for clients, on the next port for peers, and on 7470 + 10 I for HTTP. If a port is
# in use, all ports move up in steps of 100. To reset the cluster, stop it and remove .cluster.

cluster_dir=.cluster
list=$cluster_dir/nodes # one line per node: its number and its client, peer and HTTP ports
vow=build/release/cli/vow

# Succeeds if a socket listens on the port at 127.0.0.1 or the wildcard address, over IPv4 or IPv6.
is_port_in_use() { # PORT
  awk -v port="$(printf '%04X' "$1")" '$4 == "0A" && $2 ~ "^(0+|(0{16}FFFF0000)?0100007F):" port "$" { found = 1 }
    END { exit !found }' /proc/net/tcp /proc/net/tcp6 2>/dev/null
}

# Prints a node list with free ports.
choose_ports() { # NODES
  local shift node port taken
  for ((shift = 0; shift < 10000; shift += 100)); do
    taken=false
    for ((node = 1; node <= $1; node++)); do
      for port in $((7390 + 10 * node + shift)) $((7391 + 10 * node + shift)) $((7470 + 10 * node + shift)); do
        ! is_port_in_use "$port" || taken=true
      done
    done
    $taken || break
  done
  $taken && die "found no free ports at or above 7400"
  for ((node = 1; node <= $1; node++)); do
    echo "$node $((7390 + 10 * node + shift)) $((7391 + 10 * node + shift)) $((7470 + 10 * node + shift))"
  done
}

# Prints one column of the node list as comma-separated addresses.
addresses() { awk -v column="$1" '{ printf "%s127.0.0.1:%s", (NR > 1 ? "," : ""), $column }' "$list"; } # COLUMN

# Prints the pid of the node. Fails if the node has exited, even if another process has reused the pid.
pid_of() { # NODE
  local pid
  pid=$(cat "$cluster_dir/$1/pid" 2>/dev/null) || return 1
  [ "$(readlink "/proc/$pid/exe" 2>/dev/null | sed 's/ (deleted)$//')" = "$PWD/$vow" ] || return 1
  tr '\0' '\n' <"/proc/$pid/cmdline" 2>/dev/null | grep -qxF "$cluster_dir/$1/data" || return 1
  echo "$pid"
}

start_node() { # NODE CLIENT_PORT PEER_PORT HTTP_PORT
  local arguments=(
    --node.data "$cluster_dir/$1/data" --node.name "node-$1"
    --client.listen "127.0.0.1:$2" --peer.listen "127.0.0.1:$3" --http.listen "127.0.0.1:$4"
  )
  (($(wc -l <"$list") == 1)) || arguments+=(--cluster.initial "$(addresses 3)")
  mkdir -p "$cluster_dir/$1"
  nohup "$vow" serve "${arguments[@]}" >>"$cluster_dir/$1/log" 2>&1 </dev/null &
  echo $! >"$cluster_dir/$1/pid"
  # Wait for the exec. Until then the process is a shell, and must_run would report that the node has exited.
  until pid_of "$1" >/dev/null || ! kill -0 $! 2>/dev/null; do sleep 0.01; done
}

stop_node() { # NODE
  local pid waited
  pid=$(pid_of "$1") || { rm -f "$cluster_dir/$1/pid" && return; }
  kill "$pid" 2>/dev/null || true
  for ((waited = 0; waited < 100; waited++)); do
    pid_of "$1" >/dev/null || break
    sleep 0.1
  done
  if pid_of "$1" >/dev/null; then
    error "node $1 did not exit within 10 s of SIGTERM; sending SIGKILL"
    kill -9 "$pid" 2>/dev/null || true
  fi
  rm -f "$cluster_dir/$1/pid"
}

for_each_node() { # COMMAND...: appends the columns of each node's line as arguments
  local columns
  while read -ra columns <&3; do "$@" "${columns[@]}"; done 3<"$list"
}

must_be_free() { # NODE PORT...
  local port
  for port in "${@:2}"; do
    ! is_port_in_use "$port" || die "port $port of node $1 (see $list) is in use; stop the process that listens on it"
  done
}

must_not_run() { ! pid_of "$1" >/dev/null || die "node $1 is already running; see ./dev cluster status"; } # NODE ...
must_run() { # NODE ...
  pid_of "$1" >/dev/null && return
  tail -n 5 "$cluster_dir/$1/log" >&2
  for_each_node stop_node_of_line
  die "node $1 has exited; its log is $cluster_dir/$1/log"
}
stop_node_of_line() { stop_node "$1"; }
show_node() { printf '  node %s   clients 127.0.0.1:%s   HTTP 127.0.0.1:%s   %s/%s\n' "$1" "$2" "$4" "$cluster_dir" "$1" >&2; }

wait_until_ready() {
  local from=$SECONDS
  until "$vow" cluster status --endpoints "$(addresses 4)" >"$cluster_dir/status" 2>&1; do
    for_each_node must_run
    ((SECONDS - from < 60)) || die "the cluster is not ready after 60 s: $(tail -n 1 "$cluster_dir/status")"
    if [ -t 2 ]; then printf '\rwaiting for leader election, %s ' "$(duration $((SECONDS - from)))" >&2; fi
    sleep 0.2
  done
  [ ! -t 2 ] || printf '\r\e[K' >&2
  for_each_node must_run # a majority suffices for the status
}

start() { # NODES, or empty
  if [ -e "$list" ]; then
    local existing
    existing=$(wc -l <"$list")
    [ "${1:-$existing}" = "$existing" ] || die "$cluster_dir holds a cluster of $existing nodes: stop it and rm -r $cluster_dir first"
    for_each_node must_not_run
  fi
  build release vow || die "cannot build vow; see the errors above"
  mkdir -p "$cluster_dir"
  if [ ! -e "$list" ]; then
    choose_ports "${1:-3}" >"$list.new"
    mv "$list.new" "$list"
  fi
  for_each_node must_be_free
  for_each_node start_node
  wait_until_ready
  for_each_node show_node
  report_success "started a $(wc -l <"$list")-node cluster" "./dev cluster status, or $vow tx list --endpoints $(addresses 4)"
}

subcommand=${1:-}
[ $# -eq 0 ] || shift
nodes=''
while [ $# -gt 0 ]; do
  [ "$subcommand $1" = "start --nodes" ] || usage_error "cluster $subcommand does not take '$1'"
  [[ ${2:-} =~ ^[1-7]$ ]] || usage_error "--nodes needs a number from 1 to 7"
  nodes=$2
  shift 2
done

case $subcommand in
  start)
    need_packages_of cluster
    start "$nodes"
    ;;
  stop)
    [ -e "$list" ] || die "there is no cluster in $cluster_dir"
    for_each_node stop_node_of_line
    report_success "stopped the cluster (its data remains in $cluster_dir)" "./dev cluster start"
    ;;
  status)
    [ -e "$list" ] || die "there is no cluster in $cluster_dir; run ./dev cluster start"
    exec "$vow" cluster status --endpoints "$(addresses 4)"
    ;;
  *) usage_error "cluster takes start, stop or status, not '$subcommand'" ;;
esac
