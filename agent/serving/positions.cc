// The agent's checks of its database, in which it stores the positions that tell that database from a copy.
#include <utility>

#include <fmt/format.h>

#include "agent/serving/served_database.h"
#include "common/errors/codes.h"
#include "participant-sdk/cpp/recovery/database_check.h"
#include "participant-sdk/cpp/support/errors.h"

namespace vow::agent {

void ServedDatabase::check_database(bool only_unchecked) {
  for (sdk::CoordinatorSession& session : core_->clusters().sessions()) {
    const auto is_done = [&] { return only_unchecked && is_accepted_in(session.cluster_id()).has_value(); };
    if (!session.is_connected() || is_done()) continue;

    const std::lock_guard lock(check_mutex_);
    const DatabaseMonitor::Condition current = monitor_.condition();
    if (is_done()) continue;

    try {
      check_database_in(session, current);
    } catch (const std::exception& cause) {
      // The monitor reports a database that keeps failing.
      core_->log(log_level::debug,
                 fmt::format("cannot check {}: {}", name_, sdk::without_retry_advice(cause)));
    }
  }
}

void ServedDatabase::check_database_in(sdk::CoordinatorSession& session,
                                       const DatabaseMonitor::Condition& current) {
  const std::uint32_t cluster_id = session.cluster_id();
  wire::DatabaseState& stored = stored_[cluster_id];

  // An agent whose address now leads to another database no longer keeps the earlier one in use.
  if (current.table_id != 0 && current.table_id != stored.table_id) stored = {};

  wire::CheckDatabaseRequest request;
  request.resource = name_;
  request.is_agent = true;
  request.__set_stored(stored);

  // The first request is sent even for an unusable database. It tells the leader that a failover may be in progress.
  const auto read = [&](const wire::CheckDatabaseResponse& first, wire::CheckDatabaseRequest& second) {
    if (current.table_id == 0) throw std::runtime_error("its database is unusable");

    const record::store::identity found = tables_.advance_position(first);
    if (found.table_id != current.table_id) throw std::runtime_error("its table ID has changed");

    // Only a position that this agent has stored makes it a witness, because a copy has the earlier ones too.
    if (found.position == first.next_position && found.position != 0) {
      stored.table_id = found.table_id;
      stored.position = found.position;
      second.__set_stored(stored);
    }
    return found;
  };
  const auto verdict = sdk::check_database(*core_, session, request, read, stop_checks_.get_token());
  if (!verdict) return;

  const std::optional<bool> was_accepted = is_accepted_in(cluster_id);
  {
    const std::lock_guard lock(mutex_);
    checks_[cluster_id] = {current.generation, verdict->empty()};
  }

  if (was_accepted == verdict->empty()) return;
  if (verdict->empty()) {
    core_->on_connected();  // Starts a scan, after which the resource is announced.
  } else {
    set_rejection(cluster_id, current.table_id, fmt::format("{}: {}", codes::wrong_database, *verdict));
  }
}

std::optional<bool> ServedDatabase::is_accepted_in(std::uint32_t cluster_id) const {
  const std::lock_guard lock(mutex_);
  const auto found = checks_.find(cluster_id);
  if (found == checks_.end() || found->second.generation != monitor_.condition().generation)
    return std::nullopt;
  return found->second.is_accepted;
}

}  // namespace vow::agent
