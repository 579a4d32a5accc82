#include "vow/postgres.h"

#include <memory>

#include <pqxx/pqxx>

#include "coordinator/cli/inspect/participant_database.h"
#include "participant-sdk/databases/postgres/server.h"

namespace vow::cli {

std::unique_ptr<database> postgres_database(const DatabaseUrl& url) {
  const auto connect = [whole = url.whole] { return std::make_unique<pqxx::connection>(whole); };
  return std::make_unique<postgres::server>(postgres::connections(connect), postgres::options());
}

}  // namespace vow::cli
