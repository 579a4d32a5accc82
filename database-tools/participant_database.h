// Interface to a participant's database for the command line and the agent. It needs no client or coordinator
// session, and holds no locks between calls.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "database-tools/branch_mode.h"
#include "database-tools/database_url.h"
#include "database-tools/serving_options.h"
#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "participant-sdk/cpp/databases/sql/schema.h"  // IWYU pragma: export
#include "participant-sdk/cpp/databases/sql/values.h"  // IWYU pragma: export

#include "vow/branch.h"
#include "vow/database.h"
#include "vow/doctor.h"
#include "vow/sql.h"

struct sqlite3;

namespace vow {

// A branch prepared by any client of Vow, including Seata's (seata_branches.h).
struct PreparedBranch {
  preparation id;
  BranchMode mode = BranchMode::xa;
  std::optional<std::chrono::milliseconds> age{};  // unset if the database does not report it
  bool is_record = false;                          // a row that only the application can finish
  bool is_attempting = false;  // a row whose prepare hook has not returned, so it has never voted

  // Returns true for an AT branch. Its changes are already committed locally, so a commit leaves no work.
  [[nodiscard]] bool is_undo_record() const { return mode == BranchMode::at; }
};

// A committed or cancelled row of vow_branch, of vow_xa, or of Seata's tables.
struct FinishedBranch {
  preparation id;
  BranchMode mode = BranchMode::xa;
  bool committed = false;
};

using FinishedQuery = record::store::finished_query;

[[nodiscard]] std::vector<FinishedBranch> to_finished(std::vector<record::store::row_summary> rows);

// Maximum number of branches in a listing.
inline constexpr std::size_t max_listed_branches = 1'000'000;

// Methods throw vow::error if the failure has a code, and otherwise the driver's std::exception.
class ParticipantDatabase {
 public:
  explicit ParticipantDatabase(const DatabaseUrl& url) : kind_(url.kind), redacted_url_(url.redacted) {}
  ParticipantDatabase(const ParticipantDatabase&) = delete;
  ParticipantDatabase& operator=(const ParticipantDatabase&) = delete;
  virtual ~ParticipantDatabase() = default;

  [[nodiscard]] DatabaseUrl::Kind kind() const { return kind_; }
  // Returns the URL without its password.
  [[nodiscard]] const std::string& redacted_url() const { return redacted_url_; }
  // Returns the resources that --db has named for this database.
  [[nodiscard]] const std::vector<std::string>& resources() const { return resources_; }
  void add_resource(std::string name) { resources_.push_back(std::move(name)); }

  virtual std::vector<finding> examine() = 0;
  // Creates one of Vow's tables and its indexes, unless it exists.
  virtual void create_table(const sql::TableSchema& schema) = 0;
  // Returns the prepared branches, oldest first if ages are known.
  virtual std::vector<PreparedBranch> prepared() = 0;
  // Rolls back a prepared `xa` branch. Returns false if it is missing, or if this kind of database has none on a server.
  virtual bool roll_back(const preparation& /*id*/) { return false; }
  // Returns the server's SQL dialect, or null for SQLite.
  [[nodiscard]] virtual const sql::Dialect* server_syntax() { return nullptr; }
  // Returns finished branches or saga steps, newest first. A cancelled step was refused or compensated.
  virtual std::vector<FinishedBranch> finished(const FinishedQuery& query) = 0;
  bool has_table(const std::string& table) {
    return !query("select count(*) from " + table + " where 1 = 0").rows.empty();
  }
  // Runs a query on one of Vow's tables. A missing table has no rows.
  virtual sql::query_result query(const std::string& statement) = 0;
  // Runs and commits a statement that changes one of Vow's tables. Returns the number of changed rows.
  virtual std::uint64_t execute(const std::string& statement) = 0;
  // Runs such statements in one transaction. Throws unless the synchronous standbys have its commit within `timeout`,
  // in which case it may have committed on the primary alone.
  virtual void execute_replicated(const std::vector<std::string>& statements,
                                  std::chrono::milliseconds timeout) = 0;
  // Describes locks of Vow that belong to no prepared branch.
  virtual std::vector<std::string> leaked_locks() = 0;
  // Throws unless the connection of finished() and query() leads to a primary that acknowledges a write within
  // `timeout`. A replica or a former primary, which may lack rows, cannot. The write leaves no row.
  virtual void confirm_primary(std::chrono::milliseconds timeout) = 0;

  // Returns the tables of which prepared() has read only max_listed_branches rows.
  [[nodiscard]] const std::set<std::string>& truncated_tables() const { return truncated_tables_; }

 protected:
  std::set<std::string> truncated_tables_;

 private:
  const DatabaseUrl::Kind kind_;
  const std::string redacted_url_;
  std::vector<std::string> resources_;
};

// Returns all finished branches of these transactions, however many newer rows the database has.
[[nodiscard]] std::vector<FinishedBranch> look_up_finished(ParticipantDatabase& database,
                                                           const std::vector<std::string>& xids);

// Creates the database object without connecting.
[[nodiscard]] std::unique_ptr<ParticipantDatabase> participant_database(const DatabaseUrl& url);

// Returns true if the database receives the changes of another. Throws if the user may not see that.
using ReplicaTest = bool (*)(const sql::RunFunction& run);

// The SDK's adapter for a database server, and the function that opens its connections.
struct ServerAccess {
  std::unique_ptr<database> adapter;
  sql::connect_function connect;
  ReplicaTest is_replica;
};

struct ServerReply {
  sql::query_result result;
  std::int64_t session_id = 0;  // as the driver knows it
};
// Runs a query on a new connection. Throws sql::failure if the server does not respond within the timeout,
// which defaults to that of phase two.
[[nodiscard]] ServerReply query_server(const sql::connect_function& connect, const std::string& statement,
                                       std::optional<std::chrono::milliseconds> timeout = std::nullopt);

// Deletes the prepared xa branches, with their changes, from a copy of a SQLite database.
void discard_prepared_branches(sqlite3* copy);

// Returns the error for a replica that accepts writes. It has the primary's table ID, and in MySQL its prepared branches.
[[nodiscard]] misuse writable_replica();

// Returns a function that connects like `open`, but throws writable_replica() if it has reached a replica.
[[nodiscard]] sql::connect_function rejecting_replicas(sql::connect_function open, ReplicaTest is_replica);

// Factories defined in separate files, so that each driver's headers are included only once.
[[nodiscard]] ServerAccess postgres_database(const DatabaseUrl& url,
                                             const ServingOptions& serving = {.allows_replica = true});
[[nodiscard]] ServerAccess mysql_database(const DatabaseUrl& url,
                                          const ServingOptions& serving = {.allows_replica = true});
[[nodiscard]] std::unique_ptr<ParticipantDatabase> sqlite_database(const DatabaseUrl& url);

}  // namespace vow
