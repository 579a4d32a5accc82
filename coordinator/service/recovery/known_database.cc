#include "coordinator/service/recovery/known_database.h"

#include <algorithm>

#include "common/base/bug_injection.h"

namespace vow::services {
namespace {

std::uint64_t position_of(const wire::DatabaseState& state) {
  return static_cast<std::uint64_t>(state.position);
}

}  // namespace

KnownDatabase::KnownDatabase(const machine::DatabaseRecord& record, std::uint64_t now_ms)
    : record_(record), position_(record.position), in_use_until_ms_(now_ms + in_use_for_ms) {
  if (VOW_INJECTED_BUG(new_leader_forgets_position)) position_ = record_.position = 0;
  if (VOW_INJECTED_BUG(new_leader_forgets_loss)) record_.lost_after_ms = record_.lost_before_ms = 0;
}

bool KnownDatabase::on_agent(const wire::DatabaseState& stored, std::uint64_t now_ms) {
  if (stored.table_id != record_.table_id || stored.position == 0) return false;

  // The agent remembers more than a new leader, which has only the replicated position.
  raise_position(position_of(stored));
  if (position_of(stored) + agent_lag_ms < position_) return false;

  // The database stays in use during a failover, although no process can report it.
  in_use_until_ms_ = now_ms + in_use_for_ms;
  return true;
}

bool KnownDatabase::accept(const Report& report, std::uint64_t now_ms, std::uint64_t clock_ms) {
  const bool has_same_id = accept_table_id(report);
  if (!has_same_id || !accept_position(report, clock_ms)) {
    // An adoption changes the table ID. The former database is still recognizable, because only it has a position.
    const bool is_former = report.found.position > 0 && position_of(report.found) < position_;
    rejection_ = {.process = report.process,
                  .is_behind = has_same_id || is_former,
                  .position = position_of(report.found),
                  .at_ms = now_ms};
    return false;
  }
  if (report.found.table_id != record_.table_id || report.found.table_id <= 0) return true;

  record_.is_pinned |= report.reporter == Reporter::agent;
  record_.is_confirmed |= report.reporter != Reporter::agent;
  if (!report.process.empty()) user_ = report.process;
  if (report.is_witness) attended_until_ms_ = now_ms + agent_lag_ms;
  in_use_until_ms_ = now_ms + in_use_for_ms;
  return true;
}

bool KnownDatabase::accept_table_id(const Report& report) {
  const std::int64_t found = report.found.table_id;
  if (found == 0 || found == record_.table_id) return true;

  // A service without actions has no ID until an agent creates one, which may have happened after it read its database.
  const bool is_missing = found < 0;
  if (is_missing && (record_.table_id == 0 || report.expected.table_id != record_.table_id)) return true;

  // A stateless participant needs an agent, so its database cannot become the resource's without one.
  if (report.reporter == Reporter::stateless) return record_.table_id == 0;

  // A service uses the database that has the branches, so an agent that disagrees with it is the one in the wrong
  // database. If the service has no ID, the value -1 keeps every agent out until it has one.
  const bool overrules_agent = report.reporter == Reporter::service && !record_.is_confirmed;
  const bool is_replaced = record_.table_id == 0 || overrules_agent || report.may_replace ||
                           VOW_INJECTED_BUG(stray_replaces_table_id);
  if (!is_replaced) return false;

  record_.table_id = found;
  record_.is_confirmed = false;
  record_.is_restored = false;
  position_ = record_.position = 0;
  rejection_.reset();
  return true;
}

bool KnownDatabase::accept_position(const Report& report, std::uint64_t clock_ms) {
  const std::uint64_t found = position_of(report.found);

  // Only an agent proves by a write that the standbys have its position. Any other could be lost in a failover.
  if (!is_behind(report.found, report.expected)) {
    const bool is_proven = report.reporter == Reporter::agent || VOW_INJECTED_BUG(unproven_position_raises);
    if (is_proven) raise_position(found);
    return true;
  }
  if (is_restored_to(report.found)) return true;

  // Replicate the position now if the next leader would otherwise take this copy for the original.
  if (record_.position <= found) record_.position = position_;
  if (!report.is_witness) return false;

  record_.position = position_;
  record_.is_restored = true;
  record_.restored_position = found;
  record_.lost_after_ms = record_.has_loss() ? std::min(record_.lost_after_ms, found) : found;
  record_.lost_before_ms = std::max(clock_ms, position_);

  // A process may have reached this database just before the witness.
  rejection_.reset();
  return true;
}

// The comparison is with `expected` instead of the latest position. Otherwise a process that pauses between its read
// and its report would seem to be behind.
bool KnownDatabase::is_behind(const wire::DatabaseState& found, const wire::DatabaseState& expected) const {
  if (VOW_INJECTED_BUG(position_compared_late))
    return expected.position > 0 && position_of(found) < position_;
  return found.table_id == expected.table_id && found.position < expected.position;
}

bool KnownDatabase::is_restored_to(const wire::DatabaseState& found) const {
  return record_.is_restored && position_of(found) == record_.restored_position;
}

void KnownDatabase::raise_position(std::uint64_t position) {
  if (position <= position_) return;
  position_ = position;

  // A database that is behind gets no position, so the original is still there, and the restored one is a copy.
  record_.is_restored = false;
  if (position_ >= record_.position + replication_interval_ms) record_.position = position_;
}

void KnownDatabase::adopt(const wire::DatabaseState& state) {
  if (state.table_id != record_.table_id) {
    position_ = 0;
    user_.clear();
  }

  record_.table_id = state.table_id;
  record_.is_confirmed = true;
  position_ = record_.position = std::max(position_, position_of(state));
  acknowledge();
}

void KnownDatabase::acknowledge() {
  record_.is_restored = false;
  record_.has_misplaced_work = false;
  record_.lost_after_ms = 0;
  record_.lost_before_ms = 0;
  rejection_.reset();
}

void KnownDatabase::expire(std::uint64_t now_ms) {
  if (rejection_ && now_ms >= rejection_->at_ms + rejection_retention_ms) rejection_.reset();
}

bool KnownDatabase::matches(const wire::DatabaseState& found, const wire::DatabaseState& expected) const {
  return found.table_id == record_.table_id && (!is_behind(found, expected) || is_restored_to(found));
}

wire::DatabaseState KnownDatabase::state() const {
  wire::DatabaseState state;
  state.table_id = record_.table_id;
  state.position = static_cast<std::int64_t>(position_);
  return state;
}

std::uint64_t KnownDatabase::next_position(std::uint64_t clock_ms) const {
  return std::max(clock_ms, position_ + 1);
}

}  // namespace vow::services
