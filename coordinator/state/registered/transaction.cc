#include "coordinator/state/registered/transaction.h"

#include <algorithm>

namespace vow::registered {
namespace {

constexpr std::size_t heap_block_bytes = 24;  // the allocator's header and padding
constexpr std::size_t index_node_bytes = 96;
constexpr std::size_t row_bytes = sizeof(RowHash) + 64;  // in the branch and in the row index

std::size_t heap_bytes(const auto&... strings) { return ((strings.size() + heap_block_bytes) + ...); }

}  // namespace

const Branch* Transaction::find(std::uint64_t branch_id) const {
  const auto it = std::ranges::find(branches, branch_id, &Branch::branch_id);
  return it == branches.end() ? nullptr : &*it;
}

const Branch* Transaction::find(const txn::BranchName& branch_name) const {
  const auto it = std::ranges::find_if(branches, [&](const Branch& branch) {
    return branch.preparation && branch.preparation->branch == branch_name;
  });
  return it == branches.end() ? nullptr : &*it;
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
  return 2 * sizeof(Branch) + heap_block_bytes + branch.row_hashes.size() * row_bytes +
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
