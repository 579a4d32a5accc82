// Fixture with a shop that calls a payment service over HTTP. Each has its own client and database.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/client/fixture.h"
#include "tests/support/http_service.h"

#include "vow/poco.h"

namespace vow::poco {

class TwoServices : public sdk::ClusterFixture {
 protected:
  static HTTPRequest post(const std::string& path = "/pay") {
    return {HTTPRequest::HTTP_POST, path, HTTPRequest::HTTP_1_1};
  }
  // The payment service's handler: debits the account.
  std::string pay(tx& txn) {
    ++payments_made_;
    accounts_.enlist(txn).add("money", -10);
    return "receipt " + std::to_string(payments_made_);
  }
  // Records an order and calls the payment service.
  http_response order(tx& txn, std::uint16_t port) {
    HTTPClientSession payments("127.0.0.1", port);
    orders_.enlist(txn).add("order", 1);
    return send(txn, payments, post(), "amount=10");
  }
  void expect_orders(int times) {
    EXPECT_TRUE(eventually([&] { return order_store_.prepared() + account_store_.prepared() == 0; }));
    EXPECT_EQ(order_store_.stock("order"), times);
    EXPECT_EQ(account_store_.stock("money"), -10 * times);
    EXPECT_TRUE(eventually([&] { return unfinished() == 0; }));
  }

  sdk::FakeStore order_store_;
  sdk::FakeStore account_store_;
  client shop_{options("shop")};
  client payments_{options("payments")};
  sdk::FakeResource orders_{shop_, "orders-db", order_store_};
  sdk::FakeResource accounts_{payments_, "accounts-db", account_store_};
  std::atomic<int> payments_made_{0};
};

}  // namespace vow::poco
