// Starts sagas outside the transactions of applications, expires their idempotency keys, and delivers
// signals.
//
// A start is a transaction without branches, which the leader begins and commits itself. The state machine
// rejects its decision if the key is taken, and the caller then receives the saga that has the key.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/service/saga/saga_service.h"

namespace vow::services {

class SagaStarter final : public SagaStartApi {
 public:
  // The arguments must outlive this object.
  SagaStarter(LeaderContext& leader, TxnService& transactions, SagaService& saga_service)
      : leader_(leader), transactions_(transactions), sagas_(saga_service) {}

  void start_saga(StartSagaRequest request, SagaStatusCallback done) override;
  void signal_saga(SignalRequest request, Callback<wire::SignalResponse> done) override;

  // Must be called for every applied command, even if it had no effect.
  void on_applied(const machine::Command& command);
  void tick();
  // Completes the waiting signals when leadership is lost. Starts wait in the other two services.
  void shutdown() { abandon_signals(true); }

 private:
  // The parts of a start request that its response needs.
  struct Start {
    std::string principal;
    std::optional<sagas::StartKey> key;
    std::uint32_t wait_ms = 0;
    SagaStatusCallback done;
  };
  // Responds with the saga that has the request's key, or with a conflict. Returns false if no saga has the
  // key.
  [[nodiscard]] bool respond_if_duplicate(const Start& start);
  // Returns an error if another cluster may know a key that this one lacks. `owner` is the cluster that the
  // key names.
  [[nodiscard]] std::optional<Error> check_key_owner(std::optional<std::uint32_t> owner,
                                                     bool is_generated) const;
  [[nodiscard]] std::optional<Error> check_new_saga(const sagas::Definition& definition);
  void on_decided(const sagas::SagaId& id, const Start& start, const txn::Response& response);
  void await_outcome(const sagas::SagaId& id, const Start& start, bool is_duplicate);

  // Signals (saga_signals.cc). At most one record is in flight for each saga and name.
  struct SignalCall {
    bool is_proposer = false;
    Callback<wire::SignalResponse> done;
  };
  struct PendingSignal {
    std::string body;
    std::vector<SignalCall> calls;
  };
  void on_signal_applied(const sagas::SignalSaga& record);
  // Responds to the cancelled calls, or to all calls, that their outcome is unknown.
  void abandon_signals(bool is_all);

  LeaderContext& leader_;
  TxnService& transactions_;
  SagaService& sagas_;
  std::map<std::pair<sagas::SagaId, std::string>, PendingSignal> signals_;
  bool is_expiring_ = false;  // an ExpireKeys command is in flight
};

}  // namespace vow::services
