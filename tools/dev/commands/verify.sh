# shellcheck shell=bash
# ./dev verify [STAGE|STAGE/STEP]... [--list] [--minutes N] [--again]
# Verifies the commit with all slow checks. Skips the steps that have already passed with the same files.
#
#   STAGE, STEP   run only these; the stage `reports` runs only if it is named, and is no part of the verdict
#   --list        show the state of each step, and run nothing
#   --minutes N   start only the steps that are expected to end within this time, and stop when it is over
#   --again       also run the steps that have passed, with new seeds
#
# Each result is written to tests/verification.txt immediately, so the command may be killed at any time. Commit that file to
# continue on another machine. A step that has failed or was interrupted runs first, with the same seed, until it passes. A step does
# not run while a file that it covers has uncommitted changes. The output of each step is in build/verify.
#
# The exit status is 0 if the commit is verified, or if all named steps have passed. tools/dev/verify/README.md has the stages.

need_packages_of verify
verify=(env PYTHONPATH="$PWD/tools/dev" python3 -B -m verify "$@")

# Install first, because sudo cannot prompt within a step.
package_lists=$("${verify[@]}" --print-packages)
# shellcheck disable=SC2086 # a list of names
need_packages_of $package_lists

exec "${verify[@]}"
