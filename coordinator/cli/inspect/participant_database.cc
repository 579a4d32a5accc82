#include "coordinator/cli/inspect/participant_database.h"

#include <utility>

#include "coordinator/cli/inspect/seata_branches.h"

namespace vow::cli {
namespace {

// A PostgreSQL or MySQL database, accessed through the SDK's adapter.
class ServerDatabase final : public ParticipantDatabase {
 public:
  ServerDatabase(const DatabaseUrl& url, ServerAccess server)
      : ParticipantDatabase(url), adapter_(std::move(server.adapter)), connect_(std::move(server.connect)) {}

  std::vector<finding> examine() override { return adapter_->diagnose(); }

  void create_table(const sql::TableSchema& schema) override {
    if (schema.name == sql::branch_schema.name) return adapter_->records()->create_table();
    (void)adapter_->create_fence_table();
  }

  std::vector<PreparedBranch> prepared() override {
    const bool reports_age = kind() != DatabaseUrl::Kind::mysql;
    std::vector<PreparedBranch> branches;
    for (auto& row : adapter_->list_prepared())
      branches.push_back(
          {std::move(row.id), "xa", reports_age ? std::optional(row.age) : std::nullopt, false});
    std::vector<record::store::row_summary> rows;
    if (has_branch_table()) rows = adapter_->records()->list(max_listed_branches, std::nullopt);
    if (rows.size() >= max_listed_branches) truncated_tables_.emplace("vow_branch");
    for (auto& row : rows) branches.push_back({std::move(row.id), std::move(row.kind), row.age, true});
    for (auto& branch : prepared_seata_branches(*connect_(), kind(), truncated_tables_))
      branches.push_back(std::move(branch));
    return branches;
  }

  std::vector<FinishedBranch> finished(const FinishedQuery& query) override {
    std::vector<FinishedBranch> branches;
    if (has_branch_table()) branches = to_finished(adapter_->records()->list_finished(query));
    if (query.saga_steps) return branches;
    for (auto& row : finished_seata_branches(*connect_(), kind(), query)) branches.push_back(std::move(row));
    return branches;
  }

  // Locks cannot leak here: they are released with their session or prepared transaction.
  std::vector<std::string> leaked_locks() override { return {}; }

  void roll_back(const preparation& id) override {
    if (!is_seata_branch(id)) return adapter_->rollback_prepared(id);
    connect_()->run(seata_xa_statement(kind(), id, false));
  }

 private:
  [[nodiscard]] bool has_branch_table() {
    adapter_->records()->detect_table();
    return adapter_->records()->table_exists();
  }

  const std::unique_ptr<database> adapter_;
  const sql::connect_function connect_;
};

}  // namespace

std::vector<FinishedBranch> to_finished(std::vector<record::store::row_summary> rows) {
  std::vector<FinishedBranch> branches;
  for (auto& row : rows)
    branches.push_back({std::move(row.id), std::move(row.kind), row.state == record::state::committed});
  return branches;
}

std::unique_ptr<ParticipantDatabase> participant_database(DatabaseUrl url, const std::string& password) {
  if (url.password.empty()) url.password = password;
  if (url.kind == DatabaseUrl::Kind::sqlite) return sqlite_database(url);
  const bool is_postgres = url.kind == DatabaseUrl::Kind::postgres;
  return std::make_unique<ServerDatabase>(url, is_postgres ? postgres_database(url) : mysql_database(url));
}

}  // namespace vow::cli
