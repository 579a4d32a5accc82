# shellcheck shell=bash
# Provides a MySQL server for tests as build/mysql/mysqld. Debian 12 has only MariaDB.
#
# The packages of Debian unstable are unpacked into build/mysql with all their libraries, and run through their own
# dynamic loader. Nothing is installed on the system.

need_mysql() {
  [ ! -x build/mysql/mysqld ] || return 0
  mkdir -p build
  local log=build/mysql.log
  info "downloading the MySQL server (60 MB)"
  if fetch_mysql build/mysql.new >"$log" 2>&1; then
    rm -rf build/mysql
    mv build/mysql.new build/mysql
  else
    info "the download failed, so the MySQL tests are skipped; apt's output is in $log"
  fi
}

# Gives apt an empty package database, so that it downloads every dependency from this machine's mirror. The final
# version check fails if any earlier step failed.
fetch_mysql() { ( # DIRECTORY
  dir=$PWD/$1 mirror=$(debian_mirror)
  [ -n "$mirror" ] || { echo "no Debian mirror is configured" && exit 1; }
  rm -rf "$dir"
  mkdir -p "$dir"/apt/{lists,cache}/partial "$dir"/apt/cache/archives/partial
  : >"$dir/apt/status"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror unstable main" >"$dir/apt/sources"
  apt_options=(-o Dir::State="$dir/apt" -o Dir::State::status="$dir/apt/status" -o Dir::Cache="$dir/apt/cache"
    -o Dir::Etc::sourcelist="$dir/apt/sources" -o Dir::Etc::sourceparts=/dev/null -o Dir::Etc::preferencesparts=/dev/null
    -o Debug::NoLocking=true -o APT::Sandbox::User="$(id -un)"
    -o Acquire::Check-Valid-Until=false) # a mirror may be a few weeks out of date
  apt-get "${apt_options[@]}" update
  apt-get "${apt_options[@]}" --yes --no-install-recommends --download-only install mysql-server-core
  for package in "$dir"/apt/cache/archives/*.deb; do dpkg-deb --extract "$package" "$dir"; done
  rm -rf "${dir:?}/apt" "${dir:?}"/usr/{bin,share/{perl,doc,man,locale}}
  cat >"$dir/mysqld" <<'END'
#!/bin/sh
here=$(dirname "$(readlink -f "$0")")
libraries=$(echo "$here"/usr/lib/*-linux-gnu)
exec "$here"/usr/lib*/ld-linux-*.so.* --library-path "$libraries" "$here/usr/sbin/mysqld" \
  "$@" --lc-messages-dir="$here/usr/share/mysql"
END
  chmod +x "$dir/mysqld"
  "$dir/mysqld" --no-defaults --version
); }

debian_mirror() {
  apt-get indextargets --format "\$(REPO_URI)" 'Identifier: Packages' 'Label: Debian' 2>/dev/null | sort -u | head -n 1
}
