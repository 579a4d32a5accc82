# shellcheck shell=bash
# ./dev mutate [--since COMMIT] [--seed S] [--minutes M] [FILE...]
# Runs mutation tests: injects small bugs, one at a time, and reports those that no test detects.
#
#   FILE            a source file to mutate; by default, the files changed since COMMIT
#   --since COMMIT  mutate only lines changed since this commit; defaults to HEAD~1 if no FILE is given
#   --seed S        seed for choosing mutants; random by default
#   --minutes M     time limit; the default is 15
#
# Up to twenty mutants per file are built and run against the corresponding test directory, such as tests/state/txn for
# coordinator/state/txn. Slow tests run only if the directory has no others. Mutants that do not compile, or that compile
# to the same binary, are skipped. The work is done in copies of the tree under build/mutate.

since='' seed=$RANDOM minutes=15 files=()
while [ $# -gt 0 ]; do
  case $1 in
    --since | --seed | --minutes)
      [ $# -ge 2 ] || usage_error "$1 needs a value"
      printf -v "${1#--}" '%s' "$2"
      shift
      ;;
    -*) usage_error "unknown option '$1' for mutate" ;;
    *) files+=("$1") ;;
  esac
  shift
done
[[ $seed =~ ^[0-9]+$ && $minutes =~ ^[1-9][0-9]*$ ]] || usage_error "--seed and --minutes must be integers"

# shellcheck source=tools/dev/mutation.sh
source tools/dev/mutation.sh

if ((${#files[@]} == 0)); then
  since=${since:-HEAD~1}
  mapfile -t files < <(git diff --name-only --diff-filter=d "$since" -- {agent,cli,common,coordinator,storage,testkit}'/*.cc' 'participant-sdk/*.cc' 'participant-sdk/*.h')
  ((${#files[@]} > 0)) || die "no product source has changed since $since; name files, or pass another commit to --since"
fi
for file in "${files[@]}"; do
  [ -f "$file" ] || usage_error "no such file: $file"
  test_dir_of "$file" >/dev/null || die "no directory under tests/ corresponds to $file"
done

need_packages_of mutate
install_mutator
info "seed $seed: ${#files[@]} files, at most $minutes minutes"
mutate_all || die "mutation testing did not complete; see the errors above"
report_success "tested the mutants" "write tests for the survivors; './dev mutate --seed $seed ${files[*]}' repeats this run"
