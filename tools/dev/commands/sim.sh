# shellcheck shell=bash
# ./dev sim [--exhaustive] [--seeds N] [--seed S] [--inject BUG] [--list-bugs] [...]
# Runs the deterministic simulator, or the exhaustive explorer of the commit protocol.
#
#   --seeds N      run N random seeds
#   --seed S       replay one seed and print its trace
#   --inject BUG   inject a bug and show that it is detected
#   --list-bugs    list the bugs that can be injected
#   --exhaustive   explore all schedules of a small model instead of simulating
#
# All arguments except --exhaustive are passed on; `./dev sim -- --help` lists them all. The last line of output is a JSON
# object.

program=sim/vow_sim
arguments=()
for argument in "$@"; do
  if [ "$argument" = --exhaustive ]; then program=explore/vow_explore; else arguments+=("$argument"); fi
done
[ "${arguments[0]:-}" != -- ] || arguments=("${arguments[@]:1}")

need_packages_of sim
build release "${program#*/}" || die "cannot build the simulator; see the errors above"
exec "build/release/tests/$program" "${arguments[@]}"
