// Serves participant sessions on the leader. It passes their polls and reports to Delivery, and routes the
// output of Delivery to the waiting polls and to the transaction and saga services.
#pragma once

#include <map>

#include "coordinator/service/recovery/recovery_service.h"
#include "coordinator/service/router/txn_router.h"
#include "coordinator/service/saga/saga_service.h"
#include "coordinator/service/txn/deadlock_detector.h"

namespace vow::services {

class SessionService final : public SessionApi {
 public:
  // The time after the expiry of a session in which a live client can close it through its new one.
  static constexpr std::uint64_t retire_delay_ms = 1'500;
  static_assert(retire_delay_ms < RecoveryService::release_delay_ms);

  SessionService(LeaderContext& leader, TxnService& transactions, SagaService& sagas, TxnRouter& router)
      : leader_(leader), transactions_(transactions), sagas_(sagas), router_(router) {}

  Result<OpenSessionResponse, Error> open_session(const OpenSessionRequest& request) override;
  void close_session(txn::SessionNumber session) override;
  void on_disconnect(txn::SessionNumber session, std::uint64_t connection_id) override;
  void poll(const PollRequest& poll, PollCallback done) override;
  void report(txn::SessionNumber session, const Report& report) override;
  Result<wire::FindDeadlocksResponse, Error> find_deadlocks(txn::SessionNumber session,
                                                            std::vector<wire::LockWait> waits) override;
  Result<wire::ReconcileResponse, Error> reconcile(const ReconcileRequest& request) override {
    return recovery_.reconcile(request);
  }
  Result<wire::CheckDatabaseResponse, Error> check_database(const CheckDatabaseRequest& request) override {
    return recovery_.check_database(request);
  }

  // Ends the polls that are cancelled or outdated, retires lost sessions, and expires scan reports.
  void tick();
  // Takes the output of Delivery and dispatches it.
  void deliver();
  [[nodiscard]] const DeadlockDetector& deadlocks() const { return deadlocks_; }
  [[nodiscard]] RecoveryService& recovery() { return recovery_; }
  [[nodiscard]] const ScanReports& scan_reports() const { return recovery_.reports(); }

 private:
  struct Poll {
    txn::SessionNumber session;
    PollCallback done;
    bool may_wait = true;  // false if an overloaded node has cancelled the wait, rather than the client
    std::optional<bool> drained;  // as the client knows it
  };
  // A session that has expired, and that its client may still close.
  struct LostSession {
    Delivery::ExpiredSession session;
    std::uint64_t retire_at_ms = 0;
  };

  void collect_lost_sessions();
  void retire_lost_sessions();
  [[nodiscard]] std::optional<Error> check_limits(const OpenSessionRequest& request);
  // Checks that the client is within its share of a limit before it takes the last unit of `amount`. `added`
  // is the part of the amount by which the total grows.
  [[nodiscard]] std::optional<Error> check_share(const OpenSessionRequest& request, Limit limit,
                                                 std::size_t amount, std::size_t added);
  [[nodiscard]] Result<PollResponse, Error> make_response(Delivery::PollResult poll);

  LeaderContext& leader_;
  TxnService& transactions_;
  SagaService& sagas_;
  TxnRouter& router_;
  DeadlockDetector deadlocks_{leader_.ledger};
  RecoveryService recovery_{leader_, router_};
  std::map<PollToken, Poll> polls_;
  PollToken last_poll_;
  std::map<txn::SessionNumber, LostSession> lost_;
};

}  // namespace vow::services
