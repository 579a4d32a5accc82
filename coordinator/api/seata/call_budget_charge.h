// Memory that a Seata connection holds, charged to the node's budget for calls until it is destroyed.
#pragma once

#include <memory>
#include <utility>

#include "coordinator/service/types/call_budget.h"

namespace vow::seata {

// The node's budget, and the usage of the principal or host that pays for a connection.
struct CallBudgetAccount {
  std::shared_ptr<services::CallBudget> budget = std::make_shared<services::CallBudget>();
  std::shared_ptr<services::PrincipalUsage> usage = std::make_shared<services::PrincipalUsage>();
};

class CallBudgetCharge {
 public:
  using Share = services::CallBudget::Share;

  explicit CallBudgetCharge(CallBudgetAccount account) : account_(std::move(account)) {}
  ~CallBudgetCharge() { account_.budget->release(method_index, bytes_, account_.usage.get()); }
  CallBudgetCharge(const CallBudgetCharge&) = delete;
  CallBudgetCharge& operator=(const CallBudgetCharge&) = delete;

  // Returns false, and adds nothing, if the usage would exceed the share.
  [[nodiscard]] bool add(std::size_t bytes, Share share) {
    const bool fits = account_.budget->try_charge(method_index, "Seata", bytes, share, account_.usage.get());
    if (fits) {
      bytes_ += bytes;
    } else {
      account_.budget->count_overload();
    }
    return fits;
  }

 private:
  static constexpr std::size_t method_index = services::CallBudget::max_methods - 1;

  const CallBudgetAccount account_;
  std::size_t bytes_ = 0;
};

}  // namespace vow::seata
