# shellcheck shell=bash
# ./dev install [--prefix DIR]
# Builds the program `vow` and the participant SDK, without tests, and installs them.
#
#   --prefix DIR   into this folder, which is made if it is missing; else into /usr/local
#
# It uses `sudo` only where the folder cannot be written without it.

prefix=/usr/local
while [ $# -gt 0 ]; do
  case $1 in
    --prefix)
      [ -n "${2:-}" ] || usage_error "--prefix needs a folder"
      prefix=$2
      shift
      ;;
    *) usage_error "install takes --prefix DIR, not '$1'" ;;
  esac
  shift
done

need_packages_of install
build release installed || die "the build failed: the compiler's words are above"

if ! mkdir -p "$prefix" 2>/dev/null || ! [ -w "$prefix" ]; then as_root=(sudo -n); else as_root=(); fi
# An earlier installation as root has left a list that only root may write.
rm -f build/release/install_manifest*.txt
quietly "the installation into $prefix" build/release/install.log \
  "${as_root[@]}" cmake --install build/release --prefix "$(realpath -m "$prefix")" || exit 1
done_with "installed Vow in $prefix" "$prefix/bin/vow serve --dev"
