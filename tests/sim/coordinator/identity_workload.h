// Processes that check their databases for one resource (coordinator/service/recovery/known_database.h): two agents
// and a service on the original, which fails over and may be restored once; an agent on a copy; and a stray service.
//
// The checks:
//
// - The original is accepted and has no finding, until it is restored.
// - Once the log has the table ID and a later position than the copy's, no later leader accepts the other databases.
// - A leader that accepts a database without a position that it has expected reports the loss.
// - Once the log has that finding, every later leader reports it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "tests/sim/coordinator/client.h"

namespace vow::sim::coordinator {

class IdentityWorkload {
 public:
  IdentityWorkload(const Client::Environment& env, const Client::Timeouts& timeouts, Random random);
  ~IdentityWorkload();

  // Ends the workload. A restore of the cluster does so too, because the cluster may then have forgotten the database.
  void stop() { is_stopped_ = true; }

 private:
  class Checker;

  struct Database {
    std::int64_t table_id = 0;
    std::int64_t position = 0;      // as a read shows it
    std::int64_t acknowledged = 0;  // by the synchronous standby
    std::uint64_t timeline = 0;     // grows with each failover and restore
  };

  void schedule_fault();
  // Returns whether a process on this database may run, without meeting one of the documented limits.
  [[nodiscard]] bool may_check(const Database& database) const;
  void observe(const services::NodeCoordinator& leader);
  void verify(const Database& database, const services::NodeCoordinator& leader,
              const wire::CheckDatabaseRequest& request, const wire::CheckDatabaseResponse& response);

  World& world_;
  Random random_;
  Database original_{.table_id = 70};
  Database copy_{.table_id = 70};
  Database stray_{.table_id = 71};
  std::vector<std::unique_ptr<Checker>> processes_;

  bool is_stopped_ = false;
  bool is_restored_ = false;
  bool is_remembered_ = false;  // the log has the confirmed ID and a position
  std::optional<Term> loss_replicated_in_;
};

}  // namespace vow::sim::coordinator
