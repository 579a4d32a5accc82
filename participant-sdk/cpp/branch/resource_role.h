// The duties of this process toward one resource.
//
// A process may be connected to another database than the resource's, or to a copy. A prepared branch is missing there,
// and so looks as if it had been rolled back. A service and an agent have different evidence of their database, so the
// SDK leaves each step that depends on it to this interface. ServiceRole implements it for applications.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "common/rpc/client.h"

namespace vow::sdk {

// Thread-safe.
class ResourceRole {
 public:
  // The database's identity, which one scan passes to the next.
  struct Identity {
    std::int64_t table_id = 0;  // 0 if it is unknown
    bool is_requested = false;  // a leader has asked for the table ID
    bool is_rejected = false;   // a cluster has rejected the database
  };
  // The operations of recovery, from which try_scan() chooses.
  struct ScanSteps {
    // Reports all unfinished branches, finishes those that have an outcome, and removes expired rows.
    std::function<void()> scan;
    // Finishes the old prepared branches. Reads no table, and clears no finding.
    std::function<void()> finish_orphans;
  };

  ResourceRole() = default;
  ResourceRole(const ResourceRole&) = delete;
  ResourceRole& operator=(const ResourceRole&) = delete;
  virtual ~ResourceRole() = default;

  // Returns true if the session with this cluster may announce the resource. Called under the client mutex.
  [[nodiscard]] virtual bool is_served_in(std::uint32_t cluster_id) const = 0;
  // Throws if a cluster has rejected the database. Does not wait.
  virtual void throw_if_rejected() const {}
  // Throws unless the cluster of this transaction accepts the database. Checks it first, if that has not been done yet.
  virtual void require_database(std::string_view /*xid*/) {}
  // Executes a command for a branch, or returns false to leave it to PhaseTwo. Throws unless the command may be
  // reported as completed.
  [[nodiscard]] virtual bool try_execute(const wire::Command& command, wire::Report& report) = 0;

  // Returns true if it has called `steps.scan`.
  [[nodiscard]] virtual bool try_scan(const ScanSteps& steps, Identity& identity) = 0;
  // Reads the evidence of the database's identity. A scan calls it after it has listed the branches.
  virtual void identify(Identity& identity) = 0;
  // Adds this process's view of the database to a request for a cluster.
  virtual void describe(wire::ReconcileRequest& request, std::uint32_t cluster_id, bool is_scan) = 0;
  // Handles a cluster's final response to a scan that carried `table_id`. Does not throw.
  virtual void on_scan(std::uint32_t cluster_id, std::int64_t table_id,
                       const rpc::CallResult<wire::ReconcileResponse>& response) = 0;

  // Returns whether to scan again as soon as a young branch is old enough to be taken over. `is_foreign_row` is true
  // for a barrier row that this process cannot finish, and `is_starting` during the first scans of a session.
  [[nodiscard]] virtual bool awaits_young_branch(bool is_foreign_row, bool is_starting) const = 0;
  // Returns whether rows that belong to no cluster may expire, although no cluster has accepted the scan.
  [[nodiscard]] virtual bool owns_database() const = 0;
  // Returns whether this process removes the step rows of finished sagas.
  [[nodiscard]] virtual bool expires_step_rows() const = 0;
};

}  // namespace vow::sdk
