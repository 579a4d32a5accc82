// The initiator of a registered transaction, which Seata's clients can join.
//
// Those clients register their branches with the coordinator directly, so this process never sees them, and its commit
// request lists no branches. The commit covers every branch whose vote was accepted, even if its request then failed.
// For the same reason, any failure must roll back the whole transaction at the coordinator, whatever this process
// knows of. docs/internals/participant-protocol.md specifies the safeguards.
#pragma once

#include <string>

#include "common/types/xid.h"
#include "participant-sdk/cpp/transaction/initiator.h"

namespace vow::sdk {

class RegisteredInitiator final : public Initiator {
 public:
  // Begins a transaction on the home. Waits for a session. Throws unavailable or misuse.
  RegisteredInitiator(ClientCore& core, std::string name, const run_options& options);
  ~RegisteredInitiator() override { roll_back_if_active(); }

 private:
  void run_commit() override;
  void roll_back(bool was_open) override;
  // The writes of an AT branch stay visible and locked until they are undone, so the application could otherwise read them.
  [[nodiscard]] bool must_await_rollback(Sequel) const override { return has_requested_rollback_; }

  [[nodiscard]] txn::Xid request_xid(const wire::BeginRegisteredRequest& request);
  // Unless the vote is accepted, ends the transaction and throws.
  void vote_for(const Enlisted& prepared);

  bool has_requested_rollback_ = false;
};

}  // namespace vow::sdk
