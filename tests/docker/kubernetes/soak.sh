# shellcheck shell=bash disable=SC2154  # k8s_test sets the variables
# The scenario soak: kills pods at random under load, and checks that resource use levels off.
#
# A restart would hide a leak, so vow-0 and one instance each of payments and inventory are spared, and only their
# memory and open files count. A leader needs more of both, so vow-0 is the leader in every sample.

soak_targets=(leader leader follower orders payments inventory postgres mariadb)
# A node's caches and log need up to half of this time to fill up.
min_soak_time=1200
sdk_cache_branches=20000 # RecentBranches::capacity
declare -A spared

pods_of() { kubectl get pods --selector "app.kubernetes.io/component=$1" --output name | cut -d / -f 2; } # COMPONENT
await_rollout() { kubectl rollout status "$1" --timeout=5m >/dev/null || die "$1 does not become ready"; } # OBJECT

# Fills the SDK's cache of finished branches, which would otherwise grow during the whole run.
warm_up_services() {
  log "placing $sdk_cache_branches orders to warm up the services"
  kubectl exec load -- bash -c "$(<"$root/tests/docker/kubernetes/warm_up")" warm_up "$customers" $sdk_cache_branches ||
    die "the warm-up failed"
  # A leak could hide in the heap that the nodes have allocated for this burst.
  kubectl rollout restart statefulset/vow >/dev/null
  await_rollout statefulset/vow
}

prepare_soak() {
  local name
  # At the example's rate, the default limits would be reached only after hours or days.
  echo 'config: {raft: {snapshot_entries: 1000, trailing_entries: 500}, history: {max_bytes: 512KiB}}' >soak-values.yaml
  log "lowering the limits to $(<soak-values.yaml)"
  upgrade --values soak-values.yaml "${extra_values[@]}"
  await_rollout statefulset/vow
  # The first process of a container cannot be suspended from within.
  for name in postgres mariadb orders payments inventory; do
    kubectl patch "deploy/$name" --patch '{"spec": {"template": {"spec": {"shareProcessNamespace": true}}}}' >/dev/null
    await_rollout "deploy/$name"
  done
  warm_up_services
  for name in payments inventory; do
    spared[$name]=$(pods_of $name)
    kubectl scale "deploy/$name" --replicas=2 >/dev/null
    await_rollout "deploy/$name"
  done
}

leads() { cluster_is ".leader == (.members[] | select(.name == \"$1\") | .node)"; } # POD
try_transfer() { # POD
  leads "$1" || { admin vow cluster transfer-leadership "$1" --reason soak >>commands.txt 2>&1 && leads "$1"; }
}
make_leader() { within 120 try_transfer "$1" || die "$1 does not become the leader"; } # POD
await_orders() { within 120 has_placed $(($(placed) + 15)) || die "no orders are placed $1"; } # WHEN

# Kubernetes always sends SIGTERM first, even without a grace period. A suspended process cannot react to it.
crash_pod() { # POD
  kubectl exec "$1" -- bash -c 'kill -STOP -1' 2>>commands.txt || die "cannot suspend $1: $(tail -n 1 commands.txt)"
  kubectl delete pod "$1" --grace-period=1 >/dev/null
}

# Kills a pod, and waits until its successor is ready and orders succeed.
kill_random_pod() {
  local target=${soak_targets[RANDOM % ${#soak_targets[@]}]} pod=vow-$((1 + RANDOM % 2))
  local is_graceful=$((RANDOM % 4 == 0)) owner=statefulset/vow
  case $target in
    leader) make_leader "$pod" && await_orders "with $pod as the leader" ;;
    follower) ;;
    *) owner=deploy/$target pod=$(pods_of "$target" | grep -vxF "${spared[$target]:-}") ;;
  esac
  # A Deployment starts the successor immediately, and two database servers must not write to one volume.
  if ((is_graceful)) && [[ $target != @(postgres|mariadb) ]]; then
    log "delete  $target ($pod)"
    kubectl delete pod "$pod" >/dev/null
  else
    log "kill    $target ($pod)"
    crash_pod "$pod"
  fi
  echo "$target" >>killed.txt
  await_rollout "$owner"
  await_orders "after the loss of $pod"
}

# Prints the containers of the nodes and services that have exited. A killed pod is replaced, so it does not count.
crashed_containers() {
  kubectl get pods --selector 'app.kubernetes.io/component in (node, orders, payments, inventory)' --output json |
    jq --raw-output '.items[] | select(any(.status.containerStatuses[]?; .restartCount > 0)) | .metadata.name'
}

# Omits file-backed pages, because the kernel reclaims them at any time.
measure_process() { # NAME POD BINARY
  # shellcheck disable=SC2016  # expanded in the pod
  kubectl exec "$2" -- bash -ec 'process=$(dirname "$(grep -slx "$1" /proc/[0-9]*/comm)")
    read -r _ memory _ < <(grep RssAnon "$process/status")
    files=$(ls "$process/fd")
    printf "%s\n" "$0 memory_kib $memory" "$0 open_files $(wc -l <<<"$files")"' "$1" "$3" 2>>commands.txt
}
measure_disk() { # POD
  local usage
  usage=$(kubectl exec "$1" -- du --summarize --apparent-size -k /var/lib/vow/data 2>>commands.txt) &&
    echo "$1 disk_kib ${usage%%[[:space:]]*}"
}
# Writes sample.txt. It can fail if a node deletes a file meanwhile.
take_sample() {
  {
    measure_process vow-0 vow-0 vow && measure_disk vow-0 && measure_disk vow-1 && measure_disk vow-2 &&
      measure_process payments "${spared[payments]}" shop-payments &&
      measure_process inventory "${spared[inventory]}" shop-inventory
  } >sample.txt
}
describe_sample() { awk '{ printf "%s %s=%s", $1 == name ? "" : "; " $1, $2, $3; name = $1 }' sample.txt; }

scenario_soak() {
  local start elapsed=0 minute=0 orders_before orders crashed before
  prepare_soak
  before=$(pod_states | grep '^vow-0 ')
  make_leader vow-0
  log "killing pods for $soak_time s with --seed $seed"
  RANDOM=$seed start=$SECONDS orders_before=$(placed)
  while ((elapsed < soak_time)); do
    kill_random_pod
    make_leader vow-0
    sleep $((3 + RANDOM % 10))
    crashed=$(crashed_containers)
    [ -z "$crashed" ] || die "a process has crashed in $crashed"
    within 30 take_sample || die "cannot take a sample: $(tail -n 1 commands.txt)"
    elapsed=$((SECONDS - start)) orders=$(($(placed) - orders_before))
    sed "s/^/$elapsed /" sample.txt >>samples.txt
    ((elapsed / 60 == minute)) || log "minute $((minute = elapsed / 60)): $orders orders$(describe_sample)"
  done

  log "killed $(wc -l <killed.txt) pods:$(sort killed.txt | uniq -c | tr -s ' ' | paste -sd ,)"
  check "at least two orders per second succeed ($orders in $elapsed s)" test "$orders" -ge $((2 * elapsed))
  check "vow-0 has not restarted" are_unchanged "$before"
  if ((soak_time >= min_soak_time)); then
    check "memory, open files and disk use level off" "$root/tests/docker/kubernetes/growth" "$elapsed" <samples.txt
  else
    "$root/tests/docker/kubernetes/growth" "$elapsed" <samples.txt || true
    log "skipped the check of growth, which needs --soak-time $min_soak_time or more"
  fi
  # The other scenarios expect one instance of each service.
  kubectl scale deploy/{payments,inventory} --replicas=1 >/dev/null
  check_books
}
