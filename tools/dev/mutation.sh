# shellcheck shell=bash
# Planting small mistakes and seeing whether tests notice them. universalmutator, from PyPI, makes them. What is asked
# for stands in the variables of the verb: files, since, seed, minutes.
# shellcheck disable=SC2154

mutation_folder=$PWD/build/mutate
per_file=20

# The folder of tests that has the name of a source's folder.
tests_near() { # FILE
  case $1 in
    participant-sdk/*) echo "tests/sdk/$(basename "$(dirname "$1")")" ;;
    *) echo "tests/$(basename "$(dirname "$1")")" ;;
  esac
}

install_mutator() {
  [ -x "$mutation_folder/python/bin/mutate" ] && return
  mkdir -p "$mutation_folder"
  quietly "making a place for Python's packages" "$mutation_folder/install.log" \
    python3 -m venv "$mutation_folder/python" || exit 1
  quietly "installing universalmutator" "$mutation_folder/install.log" \
    "$mutation_folder/python/bin/pip" install universalmutator || exit 1
}

# One copy for each processor; files are dealt out among them, and their mistakes tried in turn until time is over.
mutate_all() {
  local workers each running=() failed=0
  workers=$(build_jobs)
  ((workers <= ${#files[@]})) || workers=${#files[@]}
  deadline=$((SECONDS + minutes * 60))
  for ((each = 0; each < workers; ++each)); do
    mutate_in_copy "$each" "$workers" &
    running+=($!)
  done
  for each in "${running[@]}"; do wait "$each" || failed=1; done
  return "$failed"
}

mutate_in_copy() { # NUMBER COPIES
  local copy=$mutation_folder/$1 i
  make_copy "$copy" || return 1
  for ((i = $1; i < ${#files[@]}; i += $2)); do
    # What is left of the time is shared among the files that are left.
    mutate_file "$copy" "${files[i]}" $(((deadline - SECONDS) / ((${#files[@]} - i + $2 - 1) / $2))) || return 1
  done
}

# What is tracked, and what is new and not ignored; builds stay from one time to the next.
# All files get a new time, or the last mistake of the time before would stay compiled.
make_copy() { # COPY
  mkdir -p "$1"
  find "$1" -mindepth 1 -maxdepth 1 ! -name build -exec rm -rf {} +
  git ls-files -z --cached --others --exclude-standard | tar --null --files-from - --ignore-failed-read -c 2>/dev/null | tar -x --touch -C "$1"
  quietly "configuring a copy" "$1/configure.log" cmake -S "$1" --preset release
}

mutate_file() { # COPY FILE SECONDS
  local copy=$1 file=$2 until=$((SECONDS + $3)) tests mutants lines=() from tried=0 missed=() mutant as_it_is limit
  local left_out='^(slow|full)$'
  tests=$(tests_near "$file")
  mutants=$copy/mutants
  rm -rf "$mutants" && mkdir "$mutants"
  if [ -n "$since" ]; then
    new_lines "$file" >"$copy/lines"
    lines=(--lines "$copy/lines")
  fi
  (cd "$copy" && "$mutation_folder/python/bin/mutate" "$file" --noCheck --mutantDir mutants "${lines[@]}") >"$copy/mutate.log" 2>&1 ||
    { tail "$copy/mutate.log" >&2 && return 1; }

  build_tests_of "$copy" "$tests" || { complain "$tests does not build: see $copy/build.log" && return 1; }
  # Tests of the adapters are all slow: they need servers.
  ! ctest --test-dir "$copy/build/release/$tests" --label-exclude "$left_out" --show-only | grep -q 'Total Tests: 0' || left_out='^full$'
  from=$SECONDS
  if ! try_tests "$copy" "$tests" 600; then
    complain "$tests fails as it is: see $copy/try.log"
    return 1
  fi
  limit=$((2 * (SECONDS - from) + 10))
  as_it_is=$(programs_of "$copy" "$tests")
  # The last one must still have time to be compiled and tested.
  while read -r mutant && ((tried < per_file && SECONDS < until && SECONDS + 20 + limit < deadline)); do
    cp "$mutant" "$copy/$file"
    build_tests_of "$copy" "$tests" || continue
    [ "$(programs_of "$copy" "$tests")" != "$as_it_is" ] || continue
    tried=$((tried + 1))
    ! try_tests "$copy" "$tests" "$limit" || missed+=("$(changed_line "$PWD/$file" "$mutant")")
  done < <(find "$mutants" -type f | sort -V | shuffled "$seed")
  cp "$PWD/$file" "$copy/$file"
  printf '%s: %d mistakes, %d not noticed by %s\n' "$file" "$tried" "${#missed[@]}" "$tests"
  ((${#missed[@]} == 0)) || printf '  %s\n' "${missed[@]}"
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

build_tests_of() { ninja -C "$1/build/release" "$2/all" &>"$1/build.log" </dev/null; } # COPY TESTS
programs_of() { find "$1/build/release/$2" -name '*_test' -type f -exec sha256sum {} + | sort | sha256sum; } # COPY TESTS
# A mistake may make a test run for ever: ctest ends it then.
try_tests() { # COPY TESTS SECONDS
  build_tests_of "$1" "$2" &&
    GTEST_FAIL_FAST=1 ctest --parallel 3 --timeout "$3" --test-dir "$1/build/release/$2" --label-exclude "$left_out" --stop-on-failure --no-tests=error &>"$1/try.log" </dev/null
}
