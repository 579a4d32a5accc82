// Interface for storing completed transactions and sagas. The history is informational: no decision depends
// on it, and no request waits for a write to it.
//
// All methods run on the loop. Replicated events arrive on every node with their log index, so that replay
// after a restart is idempotent. Unreplicated events, such as rollbacks, arrive only on the leader.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "coordinator/service/types/recent_sagas.h"
#include "coordinator/service/types/recent_transactions.h"
#include "coordinator/service/types/requests.h"
#include "coordinator/state/machine/command.h"
#include "thrift/gen/client/client_types.h"

namespace vow::services {

class HistorySink {
 public:
  virtual ~HistorySink() = default;

  // Records an applied command. `bytes` is its encoding in the log.
  virtual void applied(Index, std::uint64_t /*at_ms*/, const machine::Command&, std::string_view /*bytes*/) {}
  virtual void ended(Index, const RecentSagas::Finished&) {}
  virtual void finished(Index, std::uint64_t /*at_ms*/, const registered::Transaction&) {}
  // Records a gap: a snapshot advanced the state to this index.
  virtual void skipped_to(Index, std::uint64_t /*at_ms*/) {}

  // Leader only.
  virtual void rolled_back(const RecentTransactions::Entry&) {}
  virtual void attempted(const sagas::SagaId&, const std::string& /*name*/, const wire::AttemptInfo&) {}

  // `done` is called on the loop.
  // NOLINTNEXTLINE(performance-unnecessary-value-param): overrides take ownership of `done`
  virtual void search(const wire::SearchHistoryRequest&, HistoryCallback done) {
    done(wire::SearchHistoryResponse());
  }

  // Returns a sink that discards everything.
  [[nodiscard]] static HistorySink& none() {
    static HistorySink null_sink;
    return null_sink;
  }
};

}  // namespace vow::services
