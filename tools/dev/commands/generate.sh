# shellcheck shell=bash
# ./dev generate
# Regenerates the SDKs' error tables, the data of `vow explain` and docs/reference/errors.md from common/errors.

[ $# -eq 0 ] || usage_error "./dev generate takes no arguments"
need_packages_of generate
python3 -B common/errors/generate.py
report_success "the generated files are current" "git diff"
