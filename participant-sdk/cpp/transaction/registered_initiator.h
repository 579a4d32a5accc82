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

  void await_rollback(bool will_retry) override;

 private:
  // The progress of the rollback at the coordinator.
  enum class Rollback : std::uint8_t { not_requested, requested, awaited };

  void run_commit() override;
  void roll_back(bool was_open) override;

  [[nodiscard]] txn::Xid request_xid(const wire::BeginRegisteredRequest& request);
  // Unless the vote is accepted, ends the transaction and throws.
  void vote_for(const Enlisted& prepared);

  Rollback rollback_ = Rollback::not_requested;
};

}  // namespace vow::sdk
