# shellcheck shell=bash
# ./dev lint [format|generated|layering|shell|headers|tidy]...
# Runs the named static checks, or all of them.
#
#   format    clang-format would change nothing (./dev format fixes this)
#   generated the error catalog matches the sources, and the generated files are current (./dev generate)
#   layering  includes follow the layers, directories have no cycles, and pure code does no I/O
#   shell     shellcheck accepts all shell scripts
#   headers   every header compiles standalone (slow)
#   tidy      clang-tidy reports nothing (slow)

# shellcheck source=tools/dev/steps.sh
source tools/dev/steps.sh

lint_format() { tools/lint/sources | xargs clang-format-19 --dry-run -Werror --ferror-limit=5; }
lint_generated() { python3 -B common/errors/generate.py --check && python3 -B tools/dev/table_names.py --check; }
lint_layering() { tools/lint/layering; }
lint_headers() { tools/lint/headers g++; }
lint_tidy() { configure tidy && tools/lint/tidy build/tidy; }
lint_shell() { tools/lint/shell; }

select_checks "format generated layering shell headers tidy" "$@"
for check in "${checks[@]}"; do need_packages_of "lint_$check"; done
run_checks lint
