# shellcheck shell=bash disable=SC2154  # k8s_test sets the variables
# Installs, inspects and damages the Vow cluster. The working directory is temporary.

node_selector=app.kubernetes.io/instance=vow,app.kubernetes.io/component=node

# Executes the shell blocks below a heading of a page, and ends the test if a command fails. The output is in runbook.txt.
runbook() { # PAGE HEADING
  local commands status
  commands=$(shell_blocks "$root/$1" "$2")
  [ -n "$commands" ] || die "$1 has no commands below the heading '$2'"
  log "run     $1: $2"
  # A subshell in a condition would ignore -e.
  set +e
  (set -e && eval "$commands") >runbook.txt 2>&1 </dev/null
  status=$?
  set -e
  cat runbook.txt >>commands.txt
  ((status == 0)) || die "$1: $2: $(tail -n 15 runbook.txt)"
}

# The runbooks create certificates with a local `vow`. This function runs the image's binary instead.
vow() { kubectl exec certificates -- vow "$@" && kubectl exec certificates -- tar -c certs | tar -x; }
helm() {
  if [[ "$1 $2" =~ ^(install|template)\ vow$ ]]; then command helm "$@" "${extra_values[@]}"; else command helm "$@"; fi
}
upgrade() { helm upgrade vow docker/helm/vow --reuse-values "$@" >>commands.txt 2>&1 || die "helm upgrade $*: $(tail -n 5 commands.txt)"; }
admin() { kubectl exec deploy/vow-admin -- "$@"; }
prints() { [[ $("${@:2}" 2>&1) == *"$1"* ]]; } # TEXT COMMAND...
fails() { ! "$@" >/dev/null 2>&1; }

# Starts a pod that meets the restricted standard. It mounts the Secret, which need not exist, at /etc/vow/tls.
start_pod() { # NAME IMAGE SECRET COMMAND...
  jq --null-input --arg name "$1" --arg image "$2" --arg secret "$3" '{
    apiVersion: "v1", kind: "Pod", metadata: {name: $name},
    spec: {
      restartPolicy: "Never", terminationGracePeriodSeconds: 1, enableServiceLinks: false,
      securityContext: {runAsNonRoot: true, runAsUser: 7400, fsGroup: 7400, seccompProfile: {type: "RuntimeDefault"}},
      volumes: [{name: "tls", secret: {secretName: $secret, optional: true}}],
      containers: [{
        name: $name, image: $image, imagePullPolicy: "IfNotPresent", command: $ARGS.positional, workingDir: "/tmp",
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: ["ALL"]}},
        volumeMounts: [{name: "tls", mountPath: "/etc/vow/tls"}],
        env: [{name: "VOW_CA_FILE", value: "/etc/vow/tls/ca.crt"}, {name: "VOW_CERT_FILE", value: "/etc/vow/tls/tls.crt"},
              {name: "VOW_KEY_FILE", value: "/etc/vow/tls/tls.key"}]}]}}' --args -- "${@:4}" | kubectl create --filename - >/dev/null
  kubectl wait "pod/$1" --for=condition=Ready --timeout=5m >/dev/null || die "the pod $1 did not start; can the cluster run $2?"
}

# Makes kubectl and Helm use a private copy of the user's configuration.
copy_kubeconfig() {
  kubectl get --raw /readyz >/dev/null || die "kubectl reaches no cluster"
  kubectl config view --minify --flatten >kubeconfig
  chmod 600 kubeconfig
  export KUBECONFIG=$work/kubeconfig
  unset HELM_NAMESPACE HELM_KUBECONTEXT
}

# Switches to a new namespace.
create_namespace() {
  local name=vow-test-$RANDOM
  kubectl create namespace $name >/dev/null
  namespace=$name
  kubectl config set-context --current --namespace $name >/dev/null
  kubectl label namespace $name pod-security.kubernetes.io/enforce=restricted >/dev/null
  within 60 prints default kubectl get serviceaccounts --output name || die "the namespace has no service account"
  log "namespace $name"
}

delete_namespace() {
  log "deleting the namespace $namespace"
  kubectl delete namespace "$namespace" --timeout=5m >/dev/null || true
  namespace=''
}

# Creates a namespace, the certificates and values.yaml.
prepare_installation() { # BACKUP_VALUES
  create_namespace
  start_pod certificates "$VOW_IMAGE" none sleep infinity
  runbook docs/operate/runbooks/install.md "Create the certificates"
  cat docker/helm/shop/vow-values.yaml - >values.yaml <<END
image: {repository: "${VOW_IMAGE%:*}", tag: "${VOW_IMAGE##*:}"}
resources: {requests: {cpu: 50m, memory: 512Mi}, limits: {memory: 512Mi}}
spread: {nodes: preferred}
backup: $1
shareProcessNamespace: true  # the first process of a container cannot be suspended from within
adminPod:
  extraEnv:
    - {name: VOW_DB, value: "payments-db=postgresql://shop@postgres/payments inventory-db=mysql://shop@mariadb/inventory"}
    - {name: PGPASSWORD, value: shop}
    - {name: VOW_DB_PASSWORD, value: shop}
END
  runbook docs/operate/runbooks/install.md "Write the values"
}

job_log() { kubectl logs --selector "app.kubernetes.io/instance=vow,app.kubernetes.io/component=$1" --tail=-1; } # COMPONENT
has_grant() { prints "$1 " admin vow grant list; } # PRINCIPAL

save_diagnostics() {
  local pod
  kubectl get pods,pvc,jobs,events --output wide >objects.txt 2>&1 || true
  for pod in $(kubectl get pods --output name); do
    kubectl logs "$pod" --all-containers >"${pod#pod/}.log" 2>&1 || true
    kubectl logs "$pod" --previous >"${pod#pod/}.previous.log" 2>/dev/null || rm "${pod#pod/}.previous.log"
  done
}

host_of() { echo "$1.vow-peers.$namespace.svc.cluster.local"; } # POD
as_admin=(--silent --max-time 10 --cacert /etc/vow/tls/ca.crt --cert /etc/vow/tls/tls.crt --key /etc/vow/tls/tls.key)
# Connects to the pod's IP address, which also works for a pod that has lost its DNS name.
node_get() { # POD PATH
  admin curl "${as_admin[@]}" --connect-to "::[$(kubectl get pod "$1" --output 'jsonpath={.status.podIP}')]:" "https://vow:7480$2"
}
readiness_of() { node_get "$1" '/readyz?verbose'; } # POD
is_unready() { prints 'not ready' readiness_of "$1"; } # POD

cluster() { admin vow cluster members --output json 2>/dev/null | jq --raw-output --exit-status "$@"; } # JQ_ARGUMENT...
cluster_is() { cluster "$@" >/dev/null; }
id_of() { cluster ".members[] | select(.name == \"$1\") | .node"; } # POD
# Succeeds if exactly this many members exist, and all of them vote and respond.
has_voters() { # COUNT
  cluster_is ".is_leader and (.members | length == $1 and all(.role != \"learner\" and .role != \"leaving\" and .active != false))"
}
is_replaced() { has_voters "$2" && cluster_is "all(.members[]; .node != \"$1\")"; } # OLD_ID VOTERS

# Prints the name, the id and the restart count of each node's pod, so that any restart changes the output.
pod_states() {
  kubectl get pods --selector $node_selector --output json |
    jq --raw-output '.items[] | "\(.metadata.name) \(.metadata.uid) \(.status.containerStatuses[0].restartCount // 0)"'
}
are_unchanged() { ! grep -vxFf <(pod_states) <<<"$1"; } # EARLIER_POD_STATES
node_logs() { kubectl logs --selector $node_selector --tail=-1; }
has_logged() { node_logs | grep -E "$1" >/dev/null; } # PATTERN

# Sends STOP or CONT to the nodes. To all others, a suspended node is indistinguishable from a partitioned one.
signal_nodes() { # SIGNAL POD...
  local pod
  for pod in "${@:2}"; do
    # shellcheck disable=SC2016  # expanded in the pod
    kubectl exec "$pod" -- bash -c 'kill -"$0" "$(grep -slx vow /proc/[0-9]*/comm | cut -d / -f 3)"' "$1"
  done
}

has_started() { [ "$(kubectl get pod "$1" --output 'jsonpath={.status.containerStatuses[0].started}' 2>/dev/null)" = true ]; } # POD
await_start() { # POD...
  local pod
  for pod in "$@"; do within 300 has_started "$pod" || die "$pod did not start"; done
}

are_voters_empty() {
  local pod
  for pod in vow-{0,1,2}; do prints 'has no cluster' readiness_of "$pod" || return; done
}

# Destroys nodes without a shutdown while branches are prepared, and waits for their empty successors.
destroy_volumes() { # POD...
  signal_nodes STOP "$@"
  within 30 has_prepared_branches || die "no branch is prepared"
  kubectl delete pvc "${@/#/data-}" --wait=false >/dev/null
  kubectl delete pod "$@" --grace-period=1 >/dev/null
  await_start "$@"
  log "destroyed the volumes of $*"
}

replace_volume() { # POD
  pod=$1 runbook docs/operate/runbooks/replace-a-volume.md "Delete the volume and the pod"
}
