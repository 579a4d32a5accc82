# shellcheck shell=bash
# ./dev generate
# Regenerates the SDKs' error tables, the data of `vow explain` and docs/reference/errors.md from common/errors,
# and the SDKs' lists of Vow's tables from participant-sdk/cpp/databases/sql/schema.h.

[ $# -eq 0 ] || usage_error "./dev generate takes no arguments"
need_packages_of generate
python3 -B common/errors/generate.py
python3 -B tools/dev/table_names.py
report_success "the generated files are current" "git diff"
