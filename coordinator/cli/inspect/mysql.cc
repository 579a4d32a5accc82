#include "vow/mysql.h"

#include <memory>

#include "coordinator/cli/inspect/participant_database.h"
#include "participant-sdk/databases/mysql/server.h"

namespace vow::cli {

std::unique_ptr<database> mysql_database(const DatabaseUrl& url) {
  mysql::parameters where;
  where.host = url.host;
  where.port = url.port;
  where.socket = url.socket;
  where.user = url.user;
  where.password = url.password;
  where.database = url.database;
  return std::make_unique<mysql::server>(mysql::connections(mysql::connect_to(where)), mysql::options());
}

}  // namespace vow::cli
