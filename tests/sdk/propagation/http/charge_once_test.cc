// Tests that a retried request charges once, regardless of its timing and of the service instance that
// receives it. Uses real HTTP servers and databases.
#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "participant-sdk/propagation/context.h"
#include "tests/sdk/client/fixture.h"
#include "tests/sdk/propagation/http/payments.h"
#include "tests/sdk/propagation/http/payments_process.h"
#include "tests/sdk/propagation/http/relay.h"
#include "tests/sdk/propagation/http/till_seen.h"

namespace vow::poco {
namespace {

using testing::Relay;

class ChargeOnceTest : public sdk::World, public ::testing::WithParamInterface<std::string> {
 protected:
  ChargeOnceTest() {
    if (GetParam() == "postgres") till_ = std::make_unique<PostgresSeen>();
    if (GetParam() == "mariadb") till_ = std::make_unique<MariadbSeen>();
    if (GetParam() == "sqlite") till_ = std::make_unique<SqliteSeen>(directory_.path() + "/till.db");
  }

  // Records an order and calls the payment service.
  std::string order(tx& in, std::uint16_t port) {
    if (sqlite3_exec(orders_.enlist(in), "INSERT INTO charge SELECT count(*) + 1, 'order' FROM charge",
                     nullptr, nullptr, nullptr) != SQLITE_OK)
      throw std::runtime_error("cannot insert the order");
    HTTPClientSession session("127.0.0.1", port);
    HTTPRequest request(HTTPRequest::HTTP_POST, "/pay", HTTPRequest::HTTP_1_1);
    return send(in, session, request, "order").body;
  }
  // Replays a request, as a network or proxy might.
  static answer repeat(const std::string& context, std::uint16_t port) {
    HTTPClientSession session("127.0.0.1", port);
    HTTPRequest request(HTTPRequest::HTTP_POST, "/pay", HTTPRequest::HTTP_1_1);
    request.set("vow-context", context);
    return detail::send_once(session, request, "order");
  }
  // Returns the context header of the transaction's first call.
  static std::string context_of_first_call(const tx& in) {
    return sdk::encode(sdk::Context{in.xid(), sdk::call_path(sdk::root_path, 0)});
  }
  PaymentsProcess another_instance() { return {VOW_PAYMENTS, cell_.addresses()[0], till_->place()}; }

  // Expects `times` orders, each charged once, and no unfinished transactions.
  void expect_orders(int times) {
    EXPECT_TRUE(eventually([&] { return unfinished() == 0; })) << unfinished() << " are unfinished";
    EXPECT_TRUE(eventually([&] { return till_->is_at_rest() && order_book_.is_at_rest(); }));
    EXPECT_EQ(order_book_.charges(), times) << "orders";
    EXPECT_EQ(till_->charges(), times) << "charges";
    EXPECT_EQ(till_->coins(), 1000 - 10 * times);
  }

  std::unique_ptr<TillSeen> till_;
  SqliteSeen order_book_{directory_.path() + "/orders.db"};
  client shop_{options("shop")};
  sqlite::resource orders_{shop_, "orders-db", order_book_.place().where};
};

// Retries that reach the same instance.

TEST_P(ChargeOnceTest, RetryDuringFirstRequest) {
  Relay* way = nullptr;
  Payments* service = nullptr;
  Payments payments(options("payments"), till_->place(), {.before = [&](int) {
                      way->cut();
                      EXPECT_TRUE(eventually([&] { return service->requests() == 2; }));
                    }});
  Relay relay([&](int) -> Relay::Way { return {.port = payments.port()}; });
  way = &relay;
  service = &payments;
  EXPECT_EQ(shop_.run("order", {.retry = retry::never()}, [&](tx& in) { return order(in, relay.port()); }),
            "receipt for order");
  EXPECT_EQ(payments.charges(), 1);
  expect_orders(1);
}

TEST_P(ChargeOnceTest, RetryAfterFirstRequest) {
  Payments payments(options("payments"), till_->place());
  const Relay relay([&](int nth) -> Relay::Way {
    return {.port = payments.port(), .answer_bytes = nth == 0 ? 0 : 1U << 20};
  });
  EXPECT_EQ(shop_.run("order", {.retry = retry::never()}, [&](tx& in) { return order(in, relay.port()); }),
            "receipt for order");
  EXPECT_EQ(payments.requests(), 2);
  EXPECT_EQ(payments.charges(), 1);
  expect_orders(1);
}

TEST_P(ChargeOnceTest, ReplayAfterCommit) {
  Payments payments(options("payments"), till_->place());
  std::string context;
  shop_.run("order", [&](tx& in) {
    context = context_of_first_call(in);
    (void)order(in, payments.port());
  });
  for (int nth = 0; nth < 3; ++nth)
    EXPECT_EQ(repeat(context, payments.port()).body, "receipt for order") << "the response must be replayed";
  EXPECT_EQ(payments.charges(), 1);
  expect_orders(1);
}

TEST_P(ChargeOnceTest, ReplayAfterRollback) {
  Payments payments(options("payments"), till_->place());
  std::string context;
  EXPECT_THROW(shop_.run("order",
                         [&](tx& in) {
                           context = context_of_first_call(in);
                           (void)order(in, payments.port());
                           throw std::logic_error("application error");
                         }),
               std::logic_error);
  for (int nth = 0; nth < 3; ++nth) (void)repeat(context, payments.port());
  expect_orders(0);
}

TEST_P(ChargeOnceTest, FirstDeliveryAfterRollback) {
  Payments payments(options("payments"), till_->place());
  std::string context;
  EXPECT_THROW(shop_.run("order",
                         [&](tx& in) {
                           context = context_of_first_call(in);
                           (void)order(in, 1);  // nothing listens on port 1
                         }),
               rolled_back);
  for (int nth = 0; nth < 3; ++nth)
    EXPECT_EQ(repeat(context, payments.port()).response.getStatus(), HTTPResponse::HTTP_CONFLICT);
  expect_orders(0);
}

TEST_P(ChargeOnceTest, RollsBackIfEveryResponseIsLost) {
  Payments payments(options("payments"), till_->place());
  const Relay relay([&](int) -> Relay::Way { return {.port = payments.port(), .answer_bytes = 0}; });
  const auto result =
      shop_.try_run("order", {.retry = retry::never()}, [&](tx& in) { (void)order(in, relay.port()); });
  ASSERT_FALSE(result.ok());
  EXPECT_EQ(result.error().code(), "VOW-5021");
  EXPECT_EQ(payments.charges(), 1) << "the service had voted for its work";
  expect_orders(0);
}

// Retries that reach another instance, which has not seen the first request.

// Blocks the first request, before or after its database work, until the other instance has responded.
class HeldUpTest : public ChargeOnceTest {
 protected:
  void order_twice(const std::function<Payments::Hooks(std::function<void()> hold)>& where) {
    Relay* way = nullptr;
    std::once_flag first;
    Payments payments(options("payments"), till_->place(), where([&] {
                        std::call_once(first, [&] {
                          way->cut();
                          EXPECT_TRUE(eventually([&] { return way->answered() >= 1; }));
                        });
                      }));
    const PaymentsProcess other = another_instance();
    Relay relay([&](int nth) -> Relay::Way { return {.port = nth == 0 ? payments.port() : other.port()}; });
    way = &relay;
    shop_.run("order", [&](tx& in) { (void)order(in, relay.port()); });
    expect_orders(1);
  }
};

TEST_P(HeldUpTest, RetryOnOtherInstanceBeforeFirstRequestWrites) {
  order_twice([](const auto& hold) { return Payments::Hooks{.before = [hold](int) { hold(); }}; });
}

TEST_P(HeldUpTest, RetryOnOtherInstanceAfterFirstRequestWrites) {
  order_twice([](const auto& hold) { return Payments::Hooks{.after = [hold](tx&) { hold(); }}; });
}

TEST_P(ChargeOnceTest, RetryOnOtherInstanceAfterFirstRequest) {
  Payments payments(options("payments"), till_->place());
  const PaymentsProcess other = another_instance();
  const Relay relay([&](int nth) -> Relay::Way {
    return {.port = nth == 0 ? payments.port() : other.port(), .answer_bytes = nth == 0 ? 0 : 1U << 20};
  });
  int attempts = 0;
  shop_.run("order", [&](tx& in) {
    ++attempts;
    (void)order(in, relay.port());
  });
  EXPECT_EQ(attempts, 2) << "the other instance has no cached response, so the transaction is retried";
  EXPECT_EQ(payments.charges(), 1);
  expect_orders(1);
}

TEST_P(ChargeOnceTest, ReplayOnOtherInstanceAfterCommit) {
  Payments payments(options("payments"), till_->place());
  const PaymentsProcess other = another_instance();
  std::string context;
  shop_.run("order", [&](tx& in) {
    context = context_of_first_call(in);
    (void)order(in, payments.port());
  });
  for (int nth = 0; nth < 3; ++nth)
    EXPECT_GE(repeat(context, other.port()).response.getStatus(), HTTPResponse::HTTP_CONFLICT);
  expect_orders(1);
}

TEST_P(ChargeOnceTest, ReplayOnOtherInstanceAfterRollback) {
  Payments payments(options("payments"), till_->place());
  const PaymentsProcess other = another_instance();
  std::string context;
  EXPECT_THROW(shop_.run("order",
                         [&](tx& in) {
                           context = context_of_first_call(in);
                           (void)order(in, payments.port());
                           throw std::logic_error("application error");
                         }),
               std::logic_error);
  for (int nth = 0; nth < 3; ++nth)
    EXPECT_GE(repeat(context, other.port()).response.getStatus(), HTTPResponse::HTTP_CONFLICT);
  expect_orders(0);
}

// Nested calls: the payment service records each charge in a ledger service.
class ChainTest : public ChargeOnceTest {
 protected:
  // Calls the ledger from within the payment service's handler.
  void book(tx& in, std::uint16_t port) {
    HTTPClientSession session("127.0.0.1", port);
    (void)send(in, session, HTTPRequest(HTTPRequest::HTTP_POST, "/book", HTTPRequest::HTTP_1_1), "entry");
  }
  void expect_entries(int times) {
    EXPECT_TRUE(eventually([&] { return books_.is_at_rest(); }));
    EXPECT_EQ(books_.charges(), times);
  }

  SqliteSeen books_{directory_.path() + "/books.db"};
  Payments ledger_{options("ledger"), books_.place()};
};

TEST_P(ChainTest, MiddleServiceRetriesLostLedgerResponse) {
  const Relay to_ledger([&](int nth) -> Relay::Way {
    return {.port = ledger_.port(), .answer_bytes = nth == 0 ? 0 : 1U << 20};
  });
  Payments payments(options("payments"), till_->place(),
                    {.after = [&](tx& in) { book(in, to_ledger.port()); }});
  shop_.run("order", {.retry = retry::never()}, [&](tx& in) { (void)order(in, payments.port()); });
  EXPECT_EQ(payments.requests(), 1) << "the shop must not retry";
  EXPECT_EQ(ledger_.requests(), 2);
  EXPECT_EQ(ledger_.charges(), 1);
  expect_orders(1);
  expect_entries(1);
}

TEST_P(ChainTest, LostMiddleResponseDoesNotRepeatNestedCall) {
  Payments payments(options("payments"), till_->place(),
                    {.after = [&](tx& in) { book(in, ledger_.port()); }});
  const Relay relay([&](int nth) -> Relay::Way {
    return {.port = payments.port(), .answer_bytes = nth == 0 ? 0 : 1U << 20};
  });
  shop_.run("order", {.retry = retry::never()}, [&](tx& in) { (void)order(in, relay.port()); });
  EXPECT_EQ(payments.requests(), 2);
  EXPECT_EQ(ledger_.requests(), 1);
  expect_orders(1);
  expect_entries(1);
}

TEST_P(ChainTest, RollsBackIfEveryLedgerResponseIsLost) {
  const Relay to_ledger([&](int) -> Relay::Way { return {.port = ledger_.port(), .answer_bytes = 0}; });
  Payments payments(options("payments"), till_->place(),
                    {.after = [&](tx& in) { book(in, to_ledger.port()); }});
  const auto result =
      shop_.try_run("order", {.retry = retry::never()}, [&](tx& in) { (void)order(in, payments.port()); });
  ASSERT_FALSE(result.ok());
  EXPECT_EQ(result.error().code(), "VOW-5020");
  EXPECT_TRUE(result.error().retryable());
  EXPECT_THAT(result.error().what(), ::testing::ContainsRegex("no response from .*/book after"));
  EXPECT_EQ(ledger_.charges(), 1) << "the ledger had voted for its work";
  expect_orders(0);
  expect_entries(0);
}

std::string name_of(const ::testing::TestParamInfo<std::string>& info) { return info.param; }
INSTANTIATE_TEST_SUITE_P(Databases, ChargeOnceTest, ::testing::Values("postgres", "mariadb", "sqlite"), name_of);
INSTANTIATE_TEST_SUITE_P(Databases, HeldUpTest, ::testing::Values("postgres", "mariadb", "sqlite"), name_of);
INSTANTIATE_TEST_SUITE_P(Databases, ChainTest, ::testing::Values("postgres", "mariadb", "sqlite"), name_of);

}  // namespace
}  // namespace vow::poco
