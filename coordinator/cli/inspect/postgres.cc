#include "vow/postgres.h"

#include <memory>

#include <pqxx/pqxx>

#include "coordinator/cli/inspect/participant_database.h"
#include "participant-sdk/cpp/databases/postgres/server.h"

namespace vow::cli {

ServerAccess postgres_database(const DatabaseUrl& url) {
  const sql::connect_function connect =
      postgres::adapt([uri = url.connection_uri] { return std::make_unique<pqxx::connection>(uri); });
  return {std::make_unique<postgres::Server>(connect, postgres::options()), connect};
}

}  // namespace vow::cli
