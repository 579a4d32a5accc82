// Tests the spans of the SDK, and the trace context that the coordinator passes on.
#include <atomic>
#include <chrono>
#include <future>

#include <gmock/gmock.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/tracing/recording_tracer.h"
#include "tests/support/eventually.h"
#include "tests/support/http_service.h"
#include "tests/support/retrying.h"

#include "vow/poco.h"
#include "vow/testing.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;
using ::testing::Contains;
using ::testing::IsSupersetOf;
using ::testing::UnorderedElementsAre;

constexpr const char* outside = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
constexpr const char* traced_booking =
    R"({"name": "trip", "steps": [{"name": "book", "call": "hotels/book"}]})";

class TracingTest : public ::testing::Test {
 protected:
  // The scan that follows a new session could finish the service's branch before its traced command arrives.
  TracingTest() {
    EXPECT_TRUE(eventually([&] { return account_store_.scans > 0; }));
  }
  ~TracingTest() override { recovery_pause_.unlock(); }

  // Records an order and calls the payment service over HTTP.
  void order(tx& txn) {
    orders_.enlist(txn).add("order", 1);
    poco::HTTPClientSession session("127.0.0.1", service_.port());
    (void)poco::send(txn, session, poco::HTTPRequest("POST", "/pay", "HTTP/1.1"));
  }
  [[nodiscard]] bool finishes(const std::string& line) const {
    return eventually([&] { return ::testing::Value(tracer_->finished(), Contains(line)); });
  }

  const std::shared_ptr<RecordingTracer> tracer_ = std::make_shared<RecordingTracer>();
  testing::cluster cluster_;
  FakeStore order_store_{FakeStore::Ages::actual};
  FakeStore account_store_{FakeStore::Ages::actual};
  std::unique_lock<std::mutex> recovery_pause_{account_store_.first_scan};
  client shop_{traced(cluster_.options("shop"), tracer_)};
  client payments_{traced(cluster_.options("payments"), tracer_)};
  FakeResource orders_{shop_, "orders-db", order_store_};
  FakeResource accounts_{payments_, "accounts-db", account_store_};
  testing::HttpService service_{
      [this](testing::HTTPServerRequest& request, testing::HTTPServerResponse& response) {
        poco::serve(payments_, "pay", request, response,
                    [&](tx& txn) { accounts_.enlist(txn).add("money", -10); });
      }};
};

TEST_F(TracingTest, TransactionIsOneTreeAcrossServices) {
  const std::string xid = shop_.run("order", [&](tx& txn) {
    (void)txn.lock("stock");
    order(txn);
    return txn.xid();
  });
  ASSERT_TRUE(finishes("transaction/attempt/phase_two accounts-db: committed"));
  EXPECT_THAT(tracer_->finished(), IsSupersetOf({"transaction: committed", "transaction/attempt: committed",
                                                 "transaction/attempt/lock_wait stock: acquired",
                                                 "transaction/attempt/serve: prepared",
                                                 "transaction/attempt/serve/prepare accounts-db: prepared",
                                                 "transaction/attempt/prepare orders-db: prepared",
                                                 "transaction/attempt/decision: committed",
                                                 "transaction/attempt/phase_two orders-db: committed"}));
  for (RecordingTracer::Record& span : tracer_->records()) {
    EXPECT_THAT(span.path, ::testing::StartsWith("transaction"));
    EXPECT_EQ(span.attributes["vow.xid"], xid) << span.path;
    EXPECT_NE(std::stoul(span.attributes["vow.cluster"]), 0u) << span.path;
    EXPECT_LE(span.finishes, 1) << span.path;
  }
}

TEST_F(TracingTest, SharedBranchIsPreparedInTheTrace) {
  shop_.run("order", {.calls = call_mode::shared}, [&](tx& txn) { order(txn); });
  EXPECT_TRUE(finishes("transaction/attempt/prepare accounts-db: prepared"));
}

TEST_F(TracingTest, RollbackReachesServiceInTheTrace) {
  const auto fail = [&](tx& txn) {
    order(txn);
    throw std::logic_error("out of stock");
  };
  EXPECT_THROW(shop_.run("order", fail), std::logic_error);
  EXPECT_TRUE(finishes("transaction/attempt/phase_two accounts-db: rolled_back"));
  EXPECT_THAT(tracer_->finished(), Contains("transaction: rolled_back (error)"));
}

TEST_F(TracingTest, EachAttemptHasASpan) {
  int attempts = 0;
  shop_.run("order", retrying, [&](tx& txn) {
    (void)orders_.enlist(txn);
    if (++attempts == 1) throw std::runtime_error("deadlock");
  });
  EXPECT_THAT(tracer_->finished(), IsSupersetOf({"transaction: committed", "transaction/attempt: committed",
                                                 "transaction/attempt: rolled_back (error)"}));
}

TEST_F(TracingTest, UnknownOutcomeIsNotReportedAsRollback) {
  order_store_.set_fault_hook([&](FakeStore::Step at, const std::string&) {
    if (at == FakeStore::Step::prepare) cluster_.stop();
  });
  const auto result = shop_.try_run("order", {.timeout = 2s, .outcome_timeout = 1ms},
                                    [&](tx& txn) { orders_.enlist(txn).add("order", 1); });
  ASSERT_FALSE(result.ok());
  EXPECT_THAT(tracer_->finished(),
              UnorderedElementsAre("transaction: unknown (error)", "transaction/attempt: unknown (error)",
                                   "transaction/attempt/prepare orders-db: prepared",
                                   "transaction/attempt/decision: unknown"));
  cluster_.start();
}

TEST_F(TracingTest, CurrentSpanIsTheParent) {
  const auto request = tracer_->start_span("app.request", "");
  const auto scope = request->activate();
  tx explicit_txn = shop_.begin("explicit");
  shop_.rollback(explicit_txn);
  (void)shop_.lock("stock");
  std::promise<void> done;
  shop_.run_async(
      "async", [&](tx&) { tracer_->start_span("app.query", tracer_->current_traceparent())->finish(false); },
      [&](const std::exception_ptr&) { done.set_value(); });
  done.get_future().wait();
  shop_.run("message", {.traceparent = outside}, [](tx&) {});
  EXPECT_THAT(tracer_->finished(),
              IsSupersetOf({"request/transaction: rolled_back", "request/lock_wait stock: acquired",
                            "request/transaction/attempt/query: "}));
  EXPECT_THAT(tracer_->finished(), Contains(std::string(outside) + "/transaction: committed"));
}

TEST_F(TracingTest, MalformedContextIsIgnored) {
  shop_.run("order", retrying, [&](tx& txn) {
    call outgoing = txn.call();
    headers request = outgoing.headers();
    request.at("traceparent") += "\r\nx: y";
    outgoing.complete(payments_.serve("pay", request, [](tx&) {}, {.allow_unused = true}).headers);
  });
  // The service runs on the caller's thread, so the attempt is its current span.
  EXPECT_THAT(tracer_->finished(), Contains("transaction/attempt/serve: prepared"));
  shop_.run("message", {.traceparent = "00-00000000000000000000000000000000-00f067aa0ba902b7-01"},
            [](tx&) {});
  EXPECT_THAT(tracer_->finished(), Contains("transaction: committed").Times(2));
}

TEST_F(TracingTest, SagaKeepsTraceAcrossLeaders) {
  resource hotels(payments_, "hotels");
  hotels.saga_step("book", [](const branch_info&, std::string&) {}, [](const branch_info&, std::string&) {});
  hotels.saga_step(
      "pay", [](const branch_info&, std::string&) { throw refused("no funds"); },
      [](const branch_info&, std::string&) {});
  const std::string saga = shop_.run("trip", retrying, [](tx& txn) {
    return txn.start_saga(
        R"({"name": "trip", "steps": [{"name": "approval", "wait_for": {"signal": "approval"}},
      {"name": "book", "call": "hotels/book"}, {"name": "pay", "call": "hotels/pay"}]})");
  });
  cluster_.restart();
  ASSERT_EQ(shop_.signal_saga(saga, "approval"), signal_result::accepted);
  ASSERT_EQ(shop_.wait_for_saga(saga, 20s).state, saga_state::compensated);
  EXPECT_THAT(tracer_->finished(), IsSupersetOf({"transaction/attempt/saga_step hotels: completed",
                                                 "transaction/attempt/saga_step hotels: refused",
                                                 "transaction/attempt/saga_step hotels: compensated"}));
}

TEST_F(TracingTest, RepeatedStartWithAnotherTraceIsTheSameSaga) {
  const auto start = [&](const char* span_name) {
    const auto request = tracer_->start_span(span_name, "");
    const auto scope = request->activate();
    return shop_.start_saga(traced_booking, "", {.key = "trip-1"}).id;
  };
  const std::string saga = start("app.first");
  EXPECT_EQ(start("app.second"), saga);
  resource hotels(payments_, "hotels");
  hotels.saga_step("book", [](const branch_info&, std::string&) {}, [](const branch_info&, std::string&) {});
  EXPECT_TRUE(finishes("first/saga_step hotels: completed"));
}

// Throws from every function, except that two of three spans start.
class ThrowingTracer final : public tracer {
 public:
  std::unique_ptr<trace_span> start_span(std::string_view, std::string_view) override {
    if (++started % 3 == 0) throw std::runtime_error("start_span");
    return std::make_unique<Span>();
  }
  std::string current_traceparent() override { throw 1; }
  std::atomic<int> started{0};

 private:
  class Span final : public trace_span {
    [[nodiscard]] std::string traceparent() const override { throw std::runtime_error("traceparent"); }
    void set_attribute(std::string_view, std::string_view) override {
      throw std::runtime_error("set_attribute");
    }
    std::shared_ptr<void> activate() override { throw std::runtime_error("activate"); }
    void finish(bool) override { throw std::runtime_error("finish"); }
  };
};

TEST_F(TracingTest, ThrowingTracerChangesNoOutcome) {
  const auto faulty = std::make_shared<ThrowingTracer>();
  FakeStore store;
  client service(traced(cluster_.options("trips"), faulty));
  FakeResource hotels(service, "hotels", store);
  hotels.saga_step("book", [](const branch_info&, std::string&) {}, [](const branch_info&, std::string&) {});
  const std::string saga = service.run("trip", {.retry = retry::never()}, [&](tx& txn) {
    hotels.enlist(txn).add("rooms", 1);
    return txn.start_saga(traced_booking);
  });
  EXPECT_EQ(store.stock("rooms"), 1);
  EXPECT_EQ(service.wait_for_saga(saga, 20s).state, saga_state::completed);
  EXPECT_THROW(service.run("trip", [](tx&) { throw std::logic_error("no rooms"); }), std::logic_error);
  EXPECT_GE(faulty->started.load(), 8);
}

// Counts the activations that end after their span was destroyed.
class LifetimeTracer final : public tracer {
 public:
  std::unique_ptr<trace_span> start_span(std::string_view, std::string_view) override {
    return std::make_unique<Span>(*this);
  }
  std::atomic<int> ended{0};
  std::atomic<int> dangling{0};

 private:
  class Span final : public trace_span {
   public:
    explicit Span(LifetimeTracer& owner) : owner_(owner) {}
    [[nodiscard]] std::string traceparent() const override { return outside; }
    void set_attribute(std::string_view, std::string_view) override {}
    std::shared_ptr<void> activate() override {
      return {nullptr, [owner = &owner_, alive = std::weak_ptr(alive_)](void*) {
                ++(alive.expired() ? owner->dangling : owner->ended);
              }};
    }
    void finish(bool) override {}

   private:
    LifetimeTracer& owner_;
    const std::shared_ptr<int> alive_ = std::make_shared<int>();
  };
};

TEST_F(TracingTest, SpanOutlivesItsActivation) {
  const auto lifetimes = std::make_shared<LifetimeTracer>();
  client service(traced(cluster_.options("trips"), lifetimes));
  service.run("trip", [](tx&) {});
  EXPECT_GE(lifetimes->ended.load(), 1);
  EXPECT_EQ(lifetimes->dangling.load(), 0);
}

TEST_F(TracingTest, ClientWithoutTracerSendsNoContext) {
  client service(cluster_.options("untraced"));
  tx txn = service.begin("order", {.traceparent = outside});
  EXPECT_FALSE(txn.call().headers().contains("traceparent"));
  service.rollback(txn);
}

}  // namespace
}  // namespace vow::sdk
