# shellcheck shell=bash
# Mutation testing with universalmutator from PyPI. The parameters are variables of the mutate command: files, since,
# seed and minutes.
# shellcheck disable=SC2154

# shellcheck source=tools/dev/ctest.sh
source "$(dirname "${BASH_SOURCE[0]}")/ctest.sh"

mutation_dir=$PWD/build/mutate
max_mutants_per_file=20

# Prints the test directory for a source file: its mirror under tests/, or the nearest parent that defines tests.
# Fails if there is none.
test_dir_of() { # FILE
  local dir
  case $1 in
    participant-sdk/cpp/*) dir=tests/sdk/${1#*/cpp/} ;;
    common/http/* | common/process/*) dir=tests/server ;;
    database-tools/*) dir=tests/cli ;;
    common/net/*) dir=tests/common/rpc ;;
    *) dir=tests/${1#coordinator/} ;;
  esac
  while [ "$dir" != tests ] && [ ! -f "$dir/CMakeLists.txt" ]; do dir=${dir%/*}; done
  [ "$dir" != tests ] && echo "$dir"
}

install_mutator() {
  [ -x "$mutation_dir/python/bin/mutate" ] && return
  mkdir -p "$mutation_dir"
  run_logged "creating a Python virtual environment" "$mutation_dir/install.log" \
    python3 -m venv "$mutation_dir/python" || exit 1
  run_logged "installing universalmutator" "$mutation_dir/install.log" \
    "$mutation_dir/python/bin/pip" install universalmutator || exit 1
}

# Distributes the files among workers, each with its own copy of the tree, which test mutants until the deadline.
mutate_all() {
  local workers worker pid running=() failed=0
  workers=$(build_jobs)
  ((workers <= ${#files[@]})) || workers=${#files[@]}
  deadline=$((SECONDS + minutes * 60))
  for ((worker = 0; worker < workers; ++worker)); do
    mutate_in_copy "$worker" "$workers" &
    running+=($!)
  done
  for pid in "${running[@]}"; do wait "$pid" || failed=1; done
  return "$failed"
}

mutate_in_copy() { # WORKER WORKERS
  local copy=$mutation_dir/$1 i
  make_copy "$copy" || return 1
  for ((i = $1; i < ${#files[@]}; i += $2)); do
    # Divide the remaining time among the remaining files.
    mutate_file "$copy" "${files[i]}" $(((deadline - SECONDS) / ((${#files[@]} - i + $2 - 1) / $2))) || return 1
  done
}

# Copies all files that Git does not ignore, and keeps the copy's build directory between runs. Timestamps are reset so
# that the last mutant of the previous run does not stay compiled in.
make_copy() { # COPY
  mkdir -p "$1"
  find "$1" -mindepth 1 -maxdepth 1 ! -name build -exec rm -rf {} +
  git ls-files -z --cached --others --exclude-standard | tar --null --files-from - --ignore-failed-read -c 2>/dev/null | tar -x --touch -C "$1"
  # Without a unity build, each mutant recompiles only its own source.
  run_logged "configuring a copy" "$1/configure.log" cmake -S "$1" --preset dev -DCMAKE_UNITY_BUILD=OFF
}

mutate_file() { # COPY FILE SECONDS
  local copy=$1 file=$2 until=$((SECONDS + $3)) tests mutants lines=() from tested=0 survivors=() mutant original_checksum limit
  local excluded_labels='^(slow|full)$'
  tests=$(test_dir_of "$file")
  mutants=$copy/mutants
  rm -rf "$mutants" && mkdir "$mutants"
  if [ -n "$since" ]; then
    new_lines "$file" >"$copy/lines"
    lines=(--lines "$copy/lines")
  fi
  (cd "$copy" && "$mutation_dir/python/bin/mutate" "$file" --noCheck --mutantDir mutants "${lines[@]}") >"$copy/mutate.log" 2>&1 ||
    { tail "$copy/mutate.log" >&2 && return 1; }

  build_tests_of "$copy" "$tests" || { error "$tests does not build: see $copy/build.log" && return 1; }
  # Include slow tests if there are no others, as for the adapters that need database servers.
  ! ctest --test-dir "$copy/build/dev/$tests" --label-exclude "$excluded_labels" --show-only | grep -q 'Total Tests: 0' || excluded_labels='^full$'
  from=$SECONDS
  if ! tests_pass "$copy" "$tests" 600; then
    error "$tests fails without a mutation: see $copy/test.log"
    return 1
  fi
  limit=$((2 * (SECONDS - from) + 10))
  original_checksum=$(checksum_of_tests "$copy")
  # Start a mutant only if there is time to compile and test it.
  while read -r mutant && ((tested < max_mutants_per_file && SECONDS < until && SECONDS + 20 + limit < deadline)); do
    cp "$mutant" "$copy/$file"
    build_tests_of "$copy" "$tests" || continue
    [ "$(checksum_of_tests "$copy")" != "$original_checksum" ] || continue
    tested=$((tested + 1))
    ! tests_pass "$copy" "$tests" "$limit" || survivors+=("$(changed_line "$PWD/$file" "$mutant")")
  done < <(find "$mutants" -type f | sort -V | shuffled "$seed")
  cp "$PWD/$file" "$copy/$file"
  printf '%s: %d mutants, %d survived %s\n' "$file" "$tested" "${#survivors[@]}" "$tests"
  ((${#survivors[@]} == 0)) || printf '  %s\n' "${survivors[@]}"
}

shuffled() { # SEED, lines on standard input
  awk -v seed="$1" 'BEGIN { srand(seed) } { printf "%09d %s\n", rand() * 1e9, $0 }' | sort | cut -d ' ' -f 2-
}

changed_line() { # FILE MUTANT
  diff --unchanged-line-format='' --old-line-format='line %dn was: %L' --new-line-format='  line %dn is: %L' "$1" "$2" | sed -E 's/: +/: /'
}

new_lines() { # FILE
  git diff --unified=0 "$since" -- "$1" |
    sed -nE 's/^@@ .* \+([0-9]+)(,([0-9]+))? @@.*/\1 \3/p' |
    while read -r first count; do seq "$first" $((first + ${count:-1} - 1)); done
}

targets_in() { targets_of_tests "$1/build/dev" --test-dir "$1/build/dev/$2"; } # COPY TESTS
build_tests_of() { targets_in "$1" "$2" | xargs ninja -C "$1/build/dev" &>"$1/build.log"; } # COPY TESTS
checksum_of_tests() { find "$1/build/dev/tests" -name '*_test' -type f -exec cksum {} + | sort | cksum; } # COPY
# A mutant may hang, so the tests have a timeout.
tests_pass() { # COPY TESTS SECONDS
  build_tests_of "$1" "$2" &&
    GTEST_FAIL_FAST=1 ctest --parallel 3 --timeout "$3" --test-dir "$1/build/dev/$2" --label-exclude "$excluded_labels" --stop-on-failure --no-tests=error &>"$1/test.log" </dev/null
}
