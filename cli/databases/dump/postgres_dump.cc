// pg_dump imports the reader's snapshot, so it starts after the hold, and does not lengthen the pause.
#include <chrono>
#include <string>
#include <utility>

#include <fmt/format.h>
#include <pqxx/pqxx>

#include "cli/databases/dump/directory.h"
#include "cli/databases/dump/plan.h"
#include "cli/databases/dump/tool.h"
#include "database-tools/participant_database.h"

#include "vow/postgres.h"

namespace vow::cli {
namespace {

// Returns the command without its path and its snapshot.
ToolCommand pg_dump_command(const DumpRequest& request) {
  const auto login = split_postgres_password(request.url.connection_uri);
  if (!login) throw dump_failed(login.error(), "Correct the URL.");

  ToolCommand command{.path = {},
                      .arguments = {"--format=custom", "--no-password", "--dbname=" + login->uri},
                      .environment = request.environment};
  if (!login->password.empty()) command.environment["PGPASSWORD"] = login->password;
  return command;
}

// Returns the server's version. Throws if the connection leads to a pooler.
std::string examine_postgres_server(const sql::connect_function& connect) {
  const ServerReply reply =
      query_server(connect, "select current_setting('server_version'), pg_backend_pid()");
  const auto& row = reply.result.rows.at(0);

  // pg_dump clears the search_path of its session, which a pooler would then pass on to the application.
  if (sql::number(row.at(1)) != reply.session_id) {
    throw dump_failed(
        "the URL leads to a pooler, whose connections pg_dump would leave with changed settings",
        "Connect directly to the server.");
  }
  return sql::text(row.at(0));
}

// Returns the ID of the snapshot that the transaction took during the hold. At REPEATABLE READ, it has no other.
std::string export_postgres_snapshot(pqxx::dbtransaction& transaction) {
  // The transaction is idle until the dump is complete.
  transaction.exec(
      "select pg_catalog.set_config(name, '0', true) from pg_catalog.pg_settings "
      "where name in ('idle_in_transaction_session_timeout', 'transaction_timeout')");

  const pqxx::result exported = transaction.exec("select pg_catalog.pg_export_snapshot()");
  return exported[0][0].as<std::string>();
}

}  // namespace

DumpPlan plan_postgres_dump(const DumpRequest& request) {
  ToolCommand command = pg_dump_command(request);
  const sql::connect_function connect = postgres_database(request.url).connect;
  const std::string server_version = examine_postgres_server(connect);

  const int required = parse_release(server_version).major_number;
  const std::string remedy = fmt::format(
      "Install pg_dump {0} or later, and put it first in PATH. Debian's package is postgresql-client-{0}.",
      required);
  const InstalledTool tool = find_tool("pg_dump", request.environment, remedy, request.stop);
  if (parse_release(tool.banner).major_number < required) {
    throw dump_failed(fmt::format("{} is older than the server: {}", tool.path, tool.banner), remedy);
  }
  command.path = tool.path;

  const auto run_pg_dump = [command, path = request.path, stop = request.stop](void* handle) {
    const std::string snapshot_id = export_postgres_snapshot(*static_cast<pqxx::dbtransaction*>(handle));
    ToolCommand importing = command;
    importing.arguments.push_back("--snapshot=" + snapshot_id);
    return ToolProcess(std::move(importing), path).wait(stop);
  };
  return {.begin_reading = postgres::open_reader(connect),
          .write_file = run_pg_dump,
          .server_version = server_version};
}

}  // namespace vow::cli
