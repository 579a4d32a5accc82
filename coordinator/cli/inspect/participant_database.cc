#include "coordinator/cli/inspect/participant_database.h"

#include <utility>

#include <fmt/format.h>

#include "coordinator/cli/inspect/seata_branches.h"
#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "participant-sdk/cpp/databases/sql/session.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::cli {
namespace {

// Returns the committed xa branches, newest first. A row with the nonce 0 is only the trace of a probe.
std::vector<FinishedBranch> committed_markers(ParticipantDatabase& database, const FinishedQuery& query) {
  const sql::query_result found = database.query(fmt::format(
      "select xid, branch, nonce from vow_xa where nonce <> 0 and {} order by deadline desc limit {}",
      sql::xid_condition(query), query.limit));

  std::vector<FinishedBranch> branches;
  for (const auto& row : found.rows) {
    const auto nonce = static_cast<std::uint64_t>(sql::number(row.at(2)));
    branches.push_back({{sql::text(row.at(0)), sql::text(row.at(1)), nonce}, "xa", true});
  }
  return branches;
}

// A PostgreSQL or MySQL database, accessed through the SDK's adapter.
class ServerDatabase final : public ParticipantDatabase {
 public:
  ServerDatabase(const DatabaseUrl& url, ServerAccess server)
      : ParticipantDatabase(url), adapter_(std::move(server.adapter)), connect_(std::move(server.connect)) {}

  std::vector<finding> examine() override { return adapter_->diagnose(); }

  void create_table(const sql::TableSchema& schema) override { store().create(schema); }

  std::vector<PreparedBranch> prepared() override {
    const bool reports_age = kind() != DatabaseUrl::Kind::mysql;
    std::vector<PreparedBranch> branches;
    for (auto& row : adapter_->list_prepared()) {
      const auto age = reports_age ? std::optional(row.age) : std::nullopt;
      branches.push_back({.id = std::move(row.id), .mode = "xa", .age = age, .is_record = false});
    }

    std::vector<record::store::row_summary> rows;
    if (has_branch_table()) rows = adapter_->records()->list(max_listed_branches, std::nullopt);
    if (rows.size() >= max_listed_branches) truncated_tables_.emplace("vow_branch");
    for (auto& row : rows) {
      branches.push_back(
          {.id = std::move(row.id), .mode = std::move(row.kind), .age = row.age, .is_record = true});
    }

    for (auto& branch : prepared_seata_branches(connection(), kind(), truncated_tables_)) {
      branches.push_back(std::move(branch));
    }
    return branches;
  }

  std::vector<FinishedBranch> finished(const FinishedQuery& query) override {
    std::vector<FinishedBranch> branches;
    const sql::RunFunction run = [&](const std::string& sql) { return connection().run(sql); };
    if (has_branch_table()) branches = to_finished(store().list_finished(run, query));
    if (query.saga_steps) return branches;

    for (auto& row : committed_markers(*this, query)) branches.push_back(std::move(row));
    for (auto& row : finished_seata_branches(connection(), kind(), query)) branches.push_back(std::move(row));
    return branches;
  }

  sql::query_result query(const std::string& statement) override {
    try {
      return connection().run(statement);
    } catch (const sql::failure& cause) {
      const bool is_missing = cause.info().sqlstate == "42P01" || cause.info().sqlstate == "42S02";
      if (!is_missing) throw;
      return {};
    }
  }

  std::uint64_t execute(const std::string& statement) override {
    sql::connection& conn = connection();
    const std::uint64_t changed = conn.run(statement).affected_rows;
    if (kind() == DatabaseUrl::Kind::mysql) conn.run("COMMIT");  // the server may have autocommit off
    return changed;
  }

  // Locks cannot leak here: they are released with their session or prepared transaction.
  std::vector<std::string> leaked_locks() override { return {}; }

  void roll_back(const preparation& id) override {
    if (is_seata_branch(id)) {
      connection().run(seata_xa_statement(kind(), id, /*commit=*/false));
    } else {
      adapter_->finish_listed(id, /*is_commit=*/false);
    }
  }

 private:
  // Returns a connection that works for the next minute. Listings can take longer than the adapter's timeout.
  [[nodiscard]] sql::connection& connection() {
    if (session_) session_->clear_deadline();
    if (!session_ || !session_->is_reusable()) {
      session_.emplace(watchdog_.connect(connect_), watchdog_, sql::Role::control,
                       std::chrono::milliseconds(0));
    }
    session_->set_deadline(std::chrono::steady_clock::now() + std::chrono::minutes(1));
    return session_->driver();
  }
  [[nodiscard]] sql::Store& store() { return dynamic_cast<sql::Store&>(*adapter_->records()); }
  [[nodiscard]] bool has_branch_table() {
    adapter_->records()->detect_table();
    return adapter_->records()->table_exists();
  }

  const std::unique_ptr<database> adapter_;
  const sql::connect_function connect_;
  sql::Watchdog watchdog_;
  std::optional<sql::Session> session_;
};

}  // namespace

std::vector<FinishedBranch> to_finished(std::vector<record::store::row_summary> rows) {
  std::vector<FinishedBranch> branches;
  for (auto& row : rows) {
    branches.push_back({std::move(row.id), std::move(row.kind), row.state == record::state::committed});
  }
  return branches;
}

std::unique_ptr<ParticipantDatabase> participant_database(const DatabaseUrl& url) {
  if (url.kind == DatabaseUrl::Kind::sqlite) return sqlite_database(url);
  const bool is_postgres = url.kind == DatabaseUrl::Kind::postgres;
  return std::make_unique<ServerDatabase>(url, is_postgres ? postgres_database(url) : mysql_database(url));
}

}  // namespace vow::cli
