// Serves participant sessions on the leader. It passes their polls and reports to Delivery, and routes the output of
// Delivery to the waiting polls and to the transaction and saga services.
#pragma once

#include <unordered_map>

#include "coordinator/service/saga/saga_service.h"
#include "coordinator/service/txn/deadlock_detector.h"

namespace vow::services {

class SessionService final : public SessionApi {
 public:
  SessionService(std::size_t sessions_max, LeaderContext& leader, TxnService& transactions,
                 SagaService& sagas)
      : sessions_max_(sessions_max), leader_(leader), transactions_(transactions), sagas_(sagas) {}

  Result<SessionOpened, Problem> open_session(const OpenSession& request) override;
  void close_session(txn::SessionNumber session) override;
  void cut_off(txn::SessionNumber session, std::uint64_t over) override;
  void poll(const Poll& poll, PollDone done) override;
  void report(txn::SessionNumber session, const Report& report) override;
  Result<wire::Deadlocks, Problem> find_deadlocks(txn::SessionNumber session,
                                                  std::vector<wire::Wait> waits) override;

  // Takes the output of Delivery and dispatches it.
  void deliver();
  [[nodiscard]] const Deadlocks& deadlocks() const { return deadlocks_; }

 private:
  [[nodiscard]] Result<Polled, Problem> response_to(Delivery::Answered poll);

  const std::size_t sessions_max_;
  LeaderContext& leader_;
  TxnService& transactions_;
  SagaService& sagas_;
  Deadlocks deadlocks_;
  std::unordered_map<PollToken, PollDone> polls_;
  PollToken last_poll_;
};

}  // namespace vow::services
