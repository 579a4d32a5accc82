// Proposes the records of registered transactions, reports their results, and enforces their share of the state quota.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "common/base/fair_share.h"
#include "coordinator/service/txn/txn_service.h"

namespace vow::services {

// Returns the error for a call whose record may or may not be applied.
[[nodiscard]] Failure<Error> leadership_lost();

// Returns the account or that of its host, if `added` more would exceed its share of the limit, and otherwise an empty
// string. An account may use as much as remains free. A host may use 1.5 times as much, so that one of its
// applications cannot starve the others. More would not leave room for the memory that phase two adds later.
template <class Usage>
[[nodiscard]] std::string find_exhausted_account(const std::string& account, std::size_t added,
                                                 std::size_t total, std::size_t max, Usage usage) {
  if (!is_within_share(usage(account) + added, total + added, max)) return account;
  std::string host = registered::host_account_of(account);
  if (!host.empty() && is_within_share((usage(host) + added) * 2 / 3, total + added, max)) host.clear();
  return host;
}

class RegisteredProposals {
 public:
  // Receives the record and its result. There is no result if leadership was lost first.
  using OnApplied = std::function<void(registered::Record, std::optional<registered::Result>)>;

  RegisteredProposals(LeaderContext& leader, TxnService& transactions)
      : leader_(leader), transactions_(transactions) {}

  // Calls `done` exactly once, and never before returning.
  void propose(registered::Record record, OnApplied done);
  // Completes the proposal of this record, if there is one. The log may reorder proposals.
  void on_applied(const registered::Record& record, registered::Result result);
  void shutdown();

  // Returns an error, and counts it, unless the account (registered::account_of()) may use `bytes` more.
  [[nodiscard]] std::optional<Error> check_quota(const std::string& account, std::size_t bytes);
  // Charge the memory of a pending request to an account, and release it.
  void charge(const std::string& account, std::size_t bytes);
  void release(const std::string& account, std::size_t bytes);
  // Returns the usage of the part of the state quota that registered transactions may fill.
  [[nodiscard]] Limit limit() const;

 private:
  using Key = std::pair<txn::Xid, std::uint64_t>;  // with the branch id, or 0
  struct Pending {
    registered::Record record;
    OnApplied done;
  };
  [[nodiscard]] static Key key_of(const registered::Record& record);

  LeaderContext& leader_;
  TxnService& transactions_;
  std::multimap<Key, Pending> pending_;
  std::map<std::string, std::size_t> charged_;  // by account
};

}  // namespace vow::services
