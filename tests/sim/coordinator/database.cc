#include "tests/sim/coordinator/database.h"

#include <algorithm>

namespace vow::sim::coordinator {

void Database::prepare(const BranchKey& key, const Row& row, std::function<void()> durable) {
  write(key, row, std::move(durable));
}

bool Database::commit(const BranchKey& key, std::function<void()> durable) {
  const auto it = visible_.find(key);
  if (it == visible_.end()) return false;
  checker_.check_branch_outcome(key, true, it->second.state == RowState::rolled_back);
  Row row = it->second;
  row.state = RowState::committed;
  write(key, row, std::move(durable));
  return true;
}

bool Database::roll_back(const BranchKey& key, std::function<void()> durable) {
  const auto it = visible_.find(key);
  if (it == visible_.end()) return false;
  checker_.check_branch_outcome(key, false, it->second.state == RowState::committed);
  Row row = it->second;
  row.state = RowState::rolled_back;
  write(key, row, std::move(durable));
  return true;
}

void Database::settle_step(const BranchKey& key, bool has_effect, std::function<void()> durable) {
  Row row;
  row.state = has_effect ? RowState::committed : RowState::rolled_back;
  write(key, row, std::move(durable));
}

std::vector<BranchKey> Database::recent_steps(std::size_t limit) const {
  std::vector<BranchKey> keys;
  for (auto it = visible_.rbegin(); it != visible_.rend() && keys.size() < limit; ++it) {
    if (it->first.preparation.branch.is_saga_step()) keys.push_back(it->first);
  }
  return keys;
}

// Group commit: writes that arrive during a sync share the next one.
Time Database::next_sync_end() {
  const Time now = world_.clock.now();
  const Time latency = options_.min_sync + random_.below(options_.sync_spread + 1);
  if (now >= sync_ends_) sync_ends_ = next_sync_ends_;
  if (now >= sync_ends_) return sync_ends_ = next_sync_ends_ = now + latency;
  if (next_sync_ends_ == sync_ends_) next_sync_ends_ = sync_ends_ + latency;
  return next_sync_ends_;
}

void Database::write(const BranchKey& key, const Row& row, std::function<void()> durable) {
  visible_[key] = row;
  ++unsynced_;
  world_.clock.at(next_sync_end(), [this, key, row, epoch = epoch_, durable = std::move(durable)] {
    if (epoch != epoch_) return;
    --unsynced_;
    durable_[key] = row;
    if (key.preparation.branch.is_saga_step()) {
      checker_.sagas().record_effect(key, row.state == RowState::committed);
    } else if (row.state == RowState::committed) {
      checker_.durably_committed(key);
      vacuum(key);
    }
    if (durable) durable();
  });
}

// Deletes a committed row after a delay, so that a repeated commit finds nothing.
void Database::vacuum(const BranchKey& key) {
  if (options_.vacuum_after == 0) return;
  world_.clock.after(options_.vacuum_after, [this, key] {
    const Row* row = find(key);
    if (row == nullptr || row->state != RowState::committed) return;
    visible_.erase(key);
    durable_.erase(key);
  });
}

const Row* Database::find(const BranchKey& key) const {
  const auto it = visible_.find(key);
  return it == visible_.end() ? nullptr : &it->second;
}

const BranchKey* Database::find_branch(const txn::Xid& xid, const txn::BranchName& branch) const {
  const BranchKey* found = nullptr;
  for (auto it = visible_.lower_bound({xid, {branch, txn::Nonce()}});
       it != visible_.end() && it->first.xid == xid && it->first.preparation.branch == branch; ++it) {
    if (it->second.state == RowState::rolled_back) continue;
    if (found == nullptr || visible_.at(*found).since < it->second.since) found = &it->first;
  }
  return found;
}

std::vector<BranchKey> Database::prepared() const {
  std::vector<BranchKey> keys;
  for (const auto& [key, row] : visible_) {
    if (row.state == RowState::prepared) keys.push_back(key);
  }
  return keys;
}

void Database::crash() {
  ++epoch_;
  sync_ends_ = next_sync_ends_ = world_.clock.now();
  if (unsynced_ > 0) world_.record_event(Rare::database_lost_write);
  unsynced_ = 0;
  visible_ = durable_;
}

void Database::force(const BranchKey& key, bool committed) {
  stuck_.erase(key);
  const auto it = visible_.find(key);
  if (it == visible_.end() || it->second.state != RowState::prepared) return;
  it->second.state = committed ? RowState::committed : RowState::rolled_back;
  durable_[key] = it->second;
}

}  // namespace vow::sim::coordinator
