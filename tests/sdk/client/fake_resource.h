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
class Shelf {
 public:
  // The age reported for prepared branches: always an hour, so that recovery considers them immediately even
  // while they are in use, or the actual age.
  enum class Ages : std::uint8_t { an_hour, as_they_are };
  explicit Shelf(Ages ages = Ages::an_hour) : ages_(ages) {}

  // Number of times that the prepared branches were listed.
  mutable std::atomic<int> looks{0};
  // Whether branches support one-phase commit.
  std::atomic<bool> commits_alone{false};
  // Returns the xid of the last one-phase commit.
  [[nodiscard]] std::string last_alone() const {
    const std::lock_guard lock(mutex_);
    return last_alone_;
  }
  void recorded_alone(const std::string& xid) {
    const std::lock_guard lock(mutex_);
    last_alone_ = xid;
  }

  enum class Step : std::uint8_t { work, prepare, prepared, commit, rollback };
  // Hook that runs before each step and prevents it by throwing. Step::prepared runs after the branch is
  // durable.
  using Fault = std::function<void(Step step, const std::string& name)>;

  void fails(Fault fault) {
    const std::lock_guard lock(mutex_);
    fault_ = std::move(fault);
  }
  [[nodiscard]] int stock(const std::string& thing) const {
    const std::lock_guard lock(mutex_);
    const auto at = stock_.find(thing);
    return at == stock_.end() ? 0 : at->second;
  }
  [[nodiscard]] std::size_t prepared() const {
    const std::lock_guard lock(mutex_);
    return prepared_.size();
  }

  using Changes = std::map<std::string, int>;
  void step(Step step, const std::string& name) {
    Fault fault;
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
  // Commits or rolls back a prepared branch. Returns false if the branch does not exist.
  bool end(const std::string& name, bool committed) {
    step(committed ? Step::commit : Step::rollback, name);
    const std::lock_guard lock(mutex_);
    const auto at = prepared_.find(name);
    if (at == prepared_.end()) return false;
    if (committed) {
      for (const auto& [thing, change] : at->second.changes) stock_[thing] += change;
    }
    prepared_.erase(at);
    return true;
  }
  // Returns the age of each prepared branch by name.
  [[nodiscard]] std::map<std::string, std::chrono::milliseconds> ages() const {
    ++looks;
    const std::lock_guard lock(mutex_);
    std::map<std::string, std::chrono::milliseconds> all;
    for (const auto& [name, prepared] : prepared_) {
      const auto age = std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - prepared.at);
      all[name] = ages_ == Ages::an_hour ? std::chrono::hours(1) : age;
    }
    return all;
  }

 private:
  using Clock = std::chrono::steady_clock;
  struct Prepared {
    Changes changes;
    Clock::time_point at;
  };

  const Ages ages_;
  mutable std::mutex mutex_;  // guards the members below
  Fault fault_;
  std::string last_alone_;
  std::map<std::string, int> stock_;
  std::map<std::string, Prepared> prepared_;
};

class ShelfBranch final : public branch {
 public:
  ShelfBranch(Shelf& on, const preparation& as) : on_(on), as_(as) { ++alive; }
  ~ShelfBranch() override { --alive; }
  static inline std::atomic<int> alive{0};

  void add(const std::string& thing, int change) {
    on_.step(Shelf::Step::work, as_.name());
    changes_[thing] += change;
  }
  [[nodiscard]] int added(const std::string& thing) { return changes_[thing]; }
  ballot prepare() override {
    if (changes_.empty()) return ballot::read_only;
    on_.prepare(as_.name(), changes_);
    return ballot::prepared;
  }
  [[nodiscard]] bool can_commit_alone() const override { return on_.commits_alone; }
  void commit_alone(const preparation& recorded_as) override {
    on_.recorded_alone(recorded_as.xid);
    on_.prepare(as_.name(), changes_);
    commit();
  }
  void commit() override {
    if (!on_.end(as_.name(), true)) throw std::runtime_error("cannot commit: the branch is not prepared");
  }
  void rollback() override { (void)on_.end(as_.name(), false); }
  [[nodiscard]] bool is_transient(const std::exception& what) const override {
    return std::string(what.what()) == "deadlock";
  }

 private:
  Shelf& on_;
  const preparation as_;
  Shelf::Changes changes_;
};

class ShelfDatabase final : public database {
 public:
  explicit ShelfDatabase(Shelf& on) : on_(on) { ++alive; }
  ~ShelfDatabase() override { --alive; }
  static inline std::atomic<int> alive{0};

  std::unique_ptr<branch> begin(const beginning& how) override {
    return std::make_unique<ShelfBranch>(on_, how.as);
  }
  void commit_prepared(const preparation& which) override { (void)on_.end(which.name(), true); }
  void rollback_prepared(const preparation& which) override { (void)on_.end(which.name(), false); }
  std::vector<found> list_prepared() override {
    std::vector<found> all;
    for (const auto& [name, age] : on_.ages()) {
      preparation which;
      if (preparation::parse(name, which)) all.push_back({which, age});
    }
    return all;
  }
  bool alone(const std::function<void()>& task) override {
    task();
    return true;
  }

 private:
  Shelf& on_;
};

class ShelfResource final : public resource {
 public:
  ShelfResource(client& of, std::string name, Shelf& on)
      : resource(of, std::move(name), std::make_unique<ShelfDatabase>(on)) {}

  ShelfBranch& in(tx& transaction) { return static_cast<ShelfBranch&>(branch_in(transaction)); }
};

}  // namespace vow::sdk
