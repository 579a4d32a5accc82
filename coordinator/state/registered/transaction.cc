#include "coordinator/state/registered/transaction.h"

#include <algorithm>
#include <utility>

namespace vow::registered {
namespace {

constexpr std::size_t heap_block_bytes = 24;  // the allocator's header and padding
constexpr std::size_t index_node_bytes = 96;
constexpr std::size_t row_bytes = sizeof(RowHash) + 64;  // in the branch and in the row index

std::size_t heap_bytes(const auto&... strings) { return ((strings.size() + heap_block_bytes) + ...); }

constexpr std::size_t min_indexed_branches = 16;

// Returns the first entry of the index whose branch has at least this id.
auto lower_bound_by_id(const Transaction& transaction, std::uint64_t branch_id) {
  const auto id_at = [&](std::uint32_t position) { return transaction.branches[position].branch_id; };
  return std::ranges::lower_bound(transaction.branch_index.by_id, branch_id, {}, id_at);
}

auto lower_bound_by_name(const Transaction& transaction, const txn::BranchName& branch_name) {
  const auto name_at = [&](std::uint32_t position) {
    return transaction.branches[position].preparation->branch;
  };
  return std::ranges::lower_bound(transaction.branch_index.by_name, branch_name, {}, name_at);
}

}  // namespace

void Transaction::add(Branch branch) {
  branches.push_back(std::move(branch));
  if (branches.size() < min_indexed_branches) return;

  // The first time, this also indexes the earlier branches.
  for (auto position = static_cast<std::uint32_t>(branch_index.by_id.size()); position < branches.size();
       ++position) {
    const Branch& added = branches[position];
    branch_index.by_id.insert(lower_bound_by_id(*this, added.branch_id), position);
    if (added.preparation)
      branch_index.by_name.insert(lower_bound_by_name(*this, added.preparation->branch), position);
  }
}

const Branch* Transaction::find(std::uint64_t branch_id) const {
  if (branch_index.by_id.empty()) {
    const auto it = std::ranges::find(branches, branch_id, &Branch::branch_id);
    return it == branches.end() ? nullptr : &*it;
  }

  const auto position = lower_bound_by_id(*this, branch_id);
  if (position == branch_index.by_id.end() || branches[*position].branch_id != branch_id) return nullptr;
  return &branches[*position];
}

const Branch* Transaction::find(const txn::BranchName& branch_name) const {
  const auto has_name = [&](const Branch& branch) {
    return branch.preparation && branch.preparation->branch == branch_name;
  };
  if (branch_index.by_id.empty()) {
    const auto it = std::ranges::find_if(branches, has_name);
    return it == branches.end() ? nullptr : &*it;
  }

  const auto position = lower_bound_by_name(*this, branch_name);
  if (position == branch_index.by_name.end() || !has_name(branches[*position])) return nullptr;
  return &branches[*position];
}

bool Transaction::is_forced(std::uint64_t branch_id) const {
  return std::ranges::count(conclusion.forced, branch_id, &Force::branch_id) > 0;
}

std::size_t Transaction::locked_rows() const {
  std::size_t count = 0;
  for (const Branch& branch : branches) count += branch.row_hashes.size();
  return count;
}

// The prefixes keep an anonymous client from using the quota of a principal.
std::string account_of(std::string_view principal, std::string_view application) {
  return principal.empty() ? std::string("application ").append(application)
                           : std::string("principal ").append(principal);
}

std::string host_account_of(std::string_view account) {
  const std::size_t at = account.starts_with("application ") ? account.rfind('@') : account.npos;
  return at == account.npos ? std::string() : std::string("host ").append(account.substr(at + 1));
}

std::size_t memory_bytes(const Open& open) {
  return sizeof(std::optional<Transaction>) + index_node_bytes +
         heap_bytes(open.name, open.principal, open.application);
}

// A vector may have twice the capacity that it uses.
std::size_t memory_bytes(const Register& branch) {
  constexpr std::size_t index_bytes = 2 * sizeof(std::uint32_t);
  return 2 * (sizeof(Branch) + index_bytes) + heap_block_bytes + branch.row_hashes.size() * row_bytes +
         heap_bytes(branch.resource, branch.application, branch.data, branch.row_summary);
}

std::size_t memory_bytes(const Force& force) {
  return 2 * sizeof(Force) + heap_bytes(force.operator_name, force.reason);
}

std::size_t memory_bytes(const Transaction& transaction) {
  std::size_t total =
      memory_bytes(static_cast<const Open&>(transaction)) + transaction.conclusion.message.size();
  for (const Branch& branch : transaction.branches) total += memory_bytes(branch);
  for (const Force& force : transaction.conclusion.forced) total += memory_bytes(force);
  return total;
}

}  // namespace vow::registered
