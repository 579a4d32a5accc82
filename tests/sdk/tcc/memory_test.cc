// Runs the action contracts against a minimal in-memory store.
#include <algorithm>
#include <map>
#include <mutex>
#include <utility>

#include "tests/sdk/tcc/contract.h"

namespace vow::sdk {
namespace {

using Clock = std::chrono::system_clock;

std::int64_t now_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now().time_since_epoch()).count();
}

struct StoredRow {
  record::row row;
  std::int64_t created_at = 0;
  std::int64_t deadline = 0;
};

class MemoryLedger final : public Ledger {
 public:
  using Key = std::pair<std::string, std::string>;
  static Key make_key(const preparation& id) { return {id.xid, id.branch}; }
  struct Contents {
    int balance = 0;
    std::map<Key, StoredRow> rows;
  };

  std::shared_ptr<record::store> open(std::chrono::milliseconds retention) override;
  void add(void* handle, int amount) override { static_cast<Contents*>(handle)->balance += amount; }
  int balance() override { return contents_.balance; }
  std::string row_state(const preparation& id) override {
    const auto it = contents_.rows.find(make_key(id));
    return it == contents_.rows.end() ? std::string() : std::string(name(it->second.row.state));
  }

  std::recursive_mutex mutex_;  // guards the members below
  Contents contents_;
};

class MemoryRows final : public record::rows {
 public:
  explicit MemoryRows(MemoryLedger::Contents& contents) : contents_(contents) {}
  bool add(const record::row& new_row) override {
    if (now_ms() >= record::row_deadline_ms(new_row.id) && !new_row.ignore_deadline) return false;
    return contents_.rows
        .try_emplace(MemoryLedger::make_key(new_row.id),
                     StoredRow{new_row, now_ms(), record::row_deadline_ms(new_row.id)})
        .second;
  }
  std::optional<record::row> find(const preparation& id) override {
    const auto it = contents_.rows.find(MemoryLedger::make_key(id));
    return it == contents_.rows.end() ? std::nullopt : std::optional(it->second.row);
  }
  void update(const preparation& id, record::state new_state, std::string_view payload) override {
    StoredRow& stored = contents_.rows.at(MemoryLedger::make_key(id));
    stored.row.state = new_state;
    stored.row.payload = payload;
    stored.created_at = now_ms();
  }

 private:
  MemoryLedger::Contents& contents_;
};

class MemoryStore final : public record::store {
 public:
  MemoryStore(MemoryLedger& ledger, std::int64_t retention) : ledger_(ledger), retention_(retention) {}
  void create_table() override {}
  void transact(const preparation&, const transaction& work) override {
    const std::lock_guard lock(ledger_.mutex_);
    MemoryLedger::Contents changed = ledger_.contents_;
    MemoryRows rows(changed);
    work(&changed, rows);
    ledger_.contents_ = std::move(changed);
  }
  std::vector<row_summary> list(std::size_t, std::optional<std::uint32_t> cluster_id) override {
    std::vector<row_summary> result;
    for (const auto& [key, stored] : ledger_.contents_.rows) {
      if (is_open(stored) && (!cluster_id || txn::parse_xid(key.first)->cluster_id == *cluster_id))
        result.push_back({stored.row.id, std::string(record::name(stored.row.kind)), stored.row.state,
                          std::chrono::milliseconds(now_ms() - stored.created_at)});
    }
    return result;
  }
  bool has_committed_branch(const std::string& xid) override {
    return std::any_of(ledger_.contents_.rows.begin(), ledger_.contents_.rows.end(), [&](const auto& entry) {
      return entry.first.first == xid && entry.second.row.state == record::state::committed;
    });
  }
  bool remove_expired(const expiry_scope& scope, const saga_filter& finished_sagas) override {
    auto& rows = ledger_.contents_.rows;
    const auto is_old = [&](const StoredRow& stored) {
      return txn::parse_xid(stored.row.id.xid)->cluster_id == scope.cluster_id && !is_open(stored) &&
             stored.created_at + retention_ < now_ms();
    };
    for (auto& [key, stored] : rows) {
      if (!finished_sagas || !is_old(stored) || stored.deadline != record::running_saga_deadline) continue;
      const auto finished = finished_sagas({key.first});
      if (!finished) return false;
      if (!finished->empty()) stored.created_at = stored.deadline = now_ms();
    }
    std::erase_if(rows, [&](const auto& entry) {
      return is_old(entry.second) &&
             entry.second.deadline < std::min(now_ms() - retention_, scope.finished_before);
    });
    return false;
  }

 private:
  static bool is_open(const StoredRow& stored) {
    return stored.row.state == record::state::attempting || stored.row.state == record::state::prepared;
  }
  MemoryLedger& ledger_;
  const std::int64_t retention_;
};

std::shared_ptr<record::store> MemoryLedger::open(std::chrono::milliseconds retention) {
  return std::make_unique<MemoryStore>(*this, retention.count());
}

std::unique_ptr<Ledger> make_ledger() { return std::make_unique<MemoryLedger>(); }

INSTANTIATE_TEST_SUITE_P(InMemory, ActionsContract, ::testing::Values(&make_ledger));
INSTANTIATE_TEST_SUITE_P(InMemory, StepsContract, ::testing::Values(&make_ledger));
INSTANTIATE_TEST_SUITE_P(InMemory, HookContract, ::testing::Values(&make_ledger));

}  // namespace
}  // namespace vow::sdk
