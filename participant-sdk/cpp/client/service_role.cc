#include "participant-sdk/cpp/client/service_role.h"

#include <algorithm>

#include "common/errors/codes.h"
#include "participant-sdk/cpp/recovery/database_check.h"
#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

ServiceRole::ServiceRole(ClientCore& core, std::string name, database& db,
                         const std::atomic<bool>& has_actions)
    : core_(core), name_(std::move(name)), db_(db), has_actions_(has_actions) {
  if (has_identity()) db_.records()->on_new_connection([this](const auto& read) { check_connection(read); });
}

bool ServiceRole::is_served_in(std::uint32_t cluster_id) const {
  return verdict_of(cluster_id).value_or("").empty();
}

std::optional<std::string> ServiceRole::verdict_of(std::uint32_t cluster_id) const {
  const std::lock_guard lock(mutex_);
  const auto found = verdicts_.find(cluster_id);
  return found == verdicts_.end() ? std::nullopt : std::optional(found->second);
}

void ServiceRole::throw_if_rejected() const {
  if (!is_rejected_) return;

  const std::lock_guard lock(mutex_);
  for (const auto& [cluster_id, cause] : verdicts_) {
    if (!cause.empty()) throw database_rejected(name_, cause);
  }
}

void ServiceRole::require_database(std::string_view xid) {
  CoordinatorSession* const session = has_identity() ? core_.clusters().of(xid) : nullptr;
  if (session != nullptr && !verdict_of(session->cluster_id())) {
    const std::lock_guard lock(check_mutex_);
    if (!verdict_of(session->cluster_id())) check(*session);  // unless the previous holder has just done so
  }
  throw_if_rejected();
}

void ServiceRole::check(CoordinatorSession& session) {
  wire::CheckDatabaseRequest request;
  request.resource = name_;
  request.was_accepted = verdict_of(session.cluster_id()) == "";

  // A failover may lose the positions that the cluster has not confirmed.
  wire::DatabaseState baseline;
  const auto read = [&](const wire::CheckDatabaseResponse& first, wire::CheckDatabaseRequest&) {
    record::store::identity found = db_.records()->identify(static_cast<std::uint32_t>(first.cluster_id));
    baseline.table_id = found.table_id;
    baseline.position = std::min(found.position, first.expected.position);
    return found;
  };
  const auto verdict = check_database(core_, session, request, read, std::stop_token());

  // Without the right to serve the resource, the vote fails too, with an error that names the missing grant.
  if (!verdict && is_denial(verdict.error().server_error())) return;
  if (!verdict) throw no_coordinator("the check of " + name_, verdict.error().message());

  std::unique_lock lock(mutex_);
  const std::string previous = std::exchange(verdicts_[session.cluster_id()], *verdict);
  if (verdict->empty()) baselines_[session.cluster_id()] = baseline;
  is_rejected_ = std::ranges::any_of(verdicts_, [](const auto& entry) { return !entry.second.empty(); });
  lock.unlock();

  if (previous.empty() == verdict->empty()) return;
  if (verdict->empty()) {
    core_.log(log_level::info, "the cluster accepts the database of " + name_ + " again");
  } else {
    core_.log(log_level::error, database_rejected(name_, *verdict).what());
  }
  core_.resources().announce();
}

void ServiceRole::check_connection(const record::store::identity_reader& read) {
  for (CoordinatorSession& session : core_.clusters().sessions()) {
    std::unique_lock lock(mutex_);
    const wire::DatabaseState baseline = baselines_[session.cluster_id()];
    lock.unlock();
    if (baseline.table_id <= 0) continue;

    const record::store::identity found = read(session.cluster_id());
    const bool is_current = found.table_id == baseline.table_id && found.position >= baseline.position;
    if (is_current || found.table_id == 0) continue;

    // The cluster may have accepted another database since the last check.
    wire::CheckDatabaseRequest request;
    request.resource = name_;
    const auto read_again = [&](const auto& /*first*/, auto& /*second*/) {
      return read(session.cluster_id());
    };
    const auto verdict = check_database(core_, session, request, read_again, std::stop_token());

    if (!verdict) throw no_coordinator("the check of " + name_, verdict.error().message());
    if (!verdict->empty()) throw database_rejected(name_, *verdict);
  }
}

bool ServiceRole::try_execute(const wire::Command& command, wire::Report& report) {
  const preparation id{command.xid, command.preparation.branch, 0};
  try {
    require_database(command.xid);
  } catch (const std::exception&) {
    // A check may fail because its table is locked by a statement that waits for this very branch.
    if (!id.is_barrier() && !is_rejected_) return false;

    report.reassign = true;
    throw;
  }
  return false;
}

bool ServiceRole::try_scan(const ScanSteps& steps, Identity& identity) {
  for (CoordinatorSession& session : core_.clusters().sessions()) {
    // Like the scan, the check waits for a connection only if no other cluster would be delayed.
    const bool is_skipped = core_.clusters().has_several() && !session.is_connected();
    if (!has_identity() || is_skipped) continue;

    try {
      const std::lock_guard lock(check_mutex_);
      check(session);
    } catch (const std::exception& cause) {
      if (core_.is_dead()) throw;
      core_.log(log_level::debug,
                without_retry_advice(cause));  // The scan meets the same problem, and reports it.
    }
  }

  // A scan of another database would clear the findings about the resource's.
  identity.is_rejected = is_rejected_;
  if (identity.is_rejected) {
    steps.finish_orphans();
    return false;
  }

  // Scan under a lock in the database, so that the instances of a service do not repeat each other's work.
  return db_.try_run_exclusive(steps.scan);
}

void ServiceRole::identify(Identity& identity) { identity.table_id = read_table_id(identity.is_requested); }

std::int64_t ServiceRole::read_table_id(bool is_requested) const {
  record::store* const store = db_.records();
  if (store == nullptr) return 0;
  if (has_actions_) return store->table_id();
  if (!is_requested && !store->table_exists()) return 0;

  // A service without actions may lack the privilege to read it. Without an agent, it needs no ID.
  try {
    const std::int64_t id = store->table_id();
    return is_requested ? id : std::max<std::int64_t>(id, 0);
  } catch (const std::exception&) {
    return 0;
  }
}

}  // namespace vow::sdk
