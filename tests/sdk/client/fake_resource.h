// A minimal in-memory database that stores counters, supports prepared transactions and lets tests inject
// faults.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

#include "vow/client.h"
#include "vow/resource.h"

namespace vow::sdk {

// The fake database's durable state, which outlives its clients.
class FakeStore {
 public:
  // The age reported for prepared branches: always an hour, so that recovery considers them immediately even
  // while they are in use, or the actual age.
  enum class Ages : std::uint8_t { one_hour, actual };
  explicit FakeStore(Ages ages = Ages::one_hour) : ages_(ages) {}

  // The branch table, if the database has one. Must be set before a resource uses the store.
  record::store* records = nullptr;
  // Runs before a branch begins, and prevents that by throwing. Must not change while a branch begins.
  std::function<void()> before_begin = [] {};
  // Number of times that the prepared branches were listed.
  mutable std::atomic<int> scans{0};
  // Held by the first scan, so that a test can stop the recovery thread.
  mutable std::mutex first_scan;
  // Whether branches support one-phase commit.
  std::atomic<bool> supports_one_phase{false};
  // Returns the xid of the last one-phase commit.
  [[nodiscard]] std::string last_one_phase_xid() const {
    const std::lock_guard lock(mutex_);
    return last_one_phase_xid_;
  }
  void set_last_one_phase_xid(const std::string& xid) {
    const std::lock_guard lock(mutex_);
    last_one_phase_xid_ = xid;
  }

  enum class Step : std::uint8_t { work, prepare, prepared, commit, rollback };
  // Hook that runs before each step and prevents it by throwing. Step::prepared runs after the branch is
  // durable.
  using FaultHook = std::function<void(Step step, const std::string& name)>;

  void set_fault_hook(FaultHook fault) {
    const std::lock_guard lock(mutex_);
    fault_ = std::move(fault);
  }
  [[nodiscard]] int stock(const std::string& key) const {
    const std::lock_guard lock(mutex_);
    const auto it = stock_.find(key);
    return it == stock_.end() ? 0 : it->second;
  }
  [[nodiscard]] std::size_t prepared() const {
    const std::lock_guard lock(mutex_);
    return prepared_.size();
  }

  using Changes = std::map<std::string, int>;
  void step(Step step, const std::string& name) {
    FaultHook fault;
    {
      const std::lock_guard lock(mutex_);
      fault = fault_;
    }
    if (fault) fault(step, name);
  }
  void prepare(const std::string& name, Changes changes) {
    step(Step::prepare, name);
    {
      const std::lock_guard lock(mutex_);
      prepared_[name] = {std::move(changes), Clock::now()};
    }
    step(Step::prepared, name);
  }
  // Commits or rolls back a prepared branch. Returns false if the branch is not prepared, unless this repeats a
  // commit: like PostgreSQL, the store knows that another process has committed the branch.
  bool finish(const std::string& name, bool committed) {
    step(committed ? Step::commit : Step::rollback, name);
    const std::lock_guard lock(mutex_);
    const auto it = prepared_.find(name);
    if (it == prepared_.end()) return committed && committed_.contains(name);
    if (committed) {
      committed_.insert(name);
      for (const auto& [key, change] : it->second.changes) stock_[key] += change;
    }
    prepared_.erase(it);
    return true;
  }
  // Returns the age of each prepared branch by name.
  [[nodiscard]] std::map<std::string, std::chrono::milliseconds> ages() const {
    if (++scans == 1) const std::lock_guard wait(first_scan);
    const std::lock_guard lock(mutex_);
    std::map<std::string, std::chrono::milliseconds> result;
    for (const auto& [name, prepared] : prepared_) {
      const auto age =
          std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - prepared.prepare_time);
      result[name] = ages_ == Ages::one_hour ? std::chrono::hours(1) : age;
    }
    return result;
  }

 private:
  using Clock = std::chrono::steady_clock;
  struct Prepared {
    Changes changes;
    Clock::time_point prepare_time;
  };

  const Ages ages_;
  mutable std::mutex mutex_;  // guards the members below
  FaultHook fault_;
  std::string last_one_phase_xid_;
  std::map<std::string, int> stock_;
  std::map<std::string, Prepared> prepared_;
  std::set<std::string> committed_;
};

class FakeBranch final : public branch {
 public:
  FakeBranch(FakeStore& store, const preparation& id) : store_(store), id_(id) { ++alive; }
  ~FakeBranch() override { --alive; }
  static inline std::atomic<int> alive{0};

  void add(const std::string& key, int change) {
    store_.step(FakeStore::Step::work, id_.name());
    changes_[key] += change;
  }
  [[nodiscard]] int added(const std::string& key) { return changes_[key]; }
  prepare_result prepare() override {
    if (changes_.empty()) return prepare_result::read_only;
    store_.prepare(id_.name(), changes_);
    return prepare_result::prepared;
  }
  [[nodiscard]] bool can_commit_one_phase() const override { return store_.supports_one_phase; }
  void commit_one_phase(const preparation& record_id) override {
    store_.set_last_one_phase_xid(record_id.xid);
    store_.prepare(id_.name(), changes_);
    commit();
  }
  void commit() override {
    if (!store_.finish(id_.name(), true))
      throw std::runtime_error("cannot commit: the branch is not prepared");
  }
  void rollback() override { (void)store_.finish(id_.name(), false); }
  [[nodiscard]] bool is_transient(const std::exception& e) const override {
    return std::string(e.what()) == "deadlock";
  }

 private:
  FakeStore& store_;
  const preparation id_;
  FakeStore::Changes changes_;
};

class FakeDatabase final : public database {
 public:
  explicit FakeDatabase(FakeStore& store) : store_(store) { ++alive; }
  ~FakeDatabase() override { --alive; }
  static inline std::atomic<int> alive{0};

  std::unique_ptr<branch> begin(const begin_request& request) override {
    store_.before_begin();
    return std::make_unique<FakeBranch>(store_, request.id);
  }
  void commit_prepared(const preparation& id) override { (void)store_.finish(id.name(), true); }
  void rollback_prepared(const preparation& id) override { (void)store_.finish(id.name(), false); }
  std::vector<prepared_branch> list_prepared() override {
    std::vector<prepared_branch> result;
    for (const auto& [name, age] : store_.ages()) {
      preparation id;
      if (preparation::parse(name, id)) result.push_back({id, age});
    }
    return result;
  }
  record::store* records() override { return store_.records; }
  bool try_run_exclusive(const std::function<void()>& task) override {
    task();
    return true;
  }

 private:
  FakeStore& store_;
};

class FakeResource final : public resource {
 public:
  FakeResource(client& owner, std::string name, FakeStore& store)
      : resource(owner, std::move(name), std::make_unique<FakeDatabase>(store)) {}

  FakeBranch& enlist(tx& transaction, access_mode mode = access_mode::read_write) {
    return static_cast<FakeBranch&>(branch_for(transaction, mode));
  }
};

}  // namespace vow::sdk
