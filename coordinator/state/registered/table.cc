// The storage of the table: entries, the row index, memory accounting and snapshots.
#include "coordinator/state/registered/table.h"

#include <utility>

#include "common/base/bug_injection.h"
#include "common/base/check.h"

namespace vow::registered {
namespace {

// Returns the memory of an account's counter, which is charged only to the total.
std::size_t counter_bytes(const std::string& account) { return 112 + account.size(); }

Finished to_finished(const Transaction& transaction, std::uint64_t finish_order) {
  Finished entry{.xid = transaction.xid,
                 .committed = transaction.state == State::committing,
                 .principal = transaction.principal,
                 .application = transaction.principal.empty() ? transaction.application : std::string(),
                 .conclusion = transaction.conclusion,
                 .finish_order = finish_order};

  for (const Branch& branch : transaction.branches) {
    entry.branch_ids.push_back(branch.branch_id);
    if (branch.preparation) entry.preparations.push_back(*branch.preparation);
  }
  return entry;
}

}  // namespace

const Transaction* Table::find(const txn::Xid& xid) const {
  const auto it = slots_.find(xid);
  return it == slots_.end() ? nullptr : at(it->second);
}

std::optional<Holder> Table::find_conflict(std::span<const RowHash> rows, const txn::Xid& xid) const {
  for (const RowHash& row : rows) {
    const auto it = rows_.find(row);
    if (it == rows_.end()) continue;
    const Transaction& holder = *at(it->second.slot);
    if (holder.xid != xid) return Holder{holder.xid, holder.branches[it->second.branch_index].branch_id};
  }
  return std::nullopt;
}

std::size_t Table::account_bytes(const std::string& account) const {
  const auto it = accounts_.find(account);
  return it == accounts_.end() ? 0 : it->second;
}

std::size_t Table::account_rows(const std::string& account) const {
  const auto it = account_rows_.find(account);
  return it == account_rows_.end() ? 0 : it->second;
}

void Table::charge(std::string_view principal, std::string_view application, std::size_t added,
                   std::size_t removed) {
  bytes_ = bytes_ + added - removed;
  for_each_account(account_of(principal, application), [&](const std::string& account) {
    const auto [it, is_first] = accounts_.try_emplace(account, 0);
    if (is_first) bytes_ += counter_bytes(account);

    it->second = it->second + added - removed;
    if (it->second == 0) {
      bytes_ -= counter_bytes(account);
      accounts_.erase(it);
    }
  });
}

void Table::insert(Transaction transaction) {
  const txn::Xid xid = transaction.xid;
  ++counts_[static_cast<std::size_t>(transaction.state)];
  charge(transaction.principal, transaction.application, memory_bytes(transaction), 0);
  slots_.emplace(xid, entries_.insert(std::move(transaction)));
}

void Table::set_state(Transaction& transaction, State state) {
  --counts_[static_cast<std::size_t>(transaction.state)];
  ++counts_[static_cast<std::size_t>(state)];
  transaction.state = state;
}

void Table::add_branch(Slot slot, Branch branch) {
  Transaction& transaction = entries_.edit(slot);
  const RowOwner owner{slot, static_cast<std::uint32_t>(transaction.branches.size())};

  // A row that an earlier branch of the transaction has locked stays in the list of that branch.
  std::vector<RowHash>& locked = branch.row_hashes;
  std::size_t count = 0;
  for (const RowHash& row : locked) {
    const bool was_free = rows_.try_emplace(row, owner).second;
    if (!was_free) continue;
    locked[count] = row;
    ++count;
  }
  locked.resize(count);
  locked.shrink_to_fit();

  if (count > 0)
    for_each_account(account_of(transaction.principal, transaction.application),
                     [&](const std::string& account) { account_rows_[account] += count; });
  charge(transaction.principal, transaction.application, memory_bytes(branch), 0);
  transaction.add(std::move(branch));
}

void Table::release_rows(Slot slot) {
  Transaction& transaction = entries_.edit(slot);
  for (Branch& branch : transaction.branches) {
    if (branch.row_hashes.empty()) continue;

    const std::size_t old_bytes = memory_bytes(branch);
    for (const RowHash& row : branch.row_hashes) rows_.erase(row);
    const auto release = [&](const std::string& account) {
      std::size_t& held = account_rows_[account];
      held -= branch.row_hashes.size();
      if (held == 0) account_rows_.erase(account);
    };
    for_each_account(account_of(transaction.principal, transaction.application), release);

    // Clear the list too. A replica that loads a snapshot rebuilds the index from these lists, and would lock
    // the released rows again.
    if (!VOW_INJECTED_BUG(snapshot_keeps_released_rows)) branch.row_hashes = std::vector<RowHash>();
    charge(transaction.principal, transaction.application, memory_bytes(branch), old_bytes);
  }
}

void Table::finish(Slot slot, txn::Decisions& decisions) {
  release_rows(slot);

  const Transaction& transaction = effect_.finished.emplace_back(std::move(entries_.edit(slot)));
  entries_.erase(slot);
  slots_.erase(transaction.xid);
  --counts_[static_cast<std::size_t>(transaction.state)];

  const std::size_t retained = finished_.insert(to_finished(transaction, decisions.next_finish_order()),
                                                FinishedTable::drop_second_of(transaction.xid, decisions));
  charge(transaction.principal, transaction.application, retained, memory_bytes(transaction));
}

bool Table::is_new(const txn::Xid& xid) const {
  return xid.is_registered() && !slots_.contains(xid) && !finished_.contains(xid);
}

bool Table::restore(Transaction transaction) {
  if (!is_new(transaction.xid) || !transaction.branches.empty()) return false;
  insert(std::move(transaction));
  return true;
}

bool Table::restore(Branch branch) {
  const auto it = slots_.find(branch.xid);
  if (it == slots_.end() || at(it->second)->find(branch.branch_id) != nullptr) return false;

  // A committed transaction holds no rows, and no row has two holders.
  const std::size_t rows = branch.row_hashes.size();
  const bool may_hold_rows = at(it->second)->state != State::committing;
  add_branch(it->second, std::move(branch));
  const bool holds_all_rows = at(it->second)->branches.back().row_hashes.size() == rows;
  return rows == 0 || (may_hold_rows && holds_all_rows) || VOW_INJECTED_BUG(snapshot_keeps_released_rows);
}

bool Table::restore(const Finished& entry) {
  if (!is_new(entry.xid)) return false;

  const std::size_t entry_bytes = finished_.insert(entry, /*drop_second=*/0);  // reschedule() follows
  charge(entry.principal, entry.application, entry_bytes, 0);
  return true;
}

void Table::check_invariants() const {
  std::map<std::string, std::size_t> accounts;
  std::array<std::size_t, 4> counts{};
  std::size_t rows = 0;
  std::size_t total = 0;
  const auto add = [&](const std::string& owner, std::size_t size) {
    total += size;
    for_each_account(owner, [&](const std::string& account) { accounts[account] += size; });
  };

  // Recompute the counters from the entries.
  for (const auto& [xid, slot] : slots_) {
    const Transaction& transaction = *at(slot);
    VOW_CHECK(transaction.xid == xid && !finished_.contains(xid), "{} has two entries", to_string(xid));
    VOW_CHECK(transaction.state != State::committing || transaction.locked_rows() == 0,
              "{} has committed, but still lists rows", to_string(xid));
    for (const Branch& branch : transaction.branches) {
      for (const RowHash& row : branch.row_hashes) {
        VOW_CHECK((find_conflict({&row, 1}, {}) == Holder{xid, branch.branch_id}),
                  "{} lists a row that it does not hold", to_string(xid));
      }
    }

    rows += transaction.locked_rows();
    ++counts[static_cast<std::size_t>(transaction.state)];
    add(account_of(transaction.principal, transaction.application), memory_bytes(transaction));
  }

  for (std::size_t slot = 0; slot < finished_.slots(); ++slot) {
    if (const std::optional<Finished> entry = finished_.at(slot))
      add(account_of(entry->principal, entry->application), finished_.bytes(slot));
  }
  for (const auto& counter : accounts) total += counter_bytes(counter.first);

  VOW_CHECK(rows == rows_.size(), "the entries list {} rows, but {} are locked", rows, rows_.size());
  VOW_CHECK(counts == counts_ && slots_.size() == entries_.size(), "the counters of {} entries are wrong",
            entries_.size());
  VOW_CHECK(accounts == accounts_ && total == bytes_, "the entries take {} bytes, but {} are charged", total,
            bytes_);
  VOW_CHECK(finished_.drop_queue().size() == finished_.size(),
            "{} entries are finished, but {} are queued for dropping", finished_.size(),
            finished_.drop_queue().size());
}

}  // namespace vow::registered
