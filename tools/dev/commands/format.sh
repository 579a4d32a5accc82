# shellcheck shell=bash
# ./dev format [FILE...]
# Formats the named C++ files, or all of them, with clang-format.

need_packages_of format
files=("$@")
[ $# -gt 0 ] || mapfile -t files < <(tools/lint/sources)
clang-format-19 -i "${files[@]}"
report_success "formatted ${#files[@]} files" "git diff"
