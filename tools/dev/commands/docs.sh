# shellcheck shell=bash
# ./dev docs
# Builds the SDK's API reference into build/docs with Doxygen.
#
# Fails on any Doxygen warning, such as a broken reference or an undocumented public class, enum or function. Comments
# on data members, constants and type aliases are optional.

[ $# -eq 0 ] || usage_error "docs takes no arguments"
need_packages_of docs
mkdir -p build
rm -rf build/docs
run_logged doxygen build/doxygen.log doxygen Doxyfile || exit 1
! grep -vE '\((variable|typedef)\) of .* is not documented' build/doxygen.log >&2 || die "Doxygen reported the warnings above"
report_success "built the SDK reference" "open build/docs/index.html"
