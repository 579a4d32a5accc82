#include "vow/mysql.h"

#include <memory>

#include "common/errors/codes.h"
#include "database-tools/participant_database.h"
#include "participant-sdk/cpp/databases/mysql/check.h"
#include "participant-sdk/cpp/databases/mysql/server.h"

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

bool is_mysql_replica(const sql::RunFunction& run) {
  const std::optional<bool> is_replica = mysql::is_replica(run);
  if (!is_replica) {
    throw misuse({.code = codes::database_read_only,
                  .message = "this user cannot see whether the server is a replica",
                  .remedy =
                      "GRANT SELECT ON performance_schema.replication_applier_status TO the user, or on "
                      "MariaDB, GRANT REPLICA MONITOR ON *.*",
                  .xid = {}});
  }
  return *is_replica;
}

}  // namespace

ServerAccess mysql_database(const DatabaseUrl& url, const ServingOptions& serving) {
  sql::connect_function connect = mysql::adapt([url] { return connect_to_mysql(url); });
  if (!serving.allows_replica) connect = rejecting_replicas(connect, is_mysql_replica);

  mysql::options options;
  options.retention = serving.retention;
  options.trusted_binlog_readers = url.trusted_binlog_readers;
  return {std::make_unique<mysql::Server>(connect, options), connect, is_mysql_replica};
}

}  // namespace vow
