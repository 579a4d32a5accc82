// The initiator of a native transaction, which the coordinator learns of only from its first vote or request.
//
// The commit request lists every prepared branch, and the coordinator commits exactly those. A branch whose response
// never reached the initiator is in no list, and so is rolled back, even if it has voted.
#pragma once

#include <string>
#include <vector>

#include "participant-sdk/cpp/transaction/initiator.h"
#include "participant-sdk/cpp/transaction/parts/named_locks.h"

namespace vow::sdk {

class NativeInitiator final : public Initiator {
 public:
  // Begins a transaction on `target`. Waits for a session. Throws unavailable or misuse.
  NativeInitiator(ClientCore& core, std::string name, const run_options& options, const Target& target);
  ~NativeInitiator() override { roll_back_if_active(); }

  std::uint64_t take_lock(std::string_view name, const lock_options& options) override;
  std::string start_saga(wire::NewSaga saga, bool on_home) override;

 private:
  [[nodiscard]] bool is_known_elsewhere(const Gate::Lock&) const override { return is_xid_exposed_; }
  void run_commit() override;
  void roll_back(bool was_open) override;
  [[nodiscard]] bool must_await_rollback(Sequel sequel) const override;

  // Returns whether the transaction commits in one phase, and if so, changes its xid.
  [[nodiscard]] bool choose_one_phase();
  void commit_two_phase();
  [[nodiscard]] wire::CommitRequest commit_request(const std::vector<Enlisted*>& prepared) const;
  // Returns whether a saga is involved, which requires a decision even without branches.
  [[nodiscard]] bool involves_saga() const { return !sagas_.empty() || is_saga_step(); }

  NamedLocks locks_{context_};
  std::vector<wire::NewSaga> sagas_;  // started by the commit
};

}  // namespace vow::sdk
