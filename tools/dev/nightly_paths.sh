# shellcheck shell=bash
# The paths that each check of `./dev nightly` covers, as Git pathspecs. A check lists the code whose faults it is likely
# to find first, and not all the code that it runs: `.ci/run` covers the rest, and so does the whole nightly run.
#
# tests/lint/dev_test verifies that every path exists, and that every source of the product has a check that runs it.

cpp_sdk=participant-sdk/cpp
other_sdks="participant-sdk/go participant-sdk/python participant-sdk/typescript"
chaos=tests/clients/chaos
consensus="coordinator/raft coordinator/node coordinator/cluster storage"
commit_protocol="coordinator/state/txn coordinator/state/machine coordinator/service/txn coordinator/service/delivery
  coordinator/service/recovery coordinator/service/session coordinator/service/leader"
branches="$cpp_sdk/branch $cpp_sdk/databases $cpp_sdk/recovery $cpp_sdk/session $cpp_sdk/tcc $cpp_sdk/transaction"
threads="common/net common/rpc common/tls coordinator/node coordinator/cluster coordinator/history coordinator/server
  coordinator/api $cpp_sdk testkit"

declare -A covered_paths=(
  [release]="cmake CMakeLists.txt CMakePresets.json cli common coordinator thrift testkit"
  [heavy]="$branches $cpp_sdk/lock relay $cpp_sdk/package coordinator/*/lock/* coordinator/*/saga/* coordinator/api/seata
    cli/databases tests/faults tests/sdk/matrix tests/package"
  [console]="coordinator/api/console coordinator/service/status thrift/client.thrift tests/api/console"
  [clients]="participant-sdk agent coordinator/api/seata coordinator/*/registered/* cli/databases cli/recovery tests/guide
    tests/clients :!$chaos"
  [libraries]="$other_sdks docs/reference/supported-libraries.md tools/dev/suites/libraries.sh
    tests/clients/libraries.py tests/clients/record_imports.py"
  [chaos]="$consensus $commit_protocol $branches $other_sdks :(glob)$chaos/*.py $chaos/workloads/bank.py"
  [agents]="agent coordinator/service/delivery coordinator/service/recovery coordinator/service/session $cpp_sdk/recovery
    tests/clients/agent.py $chaos/agents.py $chaos/lock_time.py"
  [frameworks]="$other_sdks $cpp_sdk/propagation $cpp_sdk/include/vow/asio.h examples/frameworks $chaos/*frameworks.py"
  [languages]="coordinator/api/seata coordinator/*/registered/* participant-sdk/*registered* participant-sdk/java participant-sdk/typescript
    $chaos/workloads/languages.py"
  [messages]="agent participant-sdk/*messages* participant-sdk/*outbox* relay $chaos/*messages*"
  [snapshots]="coordinator/service/*hold* participant-sdk/*snapshot* participant-sdk/*reader* cli/databases/dump $chaos/*snapshots*"
  [disaster]="cli/recovery cli/databases/audit coordinator/service/restore coordinator/*/backup.* coordinator/*/forced_outcomes.*
    $chaos/*disaster*"
  [upgrade]="thrift storage coordinator/node coordinator/state/machine agent $branches $other_sdks tools/dev/previous_release.sh
    $chaos/workloads/upgrade.py"
  [amplify]="common/net common/json coordinator/api coordinator/service thrift/client.thrift $chaos/*amplify*"
  [patroni]="$cpp_sdk/databases/postgres $cpp_sdk/databases/sql participant-sdk/*postgres* $chaos/patroni.py"
  [attacks]="common/net common/tls coordinator/api coordinator/service/quota coordinator/server $chaos/amplify $chaos/*attacks.py
    coordinator/service/context coordinator/service/registered coordinator/service/snapshot_hold"
  [openapi]="coordinator/api/http coordinator/api/calls thrift docs/reference/openapi.json tests/api/openapi"
  [package]="$cpp_sdk/package $cpp_sdk/include/vow/grpc* $cpp_sdk/include/vow/thrift* examples/grpc examples/drogon tests/package"
  [tracing]="participant-sdk/*trac* coordinator/*trac* $cpp_sdk/include/vow/opentelemetry.h tests/tracing"
  [asan]="agent cli common coordinator storage $cpp_sdk testkit"
  [tsan]="$threads"
  [headers]="*.h"
  [plain]="*.h *.cc *CMakeLists.txt"
  [tidy]="*.h *.cc .clang-tidy"
  [newest]="cmake CMakeLists.txt $cpp_sdk/package tests/platforms tools/dev/suites/platforms.sh"
  [arm64]="cmake common/base storage/disk tests/platforms tools/dev/suites/platforms.sh"
  [bench]="bench"
)

# Prints the files of a check that differ from the revision, including uncommitted and untracked ones.
changed_files_of() { # CHECK REVISION
  local paths
  read -rd '' -a paths <<<"${covered_paths[$1]} :!*.md" || true
  git diff --name-only --no-renames "$2" -- "${paths[@]}"
  git ls-files --others --exclude-standard -- "${paths[@]}"
}

# Removes the checks that cover no change from the array `checks`, and prints the reason for each remaining one.
keep_affected_checks() { # REVISION
  local check files affected=()
  for check in "${checks[@]}"; do
    mapfile -t files < <(changed_files_of "$check" "$1")
    ((${#files[@]} > 0)) || continue

    affected+=("$check")
    ((${#files[@]} == 1)) || files[0]+=" and $((${#files[@]} - 1)) more"
    printf '%-11s %s\n' "$check" "${files[0]}"
  done
  checks=("${affected[@]}")
}
