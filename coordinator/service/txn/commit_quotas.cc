#include "coordinator/service/txn/commit_quotas.h"

#include <algorithm>

namespace vow::services {

std::optional<txn::Reason> CommitQuotas::admit(const CommitRequest& commit,
                                               const txn::Transaction* transaction) {
  Account* const account = leader_.owners.find(commit.xid.session);
  const auto rejection = [&](std::string_view setting, txn::Reason reason) {
    account != nullptr ? leader_.count_rejection(setting, *account) : leader_.count_rejection(setting);
    return reason;
  };
  if (account != nullptr && !charge_bitmap(*account, commit.xid))
    return rejection("budget.committed_bits", txn::Reason::state_quota_full);
  if (account != nullptr && transaction != nullptr && !charge_names(*account, commit.xid, *transaction))
    return rejection("transactions.max_resources", txn::Reason::too_many_resources);
  if (!charge_sagas(account, commit)) return rejection("budget.sagas", txn::Reason::too_many_sagas);
  return std::nullopt;
}

bool CommitQuotas::charge_names(Account& account, const txn::Xid& xid, const txn::Transaction& transaction) {
  const txn::ResourceNames& retained = leader_.machine.decisions().resources();
  for (const txn::OpenBranch& branch : transaction.branches) {
    auto charge = names_.find(branch.resource);
    if (charge == names_.end()) {
      if (retained.contains(branch.resource)) continue;
      if (!is_within_share(account.decided_names, std::max(retained.size(), names_.size()),
                           limits_.resource_names))
        return false;
      ++account.decided_names;
      charge = names_.emplace(branch.resource, Charge{&account}).first;
    }
    charge->second.amount = std::max(charge->second.amount, xid.deadline_ms());
  }
  return true;
}

// A chunk of the commit bitmap is kept for at least an hour, and clients choose the sequence numbers that select it. In
// each hour, a principal may add sparse chunks up to a quarter of the budget. Dense chunks are not limited.
bool CommitQuotas::charge_bitmap(Account& account, const txn::Xid& xid) const {
  using Bits = txn::CommittedBits;
  Account::BitmapUsage& usage = account.bitmap;
  if (const std::uint64_t hour = leader_.monotonic_ms() / 3'600'000; usage.hour != hour)
    usage = {.hour = hour};
  const std::uint64_t chunk = std::uint64_t{xid.session} << 32 | xid.sequence / Bits::chunk_bits;
  const std::size_t max_chunks =
      limits_.committed_bits_bytes / sizeof(Bits::Chunk) / 4 + usage.commits / (Bits::chunk_bits / 2);
  if (usage.chunks.size() >= max_chunks && !usage.chunks.contains(chunk)) return false;
  usage.chunks.insert(chunk);
  ++usage.commits;
  return true;
}

bool CommitQuotas::charge_sagas(Account* account, const CommitRequest& commit) {
  std::size_t bytes = commit.step ? commit.step->output.size() : 0;
  for (const sagas::Definition& saga : commit.sagas) bytes += saga.memory_bytes() + saga.reserved_bytes(0);
  if (bytes == 0) return true;
  if (!is_within_share(account != nullptr ? account->held_saga_bytes : 0, saga_bytes_,
                       limits_.saga_bytes / 4) ||
      (!commit.sagas.empty() && leader_.machine.sagas().bytes() + saga_bytes_ >= limits_.saga_bytes))
    return false;
  sagas_[commit.xid] = {account, bytes};
  if (account != nullptr) account->held_saga_bytes += bytes;
  saga_bytes_ += bytes;
  return true;
}

void CommitQuotas::release_sagas(const txn::Xid& xid) {
  if (sagas_.empty()) return;
  const auto charge = sagas_.extract(xid);
  if (charge.empty()) return;
  if (Account* const account = charge.mapped().account) account->held_saga_bytes -= charge.mapped().amount;
  saga_bytes_ -= charge.mapped().amount;
}

bool CommitQuotas::charge_labels(const txn::Xid& xid, const Labels& labels, std::size_t trace_bytes) {
  Account* const account = leader_.owners.find(xid.session);
  // Every transaction of a client with a tracer has a trace context, and these must leave room for labels.
  const std::size_t limit = labels.empty() ? limits_.label_bytes / 2 : limits_.label_bytes;
  if (!is_within_share(account != nullptr ? account->held_label_bytes : 0, label_bytes_, limit)) {
    leader_.count_rejection("budget.labels");
    return false;
  }
  constexpr std::size_t map_entries_bytes = 352;  // here and in TxnService
  const std::size_t bytes = label_bytes(labels) + trace_bytes + map_entries_bytes;
  labels_[xid] = {account, bytes};
  if (account != nullptr) account->held_label_bytes += bytes;
  label_bytes_ += bytes;
  return true;
}

void CommitQuotas::release_labels(const txn::Xid& xid) {
  const auto charge = labels_.extract(xid);
  if (charge.empty()) return;
  if (Account* const account = charge.mapped().account) account->held_label_bytes -= charge.mapped().amount;
  label_bytes_ -= charge.mapped().amount;
}

void CommitQuotas::tick() {
  const std::uint64_t now_ms = leader_.clock_ms();
  if (now_ms < next_release_ms_) return;
  next_release_ms_ = now_ms + 1'000;
  std::erase_if(names_, [&](const auto& entry) {
    const auto& [name, charge] = entry;
    const bool is_unused = charge.amount < now_ms && !leader_.machine.decisions().resources().contains(name);
    if (is_unused) --charge.account->decided_names;
    return is_unused;
  });
}

}  // namespace vow::services
