#include "vow/mysql.h"

#include <memory>

#include "participant-sdk/cpp/databases/mysql/check.h"
#include "participant-sdk/cpp/databases/mysql/server.h"
#include "participant-sdk/cpp/inspection/participant_database.h"

namespace vow {
namespace {

void require_mysql_tls(MYSQL* conn, const DatabaseUrl& url) {
  const my_bool enabled = 1;
  ::mysql_options(conn, MYSQL_OPT_SSL_ENFORCE, &enabled);
  ::mysql_options(conn, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &enabled);
  if (!url.ca_file.empty()) ::mysql_options(conn, MYSQL_OPT_SSL_CA, url.ca_file.c_str());
  if (!url.cert_file.empty()) ::mysql_options(conn, MYSQL_OPT_SSL_CERT, url.cert_file.c_str());
  if (!url.key_file.empty()) ::mysql_options(conn, MYSQL_OPT_SSL_KEY, url.key_file.c_str());
}

MYSQL* connect_to_mysql(const DatabaseUrl& url) {
  mysql::parameters params;
  params.host = url.host;
  params.port = url.port;
  params.socket = url.socket;
  params.user = url.user;
  params.password = url.password_file.empty() ? url.password : read_password_file(url.password_file);
  params.database = url.database;
  if (url.tls) params.configure = [&url](MYSQL* conn) { require_mysql_tls(conn, url); };
  return mysql::connect_to(params)();
}

void require_mysql_primary(sql::connection& conn) {
  const std::optional<bool> is_replica =
      mysql::is_replica([&](const std::string& query) { return conn.run(query); });
  if (!is_replica) {
    throw misuse({.code = "VOW-5133",
                  .message = "this user cannot see whether the server is a replica",
                  .remedy =
                      "GRANT SELECT ON performance_schema.replication_applier_status TO the user, or on "
                      "MariaDB, GRANT REPLICA MONITOR ON *.*",
                  .xid = {}});
  }
  if (*is_replica) throw writable_replica();
}

}  // namespace

ServerAccess mysql_database(const DatabaseUrl& url, const std::optional<ServingOptions>& serving) {
  const sql::connect_function open = mysql::adapt([url] { return connect_to_mysql(url); });
  const sql::connect_function connect = [open, serving] {
    std::unique_ptr<sql::connection> conn = open();
    if (serving && !serving->allows_replica) require_mysql_primary(*conn);
    return conn;
  };

  mysql::options options;
  if (serving) options.retention = serving->retention;
  return {std::make_unique<mysql::Server>(connect, options), connect};
}

}  // namespace vow
