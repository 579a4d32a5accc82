#include "coordinator/cli/inspect/participant_database.h"

#include <utility>

#include "coordinator/common/base/check.h"

namespace vow::cli {
namespace {

// A PostgreSQL or MySQL database, accessed through the SDK's adapter.
class DatabaseOnServer final : public ParticipantDatabase {
 public:
  DatabaseOnServer(const DatabaseUrl& url, std::unique_ptr<database> in)
      : ParticipantDatabase(url), in_(std::move(in)) {}

  std::vector<finding> examine() override { return in_->examine(); }

  bool make_records() override {
    if (has_records()) return false;
    in_->records()->make();
    return true;
  }

  std::vector<PreparedBranch> prepared() override {
    const bool tells_ages = kind() != DatabaseUrl::Kind::mysql;
    std::vector<PreparedBranch> all;
    for (auto& each : in_->list_prepared())
      all.push_back(
          {std::move(each.which), "xa", tells_ages ? std::optional(each.age) : std::nullopt, false});
    for (auto& each : records(false, listed_max))
      all.push_back({std::move(each.which), std::move(each.kind), each.age, true});
    return all;
  }

  std::vector<EndedBranch> ended(std::size_t at_most) override {
    std::vector<EndedBranch> all;
    for (auto& each : records(true, at_most))
      all.push_back({std::move(each.which), std::move(each.kind), each.state == record::state::committed});
    return all;
  }

  // Locks cannot leak here: they are released with their session or prepared transaction.
  std::vector<std::string> leaked_locks() override { return {}; }

  void roll_back(const preparation& which) override { in_->rollback_prepared(which); }

 private:
  [[nodiscard]] bool has_records() {
    in_->records()->look_for_table();
    return in_->records()->is_there();
  }
  [[nodiscard]] std::vector<record::book::listed> records(bool have_ended, std::size_t at_most) {
    if (!has_records()) return {};
    return in_->records()->list(have_ended, at_most);
  }

  const std::unique_ptr<database> in_;
};

}  // namespace

std::unique_ptr<ParticipantDatabase> participant_database(DatabaseUrl url, const std::string& password) {
  if (url.password.empty()) url.password = password;
  switch (url.kind) {
    case DatabaseUrl::Kind::postgres:
      return std::make_unique<DatabaseOnServer>(url, postgres_database(url));
    case DatabaseUrl::Kind::mysql:
      return std::make_unique<DatabaseOnServer>(url, mysql_database(url));
    case DatabaseUrl::Kind::sqlite:
      return sqlite_database(url);
  }
  VOW_CHECK(false, "unknown database kind");
  return nullptr;
}

}  // namespace vow::cli
