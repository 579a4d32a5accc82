# shellcheck shell=bash
# Checks whether ./dev supports this system, and obtains root privileges. This file must run in macOS's bash 3.2.

os_release_file=/etc/os-release
container_remedy="Use Debian 12 or 13, for example with the dev container in .devcontainer; see docs/get-started/install.md."

os_release() { # KEY
  [ ! -r "$os_release_file" ] || sed -n "s/^$1=//p" "$os_release_file" | tr -d "\"'"
}

need_linux() {
  [ "$(uname -s)" = Linux ] || die "Vow builds only on Linux, and this system is $(uname -s). $container_remedy"
  ((BASH_VERSINFO[0] * 100 + BASH_VERSINFO[1] >= 404)) ||
    die "./dev needs bash 4.4 or later, and this is $BASH_VERSION. $container_remedy"
}

# Prints tested, untested (the package names should fit) or unsupported. Debian testing and unstable have no version.
distribution_support() {
  case $(os_release ID):$(os_release VERSION_ID) in
    debian:1[23]) echo tested ;;
    debian: | debian:1[4-9] | ubuntu:2[4-9].*) echo untested ;;
    *) echo unsupported ;;
  esac
}

need_supported_distribution() { # PACKAGE...
  local name
  name=$(os_release PRETTY_NAME)
  [ "$(distribution_support)" != unsupported ] || die "${name:-this distribution} is not supported. $container_remedy
To build here anyway, install the equivalents of these Debian 12 packages, in the same or later versions, and set VOW_SKIP_PACKAGES=1:
  $*"
}

is_root() { ((EUID == 0)); }
has_terminal() { [ -t 0 ] || [ -t 2 ]; }

# Ensures that as_root will work, or exits with the remedy. It may prompt for a password, so call it before a long build.
need_root() { # ACTION REMEDY
  ! is_root || return 0
  command -v sudo >/dev/null || die "cannot $1: you are not root, and sudo is not installed. $2"
  ! sudo -n true 2>/dev/null || return 0

  has_terminal || die "cannot $1: sudo needs a password, and there is no terminal to prompt on. $2"
  info "sudo needs your password to $1"
  sudo true || die "cannot $1: sudo denied access. $2"
}

# On a terminal, sudo prompts again if its cached credentials have expired, even if the output is redirected.
if has_terminal; then sudo_options=(); else sudo_options=(-n); fi
as_root() { # COMMAND...
  if is_root; then "$@"; else sudo "${sudo_options[@]}" "$@"; fi
}
