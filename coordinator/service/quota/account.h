// Accounts, and the charges that add to their usage.
//
//    total ◀── principal ◀── lease
//          ◀── host ◀── application      clients of registered transactions without credentials
//
// A charge counts for its account and for all accounts to the left of it. An anonymous client has no account,
// and is charged to the total.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "coordinator/service/quota/limits.h"
#include "coordinator/state/txn/open_transactions.h"

namespace vow::services {

struct Account : std::enable_shared_from_this<Account> {
  std::string name;
  bool is_principal = false;        // otherwise a client may have chosen the name
  std::shared_ptr<Account> parent;  // null for the total
  Amounts charged;
  txn::PrincipalCounts transactions;  // maintained by the table of open transactions
};

// An amount of a limit, which is in use until this object is destroyed. It may outlive the ledger, but must
// stay on the node's loop.
class Charge {
 public:
  Charge() = default;
  Charge(Account& account, Limit limit, std::size_t amount);
  ~Charge() {
    if (amount_ > 0) release();
  }
  Charge(Charge&& other) noexcept;
  Charge& operator=(Charge&& other) noexcept;

  [[nodiscard]] std::size_t amount() const { return amount_; }

 private:
  void release();

  std::shared_ptr<Account> account_;
  Limit limit_ = Limit::state;
  std::size_t amount_ = 0;
};

}  // namespace vow::services
