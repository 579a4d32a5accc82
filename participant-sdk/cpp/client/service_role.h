// The role of an application toward a resource whose branches it runs itself.
#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "participant-sdk/cpp/branch/resource_role.h"
#include "participant-sdk/cpp/core/client_core.h"

#include "vow/database.h"

namespace vow::sdk {

class ServiceRole final : public ResourceRole {
 public:
  ServiceRole(ClientCore& core, std::string name, database& db, const std::atomic<bool>& has_actions);

  // The resource is announced before its first check, so that a start needs only one session.
  [[nodiscard]] bool is_served_in(std::uint32_t cluster_id) const override;
  void throw_if_rejected() const override;
  void require_database(std::string_view xid) override;
  [[nodiscard]] bool try_execute(const wire::Command& command, wire::Report& report) override;

  [[nodiscard]] bool try_scan(const ScanSteps& steps, Identity& identity) override;
  void identify(Identity& identity) override;
  void describe(wire::ReconcileRequest& request, std::uint32_t /*cluster_id*/, bool /*is_scan*/) override {
    request.write_error = db_.write_error();
  }
  void on_scan(std::uint32_t, std::int64_t, const rpc::CallResult<wire::ReconcileResponse>&) override {}

  // A busy service always has young branches. Only after its start or a reconnect are they likely to be orphans.
  [[nodiscard]] bool awaits_young_branch(bool /*is_foreign_row*/, bool is_starting) const override {
    return is_starting;
  }
  [[nodiscard]] bool owns_database() const override { return true; }
  [[nodiscard]] bool expires_step_rows() const override { return has_actions_; }

 private:
  [[nodiscard]] std::int64_t read_table_id(bool is_requested) const;
  [[nodiscard]] bool has_identity() const {
    return db_.records() != nullptr && db_.records()->has_identity();
  }
  // Returns the cause of a rejection, an empty string for an acceptance, or nothing before the first check.
  [[nodiscard]] std::optional<std::string> verdict_of(std::uint32_t cluster_id) const;
  // Checks the database, and stores the verdict. Throws if there is none. The caller must hold `check_mutex_`.
  void check(CoordinatorSession& session);
  // Throws if a new connection leads to a database that a cluster rejects, as it may after a change in DNS.
  void check_connection(const record::store::identity_reader& read);

  ClientCore& core_;
  const std::string name_;
  database& db_;
  const std::atomic<bool>& has_actions_;

  std::mutex check_mutex_;    // held during a check, so that its verdict cannot overwrite a later one
  mutable std::mutex mutex_;  // guards the two maps; never held during a call of the client
  std::map<std::uint32_t, std::string> verdicts_;  // by cluster ID
  std::map<std::uint32_t, wire::DatabaseState>
      baselines_;                          // what every connection to the accepted database shows
  std::atomic<bool> is_rejected_ = false;  // by any cluster
};

}  // namespace vow::sdk
