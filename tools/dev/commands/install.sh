# shellcheck shell=bash
# ./dev install [--prefix DIR]
# Builds and installs the `vow` binary and the participant SDK, without tests.
#
#   --prefix DIR   installation directory, created if necessary; the default is /usr/local
#
# Uses `sudo` only if the directory is not writable, and prompts for its password before the build.

prefix=/usr/local
while [ $# -gt 0 ]; do
  case $1 in
    --prefix)
      [ -n "${2:-}" ] || usage_error "--prefix needs a directory"
      prefix=$2
      shift
      ;;
    *) usage_error "unknown option '$1' for install" ;;
  esac
  shift
done

need_packages_of install
installer=(cmake)
if ! mkdir -p "$prefix" 2>/dev/null || ! [ -w "$prefix" ]; then
  need_root "install into $prefix" "Choose a directory of your own: ./dev install --prefix ~/vow"
  installer=(as_root "$(command -v cmake)") # sudo has its own PATH
fi

build release installed || die "the build failed; see the errors above"

# An earlier installation as root may have left a manifest that only root can overwrite.
rm -f build/release/install_manifest*.txt
run_logged "the installation into $prefix" build/release/install.log \
  "${installer[@]}" --install build/release --prefix "$(realpath -m "$prefix")" || exit 1
report_success "installed Vow in $prefix" "$prefix/bin/vow serve --dev"
