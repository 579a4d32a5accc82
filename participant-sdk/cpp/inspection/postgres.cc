#include "vow/postgres.h"

#include <memory>

#include <pqxx/pqxx>

#include "common/base/strings.h"
#include "participant-sdk/cpp/databases/postgres/server.h"
#include "participant-sdk/cpp/inspection/participant_database.h"

namespace vow {
namespace {

std::unique_ptr<pqxx::connection> connect_to_postgres(const DatabaseUrl& url) {
  std::string uri = url.connection_uri;
  if (!url.password_file.empty()) {
    uri = with_uri_parameter(uri, "password=" + percent_encode(read_password_file(url.password_file)));
  }

  try {
    return std::make_unique<pqxx::connection>(uri);
  } catch (const pqxx::broken_connection& failure) {
    // libpq quotes a malformed URI, with its password.
    std::string text = failure.what();
    const std::size_t at = text.find(uri);
    if (at == std::string::npos) throw;
    throw pqxx::broken_connection(text.replace(at, uri.size(), url.redacted));
  }
}

// A physical standby needs no such check, because it is read-only.
void require_no_subscription(sql::connection& conn) {
  const sql::query_result subscribed = conn.run(
      "select 1 from pg_catalog.pg_subscription_rel where srrelid = pg_catalog.to_regclass('vow_branch')");
  if (!subscribed.rows.empty()) throw writable_replica();
}

}  // namespace

ServerAccess postgres_database(const DatabaseUrl& url, const std::optional<ServingOptions>& serving) {
  const sql::connect_function open = postgres::adapt([url] { return connect_to_postgres(url); });
  const sql::connect_function connect = [open, serving] {
    std::unique_ptr<sql::connection> conn = open();
    if (serving && !serving->allows_replica) require_no_subscription(*conn);
    return conn;
  };

  postgres::options options;
  if (serving) options.retention = serving->retention;
  return {std::make_unique<postgres::Server>(connect, options), connect};
}

}  // namespace vow
