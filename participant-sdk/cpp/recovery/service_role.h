// The role of an application toward a resource whose branches it runs itself.
#pragma once

#include <atomic>

#include "participant-sdk/cpp/branch/resource_role.h"

#include "vow/database.h"

namespace vow::sdk {

class ServiceRole final : public ResourceRole {
 public:
  ServiceRole(database& db, const std::atomic<bool>& has_actions) : db_(db), has_actions_(has_actions) {}

  [[nodiscard]] bool is_served_in(std::uint32_t /*cluster_id*/) const override { return true; }
  [[nodiscard]] bool try_execute(const wire::Command&, wire::Report&) override { return false; }

  // Scans under a lock in the database, so that the instances of a service do not repeat each other's work.
  [[nodiscard]] bool try_scan(const ScanSteps& steps, Identity&) override {
    return db_.try_run_exclusive(steps.scan);
  }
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

  database& db_;
  const std::atomic<bool>& has_actions_;
};

}  // namespace vow::sdk
