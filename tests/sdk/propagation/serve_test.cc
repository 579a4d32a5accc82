// Tests transaction propagation: a shop calls a payment service, and each has its own client and database.
#include <atomic>
#include <future>
#include <optional>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/client/fixture.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

class ServeTest : public World {
 protected:
  ServeTest() {
    connect(shop_);
    connect(payments_);
  }
  // The payment service's handler: debits the account.
  reply pay(const headers& request) {
    ++requests_;
    return payments_.serve("pay", request, [&](tx& in) {
      ++payments_made_;
      accounts_.in(in).add("money", -10);
    });
  }
  // Records an order and calls the payment service through `send`.
  void order(tx& in, const std::function<headers(const headers&)>& send) {
    orders_.in(in).add("order", 1);
    call paying = in.call();
    paying.answered(send(paying.headers()));
  }
  void expect_orders(int times) {
    EXPECT_TRUE(eventually([&] { return order_shelf_.prepared() + account_shelf_.prepared() == 0; }));
    EXPECT_EQ(order_shelf_.stock("order"), times);
    EXPECT_EQ(account_shelf_.stock("money"), -10 * times);
  }

  Shelf order_shelf_;
  Shelf account_shelf_;
  client shop_{options("shop")};
  client payments_{options("payments")};
  ShelfResource orders_{shop_, "orders-db", order_shelf_};
  ShelfResource accounts_{payments_, "accounts-db", account_shelf_};
  std::atomic<int> requests_{0};
  std::atomic<int> payments_made_{0};
};

TEST_F(ServeTest, CommitsBothBeforeRunReturns) {
  shop_.run("order",
            [&](tx& in) { order(in, [&](const headers& request) { return pay(request).headers; }); });
  EXPECT_EQ(account_shelf_.stock("money"), -10) << "run() must wait for phase two of all branches";
  expect_orders(1);
}

// Votes are lost with the old leader, so the new leader never sends a rollback command.
TEST_F(ServeTest, RollsBackVotedBranchOnLeaderChange) {
  Shelf shelf;
  client_options patient = options("patient");
  patient.recovery_interval = std::chrono::hours(1);
  patient.recovery_age = std::chrono::hours(2);
  client bank(patient);
  connect(bank);
  ShelfResource accounts(bank, "other-accounts-db", shelf);
  ASSERT_TRUE(eventually([&] { return shelf.looks > 0; })) << "the initial recovery scan did not run";
  const auto place = [&](tx& in) {
    call paying = in.call();
    paying.answered(
        bank.serve("pay", paying.headers(), [&](tx& part) { accounts.in(part).add("money", -10); }).headers);
    cell_.stop(0);
    cell_.start(0);
    EXPECT_TRUE(eventually([&] { return shelf.prepared() == 0; })) << "the branch is still waiting for a command";
  };
  EXPECT_THROW(shop_.run("order", {.retry = retry::never()}, place), rolled_back);
  EXPECT_EQ(shelf.stock("money"), 0);
}

void wait_until_past(const tx& deadline_of) { std::this_thread::sleep_until(deadline_of.deadline() + 200ms); }

TEST_F(ServeTest, DoesNotPrepareAfterDeadline) {
  std::atomic<int> prepares{0};
  account_shelf_.fails(
      [&](Shelf::Step step, const std::string&) { prepares += step == Shelf::Step::prepare; });
  const auto slow = [&](const headers& request) {
    return payments_
        .serve("pay", request,
               [&](tx& in) {
                 accounts_.in(in).add("money", -10);
                 wait_until_past(in);
               })
        .headers;
  };
  const auto result =
      shop_.try_run("order", {.timeout = 2s, .retry = retry::never()}, [&](tx& in) { order(in, slow); });
  ASSERT_FALSE(result.ok());
  EXPECT_EQ(result.error().code(), "VOW-5006");
  EXPECT_EQ(prepares, 0);
  expect_orders(0);
}

// Otherwise the branch would block other transactions until the next recovery scan, and they would miss their
// deadlines too.
TEST_F(ServeTest, ImmediatelyRollsBackBranchPreparedTooLate) {
  Shelf shelf;
  client_options patient = options("patient");
  patient.recovery_interval = std::chrono::hours(1);
  client bank(patient);
  connect(bank);
  ShelfResource accounts(bank, "other-accounts-db", shelf);
  ASSERT_TRUE(eventually([&] { return shelf.looks > 0; })) << "the initial recovery scan did not run";
  const auto place = [&](tx& in) {
    call paying = in.call();
    shelf.fails([&](Shelf::Step step, const std::string&) {
      if (step == Shelf::Step::prepared) wait_until_past(in);
    });
    const auto pay = [&](tx& part) { accounts.in(part).add("money", -10); };
    EXPECT_THROW((void)bank.serve("pay", paying.headers(), pay), rolled_back);
    EXPECT_EQ(shelf.prepared(), 0u);
  };
  EXPECT_THROW(shop_.run("order", {.timeout = 2s, .retry = retry::never()}, place), rolled_back);
  EXPECT_EQ(shelf.stock("money"), 0);
}

TEST_F(ServeTest, RollsBackBothIfCallerThrows) {
  EXPECT_THROW(shop_.run("order",
                         [&](tx& in) {
                           order(in, [&](const headers& request) { return pay(request).headers; });
                           throw std::logic_error("application error");
                         }),
               std::logic_error);
  expect_orders(0);
}

TEST_F(ServeTest, RemoteRollbackDoesNotWaitForLocalRollback) {
  // Adding a resource makes the client open a new session. The client logs that before using the session, so
  // the log callback can block it there.
  std::atomic<bool> holds{false}, is_held{false};
  client_options held = options("another shop");
  held.log = [&](log_level, std::string_view message) {
    if (!holds || !message.starts_with("session ")) return;
    is_held = true;
    EXPECT_TRUE(eventually([&] { return !holds; }));
  };
  Shelf shelf, other_shelf;
  client shop(held);
  ShelfResource orders(shop, "other-orders-db", shelf);
  std::optional<ShelfResource> another;

  for (const bool is_between_sessions : {false, true}) {
    tx in = shop.begin("order", {.timeout = 5min});
    orders.in(in).add("order", 1);
    call paying = in.call();
    paying.answered(pay(paying.headers()).headers);
    ASSERT_EQ(account_shelf_.prepared(), 1u);
    if (is_between_sessions) {
      holds = true;
      another.emplace(shop, "another-db", other_shelf);
      ASSERT_TRUE(eventually([&] { return is_held.load(); }));
    }
    bool was_first = false;
    shelf.fails([&](Shelf::Step, const std::string&) {
      holds = false;
      was_first = eventually([&] { return account_shelf_.prepared() == 0; });
    });
    shop.rollback(in);
    shelf.fails({});
    EXPECT_TRUE(was_first) << "between sessions: " << is_between_sessions;
  }
}

TEST_F(ServeTest, RollsBackBothIfServiceThrows) {
  account_shelf_.fails([](Shelf::Step step, const std::string&) {
    if (step == Shelf::Step::work) throw std::runtime_error("no such account");
  });
  EXPECT_THROW(
      shop_.run("order", [&](tx& in) { order(in, [&](const headers& r) { return pay(r).headers; }); }),
      std::runtime_error);
  expect_orders(0);
}

TEST_F(ServeTest, DeduplicatesRetriedRequest) {
  shop_.run("order", [&](tx& in) {
    order(in, [&](const headers& request) {
      const reply first = pay(request);
      const reply second = pay(request);
      EXPECT_FALSE(first.repeated);
      EXPECT_TRUE(second.repeated);
      EXPECT_EQ(first.headers, second.headers);
      return second.headers;
    });
  });
  EXPECT_EQ(requests_, 2);
  EXPECT_EQ(payments_made_, 1);
  expect_orders(1);
}

TEST_F(ServeTest, DeduplicatesConcurrentRetry) {
  shop_.run("order", [&](tx& in) {
    order(in, [&](const headers& request) {
      headers other;
      std::thread repeated([&] { other = pay(request).headers; });
      const headers first = pay(request).headers;
      repeated.join();
      EXPECT_EQ(first, other);
      return first;
    });
  });
  EXPECT_EQ(payments_made_, 1);
  expect_orders(1);
}

TEST_F(ServeTest, ReplaysResponseBody) {
  int receipts = 0;
  const auto pay_for_receipt = [&](const headers& request) {
    return payments_.serve("pay", request, [&](tx& in) {
      accounts_.in(in).add("money", -10);
      return "receipt " + std::to_string(++receipts);
    });
  };
  shop_.run("order", [&](tx& in) {
    order(in, [&](const headers& request) {
      EXPECT_EQ(pay_for_receipt(request).body, "receipt 1");
      const reply again = pay_for_receipt(request);
      EXPECT_EQ(again.body, "receipt 1");
      return again.headers;
    });
  });
  expect_orders(1);
}

TEST_F(ServeTest, FailsRetryIfResponseIsTooLargeToCache) {
  const auto pay_for_much = [&](const headers& request, std::size_t size) {
    return payments_.serve("pay", request, [&](tx& in) {
      accounts_.in(in).add("money", -10);
      return std::string(size, 'x');
    });
  };
  constexpr std::size_t kept_max = 64 << 10;
  shop_.run("order", [&](tx& in) {
    order(in, [&](const headers& request) {
      EXPECT_EQ(pay_for_much(request, kept_max).body.size(), kept_max);
      return pay_for_much(request, kept_max).headers;
    });
  });
  const auto result = shop_.try_run("order", {.retry = retry::never()}, [&](tx& in) {
    order(in, [&](const headers& request) {
      EXPECT_EQ(pay_for_much(request, kept_max + 1).body.size(), kept_max + 1);
      return pay_for_much(request, kept_max + 1).headers;
    });
  });
  ASSERT_FALSE(result.ok());
  EXPECT_EQ(result.error().code(), "VOW-5022");
  EXPECT_TRUE(result.error().retryable());
  expect_orders(1);
}

TEST_F(ServeTest, EvictsOldestResponsesAtByteLimit) {
  // Each response is at the per-entry limit, and together they exceed the cache's capacity.
  constexpr std::size_t size = 64 << 10;
  constexpr int calls = 1 + (64 << 20) / static_cast<int>(size);
  int answers = 0;
  const auto count = [&](const headers& request) {
    return payments_.serve("count", request, [&](tx&) {
      ++answers;
      return std::string(size, 'x');
    });
  };
  shop_.run("order", [&](tx& in) {
    std::vector<headers> sent;
    for (int nth = 0; nth < calls; ++nth) {
      call counting = in.call();
      sent.push_back(counting.headers());
      counting.answered(count(sent.back()).headers);
    }
    EXPECT_EQ(answers, calls);
    EXPECT_TRUE(count(sent.back()).repeated);
    EXPECT_FALSE(count(sent.front()).repeated);
  });
}

TEST_F(ServeTest, ReportsTransientErrorAsRetryableRollback) {
  account_shelf_.fails([this](Shelf::Step step, const std::string&) {
    if (step == Shelf::Step::work && requests_ == 1) throw std::runtime_error("deadlock");
  });
  shop_.run("order", [&](tx& in) {
    order(in, [&](const headers& request) {
      try {
        return pay(request).headers;
      } catch (const rolled_back& why) {
        EXPECT_EQ(why.code(), "VOW-5023");
        EXPECT_THAT(why.what(), HasSubstr("deadlock"));
        EXPECT_TRUE(why.retryable());
        throw;
      } catch (const std::exception& why) {
        ADD_FAILURE() << "the caller cannot classify this exception: " << why.what();
        throw;
      }
    });
  });
  EXPECT_EQ(requests_, 2) << "run() must retry, as after a local deadlock";
  expect_orders(1);
}

TEST_F(ServeTest, RetriesIfAnotherInstanceServedRequest) {
  // Simulate a database that already holds a prepared branch for the first request.
  account_shelf_.fails([this](Shelf::Step step, const std::string& name) {
    preparation found;
    EXPECT_TRUE(preparation::parse(name, found));
    if (step == Shelf::Step::work && requests_ == 1)
      throw already_prepared({.code = "VOW-5213", .what = "it is there", .hint = {}, .xid = found.xid},
                             found);
  });
  shop_.run("order", [&](tx& in) {
    order(in, [&](const headers& request) {
      try {
        return pay(request).headers;
      } catch (const rolled_back& why) {
        EXPECT_EQ(why.code(), "VOW-5024");
        EXPECT_THAT(why.what(), HasSubstr("it is there"));
        throw;
      }
    });
  });
  EXPECT_EQ(requests_, 2);
  expect_orders(1);
}

TEST_F(ServeTest, RejectsRetryOnAnotherInstanceAfterCommit) {
  headers sent;
  shop_.run("order", [&](tx& in) {
    order(in, [&](const headers& request) {
      sent = request;
      return pay(request).headers;
    });
  });
  // Another instance of the service, which has not seen the first request.
  client another(options("payments"));
  ShelfResource accounts(another, "accounts-db", account_shelf_);
  EXPECT_THROW((void)another.serve("pay", sent, [&](tx& in) { accounts.in(in).add("money", -10); }),
               rolled_back);
  expect_orders(1);
}

TEST_F(ServeTest, IncompleteCallPreventsCommit) {
  const auto result = shop_.try_run("order", {.retry = retry::never()}, [&](tx& in) {
    orders_.in(in).add("order", 1);
    call paying = in.call();
    (void)pay(paying.headers());  // the response is lost
  });
  ASSERT_FALSE(result.ok());
  EXPECT_EQ(result.error().code(), "VOW-5007");
  expect_orders(0);
}

TEST_F(ServeTest, SupportsNestedCalls) {
  Shelf ledger_shelf;
  client books(options("books"));
  ShelfResource ledger(books, "ledger-db", ledger_shelf);
  shop_.run("order", [&](tx& in) {
    order(in, [&](const headers& request) {
      return payments_
          .serve(
              "pay", request,
              [&](tx& paying) {
                accounts_.in(paying).add("money", -10);
                call booking = paying.call();
                booking.answered(
                    books.serve("book", booking.headers(), [&](tx& part) { ledger.in(part).add("entry", 1); })
                        .headers);
              })
          .headers;
    });
  });
  EXPECT_EQ(ledger_shelf.stock("entry"), 1);
  expect_orders(1);
}

TEST_F(ServeTest, FailedServiceLeavesNestedRollbackToInitiator) {
  Shelf ledger_shelf;
  client books(options("books"));
  ShelfResource ledger(books, "ledger-db", ledger_shelf);
  const auto book = [&](tx& part) { ledger.in(part).add("entry", 1); };
  const auto book_and_fail = [&](tx& paying) {
    call booking = paying.call();
    booking.answered(books.serve("book", booking.headers(), book).headers);
    throw std::logic_error("no such account");
  };
  tx in = shop_.begin("order", {.timeout = 5min});
  EXPECT_THROW((void)payments_.serve("pay", in.call().headers(), book_and_fail), std::logic_error);
  EXPECT_EQ(shop_.wait(in.xid(), 100ms), outcome::unknown);
  EXPECT_EQ(ledger_shelf.prepared(), 1u);
  shop_.rollback(in);
  EXPECT_TRUE(eventually([&] { return ledger_shelf.prepared() == 0; }));
  EXPECT_EQ(ledger_shelf.stock("entry"), 0);
}

TEST_F(ServeTest, SupportsParallelCalls) {
  client stock(options("stock"));
  connect(stock);
  Shelf shelf;
  ShelfResource things(stock, "things-db", shelf);
  std::atomic<int> at_work = 0;
  shop_.run("order", [&](tx& in) {
    const auto ask = [&](client& service, ShelfResource& on, const char* what) {
      call asking = in.call();
      const auto work = [&](tx& part) {
        ++at_work;
        EXPECT_TRUE(eventually([&] { return at_work == 2; })) << "the calls ran sequentially";
        on.in(part).add(what, -10);
      };
      asking.answered(service.serve("take", asking.headers(), work).headers);
    };
    std::future<void> paid = std::async(std::launch::async, [&] { ask(payments_, accounts_, "money"); });
    ask(stock, things, "thing");
    paid.get();
  });
  EXPECT_EQ(account_shelf_.stock("money"), -10);
  EXPECT_EQ(shelf.stock("thing"), -10);
}

TEST_F(ServeTest, RejectsInvalidContext) {
  for (const headers& request :
       {headers{}, headers{{"vow-context", "1.nonsense"}}, headers{{"vow-context", ""}}}) {
    try {
      (void)payments_.serve("pay", request, [](tx&) {});
      FAIL() << "expected vow::misuse";
    } catch (const misuse& why) {
      EXPECT_EQ(why.code(), "VOW-5008");
    }
  }
}

TEST_F(ServeTest, RejectsResponseWithoutBranches) {
  const auto result = shop_.try_run("order", {.retry = retry::never()}, [&](tx& in) {
    order(in, [&](const headers& request) {
      (void)pay(request);
      return headers{{"content-type", "text/plain"}};
    });
  });
  ASSERT_FALSE(result.ok());
  EXPECT_EQ(result.error().code(), "VOW-5009");
  expect_orders(0);
}

}  // namespace
}  // namespace vow::sdk
