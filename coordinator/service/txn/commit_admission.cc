#include "coordinator/service/txn/commit_admission.h"

#include <algorithm>
#include <set>
#include <string_view>

namespace vow::services {
namespace {

constexpr txn::Response no_state_quota{txn::Verdict::overloaded, txn::Reason::state_quota_full};
constexpr txn::Response no_saga_quota{txn::Verdict::overloaded, txn::Reason::too_many_sagas};

// Returns the memory that the sagas and the output of the request will need.
std::size_t pending_saga_bytes(const CommitRequest& commit) {
  std::size_t bytes = commit.step ? commit.step->output.size() : 0;
  for (const sagas::Definition& saga : commit.sagas) bytes += saga.memory_bytes() + saga.reserved_bytes(0);
  return bytes;
}

std::uint64_t bitmap_chunk_of(const txn::Xid& xid) {
  return std::uint64_t{xid.session} << 32 | xid.sequence / txn::CommittedBits::chunk_bits;
}

}  // namespace

Result<Charge, txn::Response> CommitAdmission::admit(const CommitRequest& commit,
                                                     const txn::Transaction* transaction) {
  Account* const account = ledger_.owner_of(commit.xid.session);
  const bool has_names = account != nullptr && transaction != nullptr;
  const std::size_t saga_bytes = pending_saga_bytes(commit);

  std::optional<txn::Response> rejection;
  if (!commit.sagas.empty()) rejection = check_new_sagas(commit, account);
  if (!rejection && account != nullptr) rejection = check_bitmap(commit.xid, *account);
  if (!rejection && has_names) rejection = check_names(*transaction, *account);
  if (rejection) return Failure{*rejection};
  if (saga_bytes > 0 && ledger_.admit(Limit::pending_sagas, account)) return Failure{no_saga_quota};

  // This check is the last, because it also charges the output.
  if (commit.step && ledger_.admit_output(commit.step->saga, commit.step->output.size()))
    return Failure{no_saga_quota};

  if (account != nullptr) charge_bitmap(commit.xid, *account);
  if (has_names) charge_names(commit.xid, *transaction, *account);
  return saga_bytes > 0 ? ledger_.charge(Limit::pending_sagas, account, saga_bytes) : Charge();
}

std::optional<txn::Response> CommitAdmission::check_new_sagas(const CommitRequest& commit,
                                                              const Account* account) {
  for (const sagas::Definition& saga : commit.sagas) {
    if (check_destinations(leader_.http_steps, saga))
      return txn::Response{txn::Verdict::invalid, txn::Reason::unknown_destination};
  }
  if (ledger_.admit_new_work(account)) return no_state_quota;
  if (ledger_.admit_saga_work(commit.sagas.front().principal)) return no_saga_quota;

  // Count the sagas of undecided commits too, because they will join the running ones.
  const LimitUsage running = ledger_.usage(Limit::sagas);
  const bool is_full = running.used + ledger_.charged()[Limit::pending_sagas] >= running.max;
  if (ledger_.saga_quota().rejects(commit.sagas, commit.xid, leader_.machine.sagas()) || is_full) {
    ledger_.count_rejection(Limit::sagas, account);
    return no_saga_quota;
  }
  return std::nullopt;
}

// A chunk of the commit bitmap is kept for at least an hour, and clients choose the sequence numbers that
// select it. In each hour, a principal may add sparse chunks up to a quarter of the limit. Dense chunks are
// not limited.
std::optional<txn::Response> CommitAdmission::check_bitmap(const txn::Xid& xid, const Account& account) {
  using Bits = txn::CommittedBits;

  const std::uint64_t hour = leader_.monotonic_ms() / 3'600'000;
  BitmapUsage& usage = bitmaps_[&account];
  if (usage.hour != hour) usage = {.hour = hour};

  const std::size_t sparse_chunks = ledger_.usage(Limit::committed_bits).max / sizeof(Bits::Chunk) / 4;
  const std::size_t dense_chunks = usage.commits / (Bits::chunk_bits / 2);
  if (usage.chunks.size() < sparse_chunks + dense_chunks || usage.chunks.contains(bitmap_chunk_of(xid)))
    return std::nullopt;

  ledger_.count_rejection(Limit::committed_bits, &account);
  return no_state_quota;
}

void CommitAdmission::charge_bitmap(const txn::Xid& xid, const Account& account) {
  BitmapUsage& usage = bitmaps_[&account];
  usage.chunks.insert(bitmap_chunk_of(xid));
  ++usage.commits;
}

bool CommitAdmission::is_new_name(const std::string& resource) const {
  return !names_.contains(resource) && !leader_.machine.decisions().resources().contains(resource);
}

std::optional<txn::Response> CommitAdmission::check_names(const txn::Transaction& transaction,
                                                          const Account& account) {
  std::set<std::string_view> added;
  for (const txn::OpenBranch& branch : transaction.branches) {
    if (is_new_name(branch.resource)) added.insert(branch.resource);
  }

  // The principal must still be within its share before it adds the last name.
  if (added.empty() || !ledger_.admit(Limit::decided_names, &account, added.size() - 1)) return std::nullopt;
  return txn::Response{txn::Verdict::overloaded, txn::Reason::too_many_resources};
}

void CommitAdmission::charge_names(const txn::Xid& xid, const txn::Transaction& transaction,
                                   Account& account) {
  for (const txn::OpenBranch& branch : transaction.branches) {
    const auto known = names_.find(branch.resource);
    if (known != names_.end()) {
      known->second.needed_until_ms = std::max(known->second.needed_until_ms, xid.deadline_ms());
    } else if (is_new_name(branch.resource)) {
      names_.emplace(branch.resource,
                     AddedName{ledger_.charge(Limit::decided_names, &account, 1), xid.deadline_ms()});
    }
  }
}

void CommitAdmission::tick() {
  const std::uint64_t now_ms = leader_.clock_ms();
  if (now_ms < next_release_ms_) return;
  next_release_ms_ = now_ms + 1'000;

  std::erase_if(names_, [&](const auto& entry) {
    const bool is_retained = leader_.machine.decisions().resources().contains(entry.first);
    return !is_retained && entry.second.needed_until_ms < now_ms;
  });
}

}  // namespace vow::services
