# shellcheck shell=bash
# ./dev docs [--serve]
# Builds the documentation site into build/docs, with MkDocs and Doxygen.
#
# Fails on a broken link or anchor, on a page that the navigation in mkdocs.yml lacks, and on any Doxygen warning, such as
# an undocumented public class, enum or function. tools/docs/README.md describes the conventions for pages.
#
#   --serve   serves the site on http://127.0.0.1:8000 instead, and rebuilds it when a page changes

# shellcheck source=tools/dev/languages.sh
source tools/dev/languages.sh

# Writes the C++ reference to build/doxygen, from where the hook adds it to the site.
build_cpp_reference() {
  rm -rf build/doxygen
  run_logged doxygen build/doxygen.log doxygen Doxyfile || exit 1

  # Comments on data members, constants and type aliases are optional.
  ! grep -vE '\((variable|typedef)\) of .* is not documented' build/doxygen.log >&2 || die "Doxygen reported the warnings above"
}

[[ $* == '' || $* == --serve ]] || usage_error "docs takes only --serve"

need_packages_of docs
python_venv=$PWD/build/docs-venv
need_python_packages tools/docs/requirements.txt --requirement tools/docs/requirements.txt
export PYTHONDONTWRITEBYTECODE=1 NO_MKDOCS_2_WARNING=1

build_cpp_reference
[ $# -eq 0 ] || exec "$python_venv/bin/mkdocs" serve --dev-addr 127.0.0.1:8000

run_logged "the hook's test" build/docs.log "$python_venv/bin/python" tools/docs/hook_test.py || exit 1
run_logged mkdocs build/docs.log "$python_venv/bin/mkdocs" build --strict || exit 1
report_success "built the site in build/docs" "./dev docs --serve"
