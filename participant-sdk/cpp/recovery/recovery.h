// Reports the branches that are prepared in the databases to the coordinator, and executes its instructions.
// While a coordinator is reachable, recovery alone finishes every branch; the other paths are only faster.
#pragma once

#include "participant-sdk/cpp/branch/phase_two.h"

namespace vow::sdk {

// Thread-safe.
class Recovery {
 public:
  using Resource = ResourceRegistry::Entry;

  Recovery(Runtime& runtime, Clusters& clusters, ResourceRegistry& resources, PhaseTwo& phase_two)
      : runtime_(runtime), clusters_(clusters), resources_(resources), phase_two_(phase_two) {}

  // Scans the resource periodically. Returns on shutdown or when the resource is being removed.
  void run(const Resource& resource);
  // Scans every resource once. Returns the number of the configured clusters' prepared branches, plus 1 for
  // each incomplete scan.
  std::size_t scan_all();

 private:
  // The state that one scan of a resource passes to the next.
  struct State {
    std::string scan_error;
    ResourceRole::Identity identity;
    std::optional<record::store::outbox_summary> outbox;
    std::map<std::string, std::string> branch_errors;  // by name
    std::size_t found = 0;                             // see scan_all()
    std::chrono::milliseconds delay{0};                // until the next scan
    bool has_repaired = false;                         // the last scan has finished a branch that it reported
    bool has_expiry_backlog = false;                   // the last scan could not remove all expired rows
    int startup_scans = 3;                             // remaining scans that wait for young branches
  };
  using Found = std::vector<wire::FoundBranch>;
  // The part of a reconciliation that concerns one cluster.
  struct Share {
    Found branches;
    std::vector<std::string> expired;           // the xids whose rows may expire
    std::map<std::string, std::string> errors;  // by name
    std::size_t found = 0;
    bool has_finished_any = false;
    bool may_delete_rows = false;
    bool wants_table_id = false;
    bool is_other_database = false;
    std::int64_t finished_before = 0;
  };
  // The rows that may expire, for each cluster that has responded without keep_rows.
  using Consents = std::map<CoordinatorSession*, record::store::expiry_scope>;

  // Reconciles the unclaimed branches of this process, scans the resource, and sets `state.delay`.
  void run_round(const Resource& resource, State& state);
  void try_scan(const Resource& resource, State& state);
  void scan(const Resource& resource, State& state);
  // Reconciles the listed branches that have reached the minimum age. Returns whether there are any.
  // `finished_earlier` is the count of this process's finished branches before the listing.
  [[nodiscard]] bool reconcile_orphans(const Resource& resource, State& state,
                                       const std::vector<database::prepared_branch>& listed,
                                       std::uint64_t finished_earlier);
  // Sets `state.outbox`. Returns its error instead of throwing it, because the branches must be finished
  // anyway.
  [[nodiscard]] static std::exception_ptr read_outbox(record::store& store, State& state);
  // Sends each branch to its own cluster, to all clusters in parallel. `is_scan` means that they are all
  // prepared branches of the resource.
  Consents reconcile(const Resource& resource, State& state, const Found& found, bool is_scan);
  // Sends the share in pages and executes the instructions.
  void reconcile_share(CoordinatorSession& session, const Resource& resource, const State& state,
                       Share& share, bool is_scan);
  // Executes the coordinator's instruction for one branch.
  void apply_resolution(const Resource& resource, Share& share, const std::string& name,
                        const wire::BranchResolution& resolution);
  // Removes expired rows of the session's cluster; see record::store::remove_expired().
  [[nodiscard]] bool remove_expired(CoordinatorSession& session, const record::store::expiry_scope& scope,
                                    const Resource& resource, const State& state);
  void finish(const Resource& resource, Share& share, const std::string& name, bool commits);

  Runtime& runtime_;
  Clusters& clusters_;
  ResourceRegistry& resources_;
  PhaseTwo& phase_two_;
  ThreadPool helpers_{64};  // has no threads with one cluster
};

}  // namespace vow::sdk
