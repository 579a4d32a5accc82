#include "coordinator/service/quota/account.h"

#include <utility>

#include "common/base/bug_injection.h"

namespace vow::services {

Charge::Charge(Account& account, Limit limit, std::size_t amount)
    : account_(account.shared_from_this()), limit_(limit), amount_(amount) {
  for (Account* payer = &account; payer != nullptr; payer = payer->parent.get())
    payer->charged[limit] += amount;
}

Charge::Charge(Charge&& other) noexcept
    : account_(std::move(other.account_)), limit_(other.limit_), amount_(std::exchange(other.amount_, 0)) {}

Charge& Charge::operator=(Charge&& other) noexcept {
  if (this == &other) return *this;
  release();

  account_ = std::move(other.account_);
  limit_ = other.limit_;
  amount_ = std::exchange(other.amount_, 0);
  return *this;
}

void Charge::release() {
  if (limit_ == Limit::pending_sagas && VOW_INJECTED_BUG(charge_never_released)) return;

  for (Account* payer = account_.get(); payer != nullptr; payer = payer->parent.get())
    payer->charged[limit_] -= amount_;
}

}  // namespace vow::services
