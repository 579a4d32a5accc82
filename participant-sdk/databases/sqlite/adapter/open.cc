// Implementation of vow::database for SQLite.
#include <utility>

#include "participant-sdk/databases/sqlite/adapter/barrier_store.h"
#include "participant-sdk/databases/sqlite/adapter/check.h"
#include "participant-sdk/databases/sqlite/errors.h"
#include "participant-sdk/databases/sqlite/xa/phase_two.h"
#include "participant-sdk/databases/sqlite/xa/xa_branch.h"

#include "vow/database.h"

namespace vow::sqlite {
namespace {

class participant final : public vow::database {
 public:
  participant(std::string path, options how)
      : database_(std::move(path), std::move(how)), records_(database_, database_.how().retention) {}

  std::unique_ptr<branch> begin(const beginning& how) override {
    return std::make_unique<xa_branch>(database_, how.as, how.deadline, how.gives_way);
  }
  void commit_prepared(const preparation& which) override { sqlite::commit_prepared(database_, which); }
  void rollback_prepared(const preparation& which) override { sqlite::rollback_prepared(database_, which); }
  std::vector<found> list_prepared() override { return sqlite::list_prepared(database_); }
  bool alone(const std::function<void()>& task) override { return sqlite::alone(database_, task); }
  record::book* records() override { return &records_; }
  std::string make_fence_table() override {
    database_.wants_fence_table = true;
    return "vow_fence";
  }
  std::vector<finding> examine() override { return check(database_); }

 private:
  sqlite::database database_;
  record_book records_;
};

}  // namespace

std::unique_ptr<vow::database> open(const functions& of, std::string path, options how) {
  use(of);
  return std::make_unique<participant>(std::move(path), std::move(how));
}

void throw_failed(const sqlite3* on, int result, const std::string& said, const std::string& absolute_path) {
  const sqlite::database* const in = sqlite::database::of(on);
  const std::string& path = in == nullptr ? absolute_path : in->path();
  const std::string xid = in == nullptr ? std::string() : in->xid();
  if (in != nullptr && result == SQLITE_AUTH)
    throw failures::not_permitted(xid, path, in->refusal().empty() ? said : in->refusal());
  throw failures::statement_failed(xid, path, said);
}

}  // namespace vow::sqlite
