// The read-only transaction of a snapshot on PostgreSQL.
#include "participant-sdk/cpp/databases/sql/snapshot_reader.h"

#include <stdexcept>
#include <utility>

#include "participant-sdk/cpp/databases/postgres/branch_table.h"
#include "participant-sdk/cpp/databases/sql/seata.h"
#include "participant-sdk/cpp/databases/sql/values.h"
#include "participant-sdk/cpp/support/error_catalog.h"

#include "vow/postgres/options.h"

namespace vow::postgres {
namespace {

class SnapshotTransaction final : public sql::ReadTransaction {
 public:
  // The transaction takes its snapshot only with its first query, but makes a pooler assign a server now.
  SnapshotTransaction(std::shared_ptr<sql::ReaderState> state, time_point deadline)
      : ReadTransaction(std::move(state), "begin isolation level repeatable read read only", deadline) {}

 private:
  // The start time identifies the transaction. A savepoint would too, but pg_export_snapshot() rejects one.
  static constexpr const char* state_query =
      "select pg_is_in_recovery(), (extract(epoch from transaction_timestamp()) * 1000000)::bigint";

  // Compares the names, because an ordinary user cannot see sync_state.
  static constexpr const char* standby_query = R"(
      select 1 from pg_catalog.pg_stat_replication, regexp_matches(
        lower(current_setting('synchronous_standby_names')), '"[^"]*"|[^[:space:],()]+', 'g') as listed
      where btrim(listed[1], '"') in ('*', lower(application_name)) limit 1)";

  std::map<std::int64_t, std::string> list_writers(sql::Session& session) override {
    const auto run = [&](const std::string& query) { return session.run(query); };
    const sql::query_result readable =
        run("select 1 where has_table_privilege(to_regclass('vow_xa'), 'select')");

    std::map<std::int64_t, std::string> writers;
    if (!readable.rows.empty()) writers = sql::recent_writers(run, dialect.now);
    run("rollback and chain");  // the queries have taken a snapshot
    return writers;
  }

  std::vector<database::prepared_branch> list_seata_xa(sql::Session& session) override {
    auto listed = sql::list_seata_xa_in_postgres(session.driver());

    // That query took a snapshot before it read the list, so the snapshot may lack a branch that is no longer
    // listed. A chained transaction has no snapshot yet, and keeps the pooler's server.
    session.run("rollback and chain");
    return listed;
  }

  void take_snapshot(sql::Session& session) override {
    const sql::query_result found = session.run(state_query);
    if (sql::is_true(found.rows.at(0).at(0))) {
      throw sdk::snapshot_rejected("the server is a standby", "connect the reader to the primary");
    }
    started_at_us_ = sql::number(found.rows.at(0).at(1));
  }

  bool lacks_standby(sql::Session& session) override {
    const sql::query_result names = session.run("select current_setting('synchronous_standby_names')");
    return !sql::text(names.rows.at(0).at(0)).empty() && session.run(standby_query).rows.empty();
  }

  void verify_and_roll_back(sql::Session& session) override {
    const sql::query_result found = session.run(state_query);
    if (sql::number(found.rows.at(0).at(1)) != started_at_us_) {
      throw std::runtime_error("the function has committed or rolled back");
    }
    session.run("rollback");
  }

  std::int64_t started_at_us_ = 0;
};

}  // namespace

read_function open_reader(sql::connect_function connect) {
  return sql::make_read_function<SnapshotTransaction>(std::move(connect));
}

}  // namespace vow::postgres
