// The read-only transaction of a snapshot on MariaDB and MySQL.
#include "participant-sdk/cpp/databases/sql/snapshot_reader.h"

#include <set>
#include <stdexcept>
#include <utility>

#include "participant-sdk/cpp/databases/mysql/branch_table.h"
#include "participant-sdk/cpp/databases/sql/seata.h"
#include "participant-sdk/cpp/databases/sql/values.h"
#include "participant-sdk/cpp/support/error_catalog.h"

#include "vow/mysql/options.h"

namespace vow::mysql {
namespace {

class SnapshotTransaction final : public sql::ReadTransaction {
 public:
  SnapshotTransaction(std::shared_ptr<sql::ReaderState> state, time_point deadline)
      : ReadTransaction(std::move(state), isolation_sql, deadline) {}

 private:
  // Applies to the next transaction only. At READ COMMITTED, each statement would take a new snapshot.
  static constexpr const char* isolation_sql = "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY";
  static constexpr unsigned no_such_savepoint = 1305;
  static constexpr unsigned xa_resource_error = 1401;

  std::map<std::int64_t, std::string> list_writers(sql::Session& session) override {
    const auto run = [&](const std::string& query) { return session.run(query); };
    const sql::query_result readable =
        run("SELECT 1 FROM information_schema.columns WHERE table_schema = DATABASE() "
            "AND table_name = 'vow_xa' AND FIND_IN_SET('select', privileges) LIMIT 1");

    std::map<std::int64_t, std::string> writers;
    if (!readable.rows.empty()) writers = sql::recent_writers(run, dialect.now);

    // The queries have counted as the next transaction.
    run("ROLLBACK AND NO CHAIN NO RELEASE");
    run(isolation_sql);
    return writers;
  }

  std::vector<database::prepared_branch> list_seata_xa(sql::Session& session) override {
    std::vector<database::prepared_branch> listed;
    try {
      listed = sql::list_seata_xa_in_mysql(session.driver());
    } catch (const sql::failure& cause) {
      // MySQL names the missing privilege only in a warning.
      if (cause.info().code != xa_resource_error) throw;
      throw sdk::snapshot_rejected("the user may not list Seata's prepared branches",
                                   "GRANT XA_RECOVER_ADMIN ON *.* TO the reader's user");
    }

    session.run(isolation_sql);  // in case the server has counted the listing as the next transaction
    return listed;
  }

  void take_snapshot(sql::Session& session) override {
    // The savepoint identifies the transaction: every statement that ends it also removes the savepoint.
    session.run("START TRANSACTION WITH CONSISTENT SNAPSHOT");
    session.run("SAVEPOINT vow_snapshot");

    // Check this after the snapshot is taken, because a switchover keeps the connection open.
    const std::string read_only =
        sql::text(session.run("SELECT @@global.read_only LIMIT 1").rows.at(0).at(0));
    if (read_only != "0" && read_only != "OFF") {
      throw sdk::snapshot_rejected("the server is read-only, and may be a replica",
                                   "connect the reader to the primary");
    }
  }

  bool lacks_standby(sql::Session& session) override {
    // A server has at most one pair of these names.
    const sql::query_result status = session.run(
        "SHOW GLOBAL STATUS WHERE Variable_name IN ('Rpl_semi_sync_source_status', "
        "'Rpl_semi_sync_source_clients', 'Rpl_semi_sync_master_status', 'Rpl_semi_sync_master_clients')");

    std::set<std::string> values;
    for (const auto& row : status.rows) values.insert(sql::text(row.at(1)));
    return values.contains("ON") && values.contains("0");
  }

  void verify_and_roll_back(sql::Session& session) override {
    try {
      session.run("RELEASE SAVEPOINT vow_snapshot");
    } catch (const sql::failure& cause) {
      if (cause.info().code != no_such_savepoint) throw;
      throw std::runtime_error("the function has committed or rolled back");
    }
    session.run("ROLLBACK AND NO CHAIN NO RELEASE");
  }
};

}  // namespace

read_function open_reader(sql::connect_function connect) {
  return sql::make_read_function<SnapshotTransaction>(std::move(connect));
}

}  // namespace vow::mysql
