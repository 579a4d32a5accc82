// Reports the branches that are prepared in the databases to the coordinator, and executes its instructions. While a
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
  // Scans every resource once. Returns the number of this cluster's prepared branches, plus 1 for each incomplete scan.
  std::size_t scan_all();

 private:
  // The state that one scan of a resource passes to the next.
  struct State {
    std::string scan_error;
    std::map<std::string, std::string> branch_errors;  // by name
    std::string last_saga;                             // where the next batch of sagas starts
    std::size_t found = 0;                             // see scan_all()
    std::chrono::milliseconds delay{0};                // until the next scan
    bool has_repaired = false;                         // the last scan has finished a branch that it reported
    bool may_delete_rows = false;                      // according to the last call
    int startup_scans = 3;                             // remaining scans that wait for young branches
  };
  using Found = std::vector<wire::FoundBranch>;
  void try_scan(const Resource& resource, State& state);
  void scan(const Resource& resource, State& state);
  // Sends the branches in pages and executes the instructions. `is_scan` means that they are all prepared branches
  // of the resource. Returns the xids whose rows may expire.
  std::vector<std::string> reconcile(const Resource& resource, State& state, const Found& found,
                                     bool is_scan);
  // Returns true if the branch is finished.
  bool finish(const Resource& resource, State& state, const std::string& name, bool commits);

  Runtime& runtime_;
  CoordinatorSession& session_;
  ResourceRegistry& resources_;
  PhaseTwo& phase_two_;
};

}  // namespace vow::sdk
