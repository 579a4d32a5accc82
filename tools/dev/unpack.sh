# shellcheck shell=bash
# Unpacks Debian packages of any suite or architecture into a directory. Nothing is installed, and root is not needed.

# Replaces the directory. Gives apt an empty package database, so that it downloads every dependency from this machine's
# mirror.
unpack_packages() { # ABSOLUTE_DIRECTORY SUITE ARCHITECTURE PACKAGE...
  local dir=$1 suite=$2 architecture=$3 mirror package
  mirror=$(debian_mirror)
  [ -n "$mirror" ] || { echo "apt knows no Debian mirror; on Debian, run apt-get update as root" && return 1; }

  rm -rf "$dir"
  mkdir -p "$dir"/apt/{lists,cache,cache/archives}/partial
  : >"$dir/apt/status"
  echo "deb [arch=$architecture signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main" >"$dir/apt/sources"
  local options=(-o Dir::State="$dir/apt" -o Dir::State::status="$dir/apt/status" -o Dir::Cache="$dir/apt/cache"
    -o Dir::Etc::sourcelist="$dir/apt/sources" -o Dir::Etc::sourceparts=/dev/null -o Dir::Etc::preferencesparts=/dev/null
    -o APT::Architecture="$architecture" -o Debug::NoLocking=true -o APT::Sandbox::User="$(id -un)"
    -o Acquire::Check-Valid-Until=false) # a mirror may be a few weeks out of date

  apt-get "${options[@]}" update || return
  apt-get "${options[@]}" --yes --no-install-recommends --download-only install "${@:4}" || return
  for package in "$dir"/apt/cache/archives/*.deb; do dpkg-deb --extract "$package" "$dir" || return; done
  rm -rf "${dir:?}/apt"
}

debian_mirror() {
  apt-get indextargets --format "\$(REPO_URI)" 'Identifier: Packages' 'Label: Debian' 2>/dev/null | sort -u | head -n 1
}
