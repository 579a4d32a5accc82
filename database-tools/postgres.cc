#include "vow/postgres.h"

#include <memory>

#include <pqxx/pqxx>

#include "common/base/strings.h"
#include "database-tools/participant_database.h"
#include "participant-sdk/cpp/databases/postgres/server.h"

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
bool is_postgres_replica(const sql::RunFunction& run) {
  const sql::query_result subscribed =
      run("select 1 from pg_catalog.pg_subscription_rel where srrelid = "
          "pg_catalog.to_regclass('vow_branch')::oid");
  return !subscribed.rows.empty();
}

}  // namespace

ServerAccess postgres_database(const DatabaseUrl& url, const ServingOptions& serving) {
  sql::connect_function connect = postgres::adapt([url] { return connect_to_postgres(url); });
  if (!serving.allows_replica) connect = rejecting_replicas(connect, is_postgres_replica);

  postgres::options options;
  options.retention = serving.retention;
  return {std::make_unique<postgres::Server>(connect, options), connect, is_postgres_replica};
}

}  // namespace vow
