// Who keeps what has ended on disk, for people: a port. Nothing is ever decided by it, and nobody waits for it.
//
// It is told on the loop. What replicas apply reaches it on every node, with the number of the log's entry, so that an entry
// that is applied again after a restart changes nothing. What is in no log, such as rollbacks, it is told by the leader.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "coordinator/service/types/recent_sagas.h"
#include "coordinator/service/types/recent_transactions.h"
#include "coordinator/service/types/requests.h"
#include "coordinator/state/machine/command.h"
#include "thrift/gen/client/client_types.h"

namespace vow::services {

class History {
 public:
  virtual ~History() = default;

  // To be called for each command. `bytes` are the same, as the log has them.
  virtual void applied(Index, std::uint64_t /*at_ms*/, const machine::Command&, std::string_view /*bytes*/) {}
  virtual void ended(Index, const RecentSagas::Ended&) {}
  // The state has come to this entry by a snapshot. What was applied on the way is not known here.
  virtual void skipped_to(Index, std::uint64_t /*at_ms*/) {}

  // As leader.
  virtual void rolled_back(const RecentTransactions::Ended&) {}
  virtual void attempted(const sagas::SagaId&, const std::string& /*name*/, const wire::AttemptShown&) {}

  // `done` is called on the loop.
  virtual void search(const wire::SearchHistory&, HistoryDone done) { done(wire::History()); }

  // One that keeps nothing, as this class itself does.
  [[nodiscard]] static History& none() {
    static History nothing;
    return nothing;
  }
};

}  // namespace vow::services
