// Accounts and charges, without a leader. access/quota_test.cc tests each limit through its service.
#include "coordinator/service/quota/ledger.h"

#include <gmock/gmock.h>

namespace vow::services {
namespace {

class LedgerTest : public ::testing::Test {
 protected:
  static Amounts ten_leases() {
    Amounts max;
    max[Limit::leases] = 10;
    return max;
  }

  CallBudget budget;
  Ledger ledger{ten_leases(), budget};
  Account* const orders = ledger.account("cert:orders");
};

TEST_F(LedgerTest, ChargeReleasesItselfExactlyOnce) {
  Charge kept = ledger.charge(Limit::leases, orders, 1);
  {
    Charge first = ledger.charge(Limit::leases, orders, 2);
    const Charge anonymous = ledger.charge(Limit::leases, nullptr, 4);
    EXPECT_EQ(orders->charged[Limit::leases], 3u);
    EXPECT_EQ(ledger.usage(Limit::leases).used, 7u);

    Charge second = std::move(first);
    kept = std::move(second);
  }
  EXPECT_EQ(ledger.usage(Limit::leases).used, 2u);

  kept = Charge();
  EXPECT_EQ(orders->charged[Limit::leases], 0u);
  EXPECT_EQ(ledger.usage(Limit::leases).used, 0u);
}

TEST_F(LedgerTest, ChargeMayOutliveItsLedger) {
  auto previous_term = std::make_unique<Ledger>(ten_leases(), budget);
  const std::weak_ptr<Account> account = previous_term->account("cert:orders")->weak_from_this();
  Charge charge = previous_term->charge(Limit::leases, account.lock().get(), 1);

  previous_term.reset();
  EXPECT_FALSE(account.expired());
  charge = Charge();
  EXPECT_TRUE(account.expired());
}

TEST_F(LedgerTest, RejectionNamesTheLimitItsValueAndTheRemedy) {
  const Charge half = ledger.charge(Limit::leases, orders, 5);

  EXPECT_EQ(
      ledger.admit(Limit::leases, orders).value().message,
      "cert:orders has reached its quota: 5 of 10 leases are in use (locks.max_leases); retry later, or "
      "raise the setting");
  EXPECT_EQ(budget.overloads().counts.at("locks.max_leases"), 1u);
  EXPECT_FALSE(ledger.admit(Limit::leases, ledger.account("cert:payments")));
  EXPECT_EQ(ledger.usage(Limit::leases).used, 5u);
}

TEST_F(LedgerTest, FullLimitDoesNotBlameTheClientThatAsks) {
  const Charge others = ledger.charge(Limit::leases, nullptr, 10);

  EXPECT_THAT(ledger.admit(Limit::leases, orders).value().message,
              ::testing::StartsWith("the cluster is at"));
  EXPECT_EQ(ledger.rejections()[Limit::leases], 1u);
}

}  // namespace
}  // namespace vow::services
