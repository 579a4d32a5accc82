#include "vow/postgres.h"

#include <memory>

#include <pqxx/pqxx>

#include "coordinator/cli/inspect/participant_database.h"
#include "coordinator/state/saga/http_call.h"
#include "participant-sdk/cpp/databases/postgres/server.h"

namespace vow::cli {
namespace {

std::unique_ptr<pqxx::connection> connect_to_postgres(const DatabaseUrl& url) {
  if (url.password_file.empty()) return std::make_unique<pqxx::connection>(url.connection_uri);

  const std::string parameter = "password=" + sagas::percent_encode(read_password_file(url.password_file));
  try {
    return std::make_unique<pqxx::connection>(with_uri_parameter(url.connection_uri, parameter));
  } catch (const pqxx::broken_connection& failure) {
    // libpq quotes a malformed URI.
    std::string text = failure.what();
    const std::size_t at = text.find(parameter);
    if (at == std::string::npos) throw;
    throw pqxx::broken_connection(text.replace(at, parameter.size(), "password=***"));
  }
}

}  // namespace

ServerAccess postgres_database(const DatabaseUrl& url) {
  const sql::connect_function connect = postgres::adapt([url] { return connect_to_postgres(url); });
  return {std::make_unique<postgres::Server>(connect, postgres::options()), connect};
}

}  // namespace vow::cli
