// Finds branches that were left prepared in the databases, queries their outcomes and finishes them. While a
// coordinator is reachable, recovery alone finishes every branch; the other paths are only faster.
#pragma once

#include "participant-sdk/branch/phase_two.h"

namespace vow::sdk {

// Thread-safe.
class Recovery {
 public:
  using Resource = ResourceRegistry::Entry;

  Recovery(Runtime& runtime, CoordinatorSession& session, ResourceRegistry& resources, PhaseTwo& phase_two)
      : runtime_(runtime), session_(session), resources_(resources), phase_two_(phase_two) {}

  // Scans the resource periodically. Returns on shutdown or when the resource is being removed.
  void run(const Resource& resource);
  // Scans every resource once. Returns the sum of Scan::found.
  std::size_t scan_all();

 private:
  struct Scan {
    // This cluster's prepared branches of any age; 1 if the scan failed or another process is scanning.
    std::size_t found = 1;
    // The time until the next branch is old enough to be recovered.
    std::chrono::milliseconds next_due = std::chrono::milliseconds::max();
  };
  [[nodiscard]] Scan scan_exclusively(const Resource& resource);
  [[nodiscard]] Scan scan(const Resource& resource);
  [[nodiscard]] std::vector<database::prepared_branch> list_prepared(const Resource& resource,
                                                                     Connection& connection);
  void mark_finished_sagas(const std::string& resource, record::store& store, Connection& connection);
  void resolve_held(const Resource& resource);
  void resolve(const Resource& resource, const std::shared_ptr<Connection>& connection,
               const std::vector<preparation>& branches);

  Runtime& runtime_;
  CoordinatorSession& session_;
  ResourceRegistry& resources_;
  PhaseTwo& phase_two_;
  // The last saga queried for each resource, where the next batch starts. Guarded by the client mutex.
  std::map<std::string, std::string> saga_cursors_;
};

}  // namespace vow::sdk
