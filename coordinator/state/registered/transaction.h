// The replicated entry of a registered transaction, before and after it has finished.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/state/registered/records.h"

namespace vow::registered {

enum class State : std::uint8_t {
  open = 0,
  in_doubt = 1,  // open in a restored backup; never expires, and accepts only a txn::ForceOutcome
  committing = 2,
  rolling_back = 3,
};

// `row_hashes` lists the rows that this branch locked first and that are still locked.
struct Branch : Register {
  Withdrawal withdrawal = Withdrawal::none;
  bool failed_after_commit = false;  // an XA branch reported its failure too late to be withdrawn

  bool operator==(const Branch&) const = default;
};

// The details of a concluded transaction's outcome.
struct Conclusion {
  std::uint64_t time_ms = 0;
  txn::Reason reason = txn::Reason::none;  // `forced` if it was in doubt; otherwise `none` for a commit
  std::string message{};
  std::vector<Force> forced{};  // at most one for each branch

  bool operator==(const Conclusion&) const = default;
};

// The positions of a transaction's branches, sorted for binary search. Each replica derives it. It is empty
// unless the transaction has many branches.
struct BranchIndex {
  std::vector<std::uint32_t> by_id{};
  std::vector<std::uint32_t> by_name{};  // only the branches of protocol `vow`

  bool operator==(const BranchIndex&) const = default;
};

// An unfinished transaction.
struct Transaction : Open {
  State state = State::open;
  std::vector<Branch> branches{};  // in registration order
  Conclusion conclusion{};
  BranchIndex branch_index{};

  // Appends the branch, and updates the index.
  void add(Branch branch);

  [[nodiscard]] bool is_concluded() const {
    return state == State::committing || state == State::rolling_back;
  }
  [[nodiscard]] const Branch* find(std::uint64_t branch_id) const;
  [[nodiscard]] Branch* find(std::uint64_t branch_id) {
    return const_cast<Branch*>(std::as_const(*this).find(branch_id));
  }
  // Returns the branch of protocol `vow` with this name, or null.
  [[nodiscard]] const Branch* find(const txn::BranchName& branch_name) const;
  [[nodiscard]] bool is_forced(std::uint64_t branch_id) const;
  [[nodiscard]] std::size_t locked_rows() const;

  bool operator==(const Transaction&) const = default;
};

// The remains of a transaction whose branches have all confirmed.
struct Finished {
  txn::Xid xid{};
  bool committed = false;
  std::string principal{};
  std::string application{};  // only if the principal is empty
  std::vector<std::uint64_t> branch_ids{};
  std::vector<txn::Preparation> preparations{};
  Conclusion conclusion{};
  std::uint64_t finish_order = 0;  // all replicas drop entries in this order

  bool operator==(const Finished&) const = default;
};

// Returns the key under which the memory of a transaction is charged: its initiator's principal, or else its
// application.
[[nodiscard]] std::string account_of(std::string_view principal, std::string_view application);
// Returns the account that sums all applications of a host, if `account` has the form APPLICATION@HOST and no
// principal. Otherwise returns an empty string.
[[nodiscard]] std::string host_account_of(std::string_view account);
// Visits the account, and then that of its host, if it has one.
template <class Visitor>
void for_each_account(const std::string& account, Visitor visit) {
  visit(account);
  if (const std::string host = host_account_of(account); !host.empty()) visit(host);
}

// Return upper estimates of the memory that a command adds to the table.
[[nodiscard]] std::size_t memory_bytes(const Open& open);
[[nodiscard]] std::size_t memory_bytes(const Register& branch);
[[nodiscard]] std::size_t memory_bytes(const Force& force);
// Returns an upper estimate of the memory of an entry, including its branches and rows.
[[nodiscard]] std::size_t memory_bytes(const Transaction& transaction);

}  // namespace vow::registered
