// A process that acquires named locks and renews its lease as the SDK does. In each round it acquires one or
// two locks, reads the data that they protect, and writes it later without checking that it still holds them.
// It occasionally acquires a lock on behalf of a transaction, or revokes one as an operator would.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "tests/sim/coordinator/initiator.h"
#include "tests/sim/coordinator/lock_checker.h"

namespace vow::sim::coordinator {

class LockClient final : public Client {
 public:
  LockClient(const Environment& env, NodeId id, std::string name, const Timeouts& timeouts,
             LockChecker& checker, const Registry& registry, Random random);

  // Starts the final phase: two more rounds, in which no wait is abandoned.
  void finish() { rounds_left_ = 2; }
  [[nodiscard]] bool is_finished() const { return rounds_left_ == 0; }

 private:
  struct HeldLock {
    wire::AcquireLockRequest request;
    std::uint64_t token = 0;
    std::uint64_t read = 0;
  };

  void on_start() override { begin_round(); }
  void on_crash() override;

  // Sends a lock request. `done` receives nullopt unless a leader executed it.
  template <class RequestType, class ResponseType>
  void send(void (services::LockApi::*method)(const RequestType&, services::Callback<ResponseType>),
            const RequestType& request, const auto& done);
  [[nodiscard]] std::uint64_t now_ms() const { return own_clock_.now().monotonic_ms; }
  [[nodiscard]] bool is_lease_valid(std::int64_t lease) const {
    return lease == lease_ && now_ms() < lease_expiry_ms_;
  }
  void open_lease();
  void renew(std::int64_t lease);
  [[nodiscard]] wire::AcquireLockRequest draw_request();
  void begin_round();
  void send_extra_requests();
  void acquire(const wire::AcquireLockRequest& request);
  void end_round();
  void release(const wire::AcquireLockRequest& request);

  LockChecker& locks_;
  const Registry& registry_;
  MachineClock own_clock_;  // drifts within the tolerance of leases
  std::optional<std::uint32_t> rounds_left_;
  std::int32_t ttl_ms_ = 0;
  std::int64_t lease_ = 0;
  std::uint64_t lease_expiry_ms_ = 0;
  std::int64_t last_number_ = 0;
  std::set<std::int64_t> revoked_;
  std::vector<HeldLock> held_;
};

}  // namespace vow::sim::coordinator
