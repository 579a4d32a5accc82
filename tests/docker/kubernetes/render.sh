# shellcheck shell=bash
# Checks of the charts that need no cluster.

render() { command helm template vow docker/helm/vow --namespace prod "$@"; }
renders() { # TEMPLATE TEXT HELM_FLAG...
  render --show-only "templates/$1.yaml" "${@:3}" 2>render.txt | grep -F -- "$2" >/dev/null || { cat render.txt && false; }
}
is_invalid() { prints schema render --set "$1"; } # ASSIGNMENT
lints() { command helm lint --strict "$@" >lint.txt 2>&1 || { cat lint.txt && false; }; }
pod_template() { render --show-only templates/statefulsets.yaml "$@" 2>/dev/null | sed -n '/^  template:/,$p'; }
rule_names() { sed -n 's/^ *- alert: //p'; }
# Parses the agent's configuration, and prints the settings that the Compose stack and the shop's chart share.
agent_settings() {
  python3 -c '
import json, sys, tomllib
config = tomllib.loads(sys.stdin.read())
payments = config["databases"]["payments-db"]
print(json.dumps([config["listen"], payments["url"], payments["serve"], config["services"], config["routes"]], sort_keys=True))'
}

job_names() { render "$@" 2>/dev/null | grep -E '^  name: vow-(setup|pre|restore)-'; } # HELM_FLAG...
in_hours() { date --utc --date "$1 hours" +%FT%TZ; }

test_rendering_of_jobs() {
  local restore=(--set 'restore.from=empty,restore.reason=test' --set-json restore.clusterId=3054198966)
  check "the chart passes during a restore" lints docker/helm/vow "${restore[@]}"
  check "the same values name the same Jobs" cmp <(job_names) <(job_names)
  check "another number of voters renames every Job" fails grep -xFf <(job_names) <(job_names --set voters=5)
  check "a grant renames the setup Job" fails cmp <(job_names) <(job_names --set 'grants.cert:a.roles={viewer}')
  check "initializeBefore may be 23 hours ahead" renders setup initialize_before= --set "initializeBefore=$(in_hours 23)"
  check "it may not be 25 hours ahead" prints 'at most a day ahead' render --set "initializeBefore=$(in_hours 25)"

  check "a restore stops the nodes" renders statefulsets 'replicas: 0' "${restore[@]}"
  check "it runs no setup Job" fails prints vow-setup job_names "${restore[@]}"
  check "the cluster's ID keeps its digits" renders restore "cluster_id='3054198966'" "${restore[@]}"
  check "the reason is quoted" renders restore "reason='Ann'\\''s'" "${restore[@]}" --set "restore.reason=Ann's"
  check "an empty restore needs the ID" is_invalid restore.from=empty,restore.reason=test

  check "the age of backups is monitored" renders configmap 'backup.max_age = "1h"'
  check "disabled backups are not" fails renders configmap max_age --set backup.enabled=false
}

test_rendering() {
  local assignment
  local managed=(--set tls.certManager.enabled=true) monitored=(--set metrics.serviceMonitor.enabled=true)
  check "the chart passes helm lint" lints docker/helm/vow
  check "the chart passes with all options" lints docker/helm/vow "${managed[@]}" "${monitored[@]}" \
    --set metrics.prometheusRule.enabled=true,standbys=2 --values docker/helm/shop/vow-values.yaml
  check "the shop passes helm lint" lints docker/helm/shop

  test_rendering_of_jobs

  check "cert-manager issues a wildcard for the nodes" \
    renders certificates "'*.vow-peers.prod.svc.cluster.local'" "${managed[@]}"
  check "only that certificate identifies a node" \
    renders configmap 'tls.node_names = "vow-peers.prod.svc.cluster.local"' "${managed[@]}"
  check "cert-manager issues the admin's certificate" renders certificates 'commonName: vow-admin.prod' "${managed[@]}"
  check "that certificate has the admin role" renders configmap 'auth.admins = "vow-admin.prod"' "${managed[@]}"
  check "a given issuer replaces the private authority" fails renders certificates 'kind: Issuer' "${managed[@]}" \
    --set tls.certManager.issuerRef.kind=ClusterIssuer,tls.certManager.issuerRef.name=internal
  check "the ServiceMonitor presents a certificate" renders monitoring 'keySecret: {name: vow-metrics-tls' "${monitored[@]}"
  check "cert-manager issues it" renders certificates 'secretName: vow-metrics-tls' "${managed[@]}" "${monitored[@]}"
  check "the PrometheusRule has all alerts" cmp <(rule_names <docker/prometheus/alerts.yml) \
    <(render --set metrics.prometheusRule.enabled=true 2>/dev/null | rule_names)

  check "zones are preferred by default" renders statefulsets 'whenUnsatisfiable: ScheduleAnyway'
  check "zones can be required" renders statefulsets 'whenUnsatisfiable: DoNotSchedule' --set spread.zones=required
  check "each voter needs its own machine" renders statefulsets 'requiredDuringSchedulingIgnoredDuringExecution'
  check "the budget counts only voters" renders disruption-budget 'minAvailable: 4' --set voters=5,standbys=2
  check "scaling does not change the pods" cmp <(pod_template) <(pod_template --set voters=5)
  check "a setting changes the pods" fails cmp <(pod_template) <(pod_template --set config.log.level=error)
  check "large integers keep their digits" \
    renders configmap 'locks.max_requests = 1000000' --set-json config.locks.max_requests=1000000

  check "a lone cluster has no home" fails renders configmap cluster.home
  check "the home keeps its digits" renders configmap 'cluster.home = 3054198966' --set-json home=3054198966
  check "the consoles are linked" renders configmap 'http.consoles = "17=https://a.example,42=http://b:7480"' \
    --set consoles.17=https://a.example,consoles.42=http://b:7480
  check "the metrics name the release" renders monitoring 'replacement: "prod/vow"' "${monitored[@]}"
  check "that name can be set" \
    renders monitoring 'replacement: "b"' "${monitored[@]}" --set metrics.serviceMonitor.cluster=b

  local seata=(--set 'seata.enabled=true,seata.allow={10.0.0.0/8,fd00::/8},seata.accessKeysSecret=keys')
  local restricted=(--set 'seata.from[0].podSelector.matchLabels.app=orders')
  check "the chart passes with Seata's listener" lints docker/helm/vow "${seata[@]}" "${restricted[@]}"
  check "that listener is off by default" fails prints seata render
  check "it admits only the given networks" renders configmap 'seata.allow = "10.0.0.0/8,fd00::/8"' "${seata[@]}"
  check "each node advertises its own metadata address" renders statefulsets VOW_SEATA_METADATA_ADVERTISE "${seata[@]}"
  check "the Service has its port" renders services 'port: 8091' "${seata[@]}"
  check "the access keys are mounted" renders statefulsets 'secretName: "keys"' "${seata[@]}"
  check "a NetworkPolicy restricts it" renders network-policy 'app: orders' "${seata[@]}" "${restricted[@]}"

  local agent=(--values docker/helm/shop/agent-values.yaml)
  check "the chart passes with the agent" lints docker/helm/vow "${agent[@]}" "${managed[@]}" "${monitored[@]}"
  check "the agent is off by default" fails prints vow-agent render "${managed[@]}" "${monitored[@]}"
  check "its settings are those of the Compose stack" cmp <(agent_settings <docker/agent.toml) \
    <(render --show-only templates/agent.yaml "${agent[@]}" 2>/dev/null | sed -n '/agent.toml: |/,/^---/s/^    //p' | agent_settings)
  check "it needs no routes" renders agent 'databases.db.serve = true' \
    --set agent.enabled=true,agent.config.databases.db.url=postgresql://db/db,agent.config.databases.db.serve=true
  check "its Secrets are mounted" renders agent 'mountPath: /etc/vow/secrets/shop,' "${agent[@]}"
  check "cert-manager issues its certificate" \
    renders certificates 'commonName: vow-agent.prod' "${agent[@]}" "${managed[@]}" --set agent.tlsSecret=
  check "its metrics have their own job" renders agent 'replacement: vow-agent' "${agent[@]}" "${monitored[@]}"

  for assignment in voters=2 voter=3 resources.limits.memory=256Mi spread.zones=always config.cluster.initial=a:7401 \
    config.peer.advertise=a:7401 backup.keep=0 seata.enabled=true config.seata.listen=a:8091 home=-1 \
    config.cluster.home=7 consoles.b=https://b consoles.7=javascript:x config.http.consoles=x config.http.listen=a:1 \
    agent.enabled=true agent.config.listen=a:1 initializeBefore=tomorrow restore.from=latest 'grants.a.roles={viewer}' \
    'grants.cert:a.roles={root}' config.backup.max_age=1h; do
    check "the schema rejects $assignment" is_invalid "$assignment"
  done
}
