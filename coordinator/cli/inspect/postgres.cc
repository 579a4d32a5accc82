#include "vow/postgres.h"

#include <memory>

#include <pqxx/pqxx>

#include "coordinator/cli/inspect/participant_database.h"
#include "participant-sdk/databases/postgres/server.h"

namespace vow::cli {

std::unique_ptr<database> postgres_database(const DatabaseUrl& url) {
  const auto connect = [uri = url.connection_uri] { return std::make_unique<pqxx::connection>(uri); };
  return std::make_unique<postgres::server>(postgres::adapt(connect), postgres::options());
}

}  // namespace vow::cli
