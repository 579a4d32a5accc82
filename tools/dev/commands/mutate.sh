# shellcheck shell=bash
# ./dev mutate [--since COMMIT] [--seed S] [--minutes M] [FILE...]
# Plants small mistakes in sources, one at a time, and names those that no test notices.
#
#   FILE            sources to change; if none is named, those that changed since COMMIT
#   --since COMMIT  changes only lines that are new since this commit; if no FILE is named, HEAD~1 is taken
#   --seed S        the same mistakes again; they are drawn anew without it
#   --minutes M     when to end at the latest; 15 if not said
#
# Twenty mistakes are drawn for each file. Each is built, and the tests in the folder of the same name are run, without slow
# ones if there are others: tests/state/txn for coordinator/state/txn. A mistake that does not compile, or that compiles to the same program, counts for nothing.
# All of it happens in copies below build/mutate.

since='' seed=$RANDOM minutes=15 files=()
while [ $# -gt 0 ]; do
  case $1 in
    --since | --seed | --minutes)
      [ $# -ge 2 ] || usage_error "$1 needs a value"
      printf -v "${1#--}" '%s' "$2"
      shift
      ;;
    -*) usage_error "mutate takes --since COMMIT, --seed S, --minutes M and files, not '$1'" ;;
    *) files+=("$1") ;;
  esac
  shift
done
[[ $seed =~ ^[0-9]+$ && $minutes =~ ^[1-9][0-9]*$ ]] || usage_error "--seed and --minutes are numbers"

# shellcheck source=tools/dev/mutation.sh
source tools/dev/mutation.sh

if ((${#files[@]} == 0)); then
  since=${since:-HEAD~1}
  mapfile -t files < <(git diff --name-only --diff-filter=d "$since" -- 'coordinator/*.cc' 'storage/*.cc' 'participant-sdk/*.cc' 'participant-sdk/*.h')
  ((${#files[@]} > 0)) || die "no source of the product has changed since $since: name files, or another commit by --since"
fi
for file in "${files[@]}"; do
  [ -f "$file" ] || usage_error "there is no file '$file'"
  [ -d "$(tests_near "$file")" ] || die "$file has no tests near it: there is no folder $(tests_near "$file")"
done

need_packages_of mutate
install_mutator
say "seed $seed: ${#files[@]} files, at most $minutes minutes"
mutate_all || die "not everything could be tried: what failed is above"
done_with "tried" "write a test for what nobody noticed; './dev mutate --seed $seed ${files[*]}' tries the same again"
