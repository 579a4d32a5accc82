// Implementation of vow::database for SQLite.
#include "participant-sdk/cpp/databases/sqlite/adapter/open.h"

#include <utility>

#include "participant-sdk/cpp/databases/sqlite/adapter/barrier_store.h"
#include "participant-sdk/cpp/databases/sqlite/adapter/check.h"
#include "participant-sdk/cpp/databases/sqlite/errors.h"
#include "participant-sdk/cpp/databases/sqlite/xa/phase_two.h"
#include "participant-sdk/cpp/databases/sqlite/xa/xa_branch.h"

#include "vow/database.h"

namespace vow::sqlite {
namespace {

class Participant final : public vow::database {
 public:
  Participant(std::string path, options opts)
      : database_(std::move(path), std::move(opts)), records_(database_, database_.config().retention) {
    // Create these tables before their first use, because that occurs in a branch, which holds the only
    // connection and cannot change the schema.
    for (const sql::TableSchema* schema : sql::table_schemas) {
      if (schema->is_written_by_work) records_.create(*schema);
    }
  }

  void attach(const std::string& resource, const std::function<void()>&) override {
    records_.set_resource(resource);
  }
  std::unique_ptr<branch> begin(const begin_request& request) override {
    return std::make_unique<XaBranch>(database_, request.id, request.deadline, request.cancellation);
  }
  void commit_prepared(const preparation& id) override {
    try {
      sqlite::commit_prepared(database_, id);
    } catch (const error& cause) {
      if (cause.code() != failures::branch_missing.code() || !records_.is_below_expiry_bound(id)) throw;
    }
  }
  void rollback_prepared(const preparation& id) override { sqlite::rollback_prepared(database_, id); }
  std::vector<prepared_branch> list_prepared() override { return sqlite::list_prepared(database_); }
  bool try_run_exclusive(const std::function<void()>& task) override {
    return sqlite::run_with_file_lock(database_, task);
  }
  record::store* records() override { return &records_; }
  std::vector<finding> diagnose() override { return check(database_); }

  [[nodiscard]] sqlite::Database& engine() { return database_; }

 private:
  sqlite::Database database_;
  RecordStore records_;
};

}  // namespace

std::unique_ptr<vow::database> open(const functions& library, std::string path, options opts) {
  bind_library(library);
  return std::make_unique<Participant>(std::move(path), std::move(opts));
}

Database* database_of(vow::database& adapter) {
  auto* const participant = dynamic_cast<Participant*>(&adapter);
  return participant != nullptr ? &participant->engine() : nullptr;
}

void throw_error(const sqlite3* conn, int result, const std::string& message,
                 const std::string& absolute_path) {
  const sqlite::Database* const db = sqlite::Database::find(conn);
  const std::string& path = db == nullptr ? absolute_path : db->path();
  const std::string xid = db == nullptr ? std::string() : db->xid();
  if (db != nullptr && result == SQLITE_AUTH) {
    throw failures::not_permitted(xid, path,
                                  db->rejection_reason().empty() ? message : db->rejection_reason());
  }
  throw failures::statement_failed(xid, path, message);
}

}  // namespace vow::sqlite
