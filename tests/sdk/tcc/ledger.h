// The database interface and the fixture shared by the action contract tests.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/types/xid.h"
#include "participant-sdk/cpp/tcc/actions.h"
#include "tests/sdk/support/error_text.h"

namespace vow::sdk {

// A database with one account, shared by several simulated processes.
class Ledger {
 public:
  virtual ~Ledger() = default;
  // Opens the branch table as another process would. Rows of finished branches expire after `retention`.
  virtual std::shared_ptr<record::store> open(std::chrono::milliseconds retention) = 0;
  // Adds `amount` to the balance in the local transaction `handle`.
  virtual void add(void* handle, int amount) = 0;
  virtual int balance() = 0;
  // Returns the state of the branch's row, such as "prepared", or an empty string if there is no row.
  virtual std::string row_state(const preparation& id) = 0;
};

class ActionsContract : public ::testing::TestWithParam<std::unique_ptr<Ledger> (*)()> {
 protected:
  using milliseconds = std::chrono::milliseconds;
  static constexpr std::uint32_t cluster_id = 7;

  preparation branch(std::uint64_t nonce = 1, milliseconds time_to_deadline = milliseconds(60'000)) const {
    txn::Xid xid;
    xid.cluster_id = cluster_id;
    xid.epoch = 1;
    xid.term = 3;
    xid.begin_ms = static_cast<std::uint64_t>(
        std::chrono::ceil<milliseconds>(start_time_ + time_to_deadline).count() - 1'000);
    xid.timeout_s = 1;
    xid.session = 5;
    xid.sequence = sequence_;
    return {txn::to_string(xid), "-branch", nonce};
  }
  ActionsContract() {
    ++sequence_;
    store_->create_table();
    store_->create_table();
    start_time_ = std::chrono::system_clock::now().time_since_epoch();
  }

  // Returns a TCC action whose try debits `amount` and whose cancel refunds it. Confirms and cancels are
  // counted.
  ActionDefinition debit_action(int amount) {
    const auto take = [this, amount](void* handle, const branch_info&, std::string&) {
      ledger_->add(handle, -amount);
    };
    const auto confirm = [this](void*, const branch_info&, std::string&) { ++confirmed_; };
    const auto cancel = [this, amount](void* handle, const branch_info&, std::string&) {
      ledger_->add(handle, amount);
      ++cancelled_;
    };
    return {.name = "take",
            .kind = record::kind::tcc,
            .on_try = take,
            .on_confirm = confirm,
            .on_cancel = cancel};
  }
  std::unique_ptr<vow::branch> begin_action(const preparation& id, std::string_view payload = {}) {
    return begin_action_in(actions_, id, payload);
  }
  static std::unique_ptr<vow::branch> begin_action_in(Actions& actions, const preparation& id,
                                                      std::string_view payload = {}) {
    return actions.begin(actions.find("take"), id, payload);
  }
  template <class Work>
  static void run_on_threads(int count, Work work) {
    std::vector<std::jthread> threads;
    for (int i = 0; i < count; ++i) threads.emplace_back([&work, i] { work(i); });
  }

  static inline std::uint32_t sequence_ = 0;
  const std::unique_ptr<Ledger> ledger_ = GetParam()();
  const std::shared_ptr<record::store> store_ = ledger_->open(milliseconds(3'600'000));
  Actions actions_{&*store_};
  std::chrono::nanoseconds start_time_{};
  std::atomic<int> confirmed_ = 0;
  std::atomic<int> cancelled_ = 0;
};

}  // namespace vow::sdk
