#include "vow/mysql.h"

#include <memory>

#include "coordinator/cli/inspect/participant_database.h"
#include "participant-sdk/cpp/databases/mysql/server.h"

namespace vow::cli {

ServerAccess mysql_database(const DatabaseUrl& url) {
  mysql::parameters params;
  params.host = url.host;
  params.port = url.port;
  params.socket = url.socket;
  params.user = url.user;
  params.password = url.password;
  params.database = url.database;
  const sql::connect_function connect = mysql::adapt(mysql::connect_to(params));
  return {std::make_unique<mysql::Server>(connect, mysql::options()), connect};
}

}  // namespace vow::cli
