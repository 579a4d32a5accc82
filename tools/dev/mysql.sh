# shellcheck shell=bash
# Provides a MySQL server for tests as build/mysql/mysqld, and its clients mysql and mysqldump beside it.
# Debian stable has only MariaDB.
#
# The packages of Debian unstable are unpacked into build/mysql with all their libraries, and run through their own
# dynamic loader. Nothing is installed on the system. If the download fails, the tests that need the server are skipped,
# unless VOW_REQUIRE_MYSQL is set.

# shellcheck source=tools/dev/unpack.sh
source tools/dev/unpack.sh

need_mysql() {
  [ ! -x build/mysql/mysqldump ] || return 0
  mkdir -p build
  local log=build/mysql.log
  info "downloading the MySQL server (60 MB)"
  if fetch_mysql build/mysql.new >"$log" 2>&1; then
    rm -rf build/mysql
    mv build/mysql.new build/mysql
  elif [ -n "${VOW_REQUIRE_MYSQL:-}" ]; then
    die "cannot download the MySQL server; apt's output is in $log"
  else
    info "the download failed, so the MySQL tests are skipped; apt's output is in $log"
  fi
}

fetch_mysql() { # DIRECTORY
  local dir=$PWD/$1 client
  unpack_packages "$dir" unstable "$(dpkg --print-architecture)" mysql-server-core mysql-client-core || return
  for client in mysql mysqldump; do
    mv "$dir/usr/bin/$client" "$dir/usr/sbin/" || return
    cat >"$dir/$client" <<'END'
#!/bin/sh
here=$(dirname "$(readlink -f "$0")")
libraries=$(echo "$here"/usr/lib/*-linux-gnu)
exec "$here"/usr/lib*/ld-linux-*.so.* --library-path "$libraries" "$here/usr/sbin/$(basename "$0")" "$@"
END
    chmod +x "$dir/$client"
  done
  rm -rf "${dir:?}"/usr/{bin,share/{perl,doc,man,locale}}
  cat >"$dir/mysqld" <<'END'
#!/bin/sh
here=$(dirname "$(readlink -f "$0")")
libraries=$(echo "$here"/usr/lib/*-linux-gnu)
exec "$here"/usr/lib*/ld-linux-*.so.* --library-path "$libraries" "$here/usr/sbin/mysqld" \
  "$@" --lc-messages-dir="$here/usr/share/mysql"
END
  chmod +x "$dir/mysqld"
  "$dir/mysqld" --no-defaults --version
}
