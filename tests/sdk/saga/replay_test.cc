// Tests sagas as code through the public API, with the test kit's crashes and virtual time.
#include <algorithm>
#include <atomic>
#include <memory>
#include <mutex>
#include <semaphore>

#include <gmock/gmock.h>

#include "participant-sdk/cpp/saga/step_json.h"
#include "tests/support/eventually.h"

#include "vow/resource.h"
#include "vow/saga.h"
#include "vow/testing.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

std::string trip_function(saga& s, const std::string& input) {
  const std::string hotel = s.step("hotel", {.call = "shop/book", .input = input});
  s.step("pay", {.call = "shop/book", .input = hotel, .pivot = true});
  return s.step("mail", {.call = "shop/book", .input = "3"});
}

struct SagaWorker : client {
  using client::client;
  saga_registration trip;
};

class SagaReplay : public ::testing::Test {
 protected:
  SagaReplay() {
    const auto traced = [this](const char* action) {
      return [this, action](const branch_info& info, std::string& output) {
        const std::lock_guard guard(mutex_);
        trace_ += action + info.input + "; ";
        output = "[" + info.input + "]";
      };
    };
    shop_.saga_step("book", traced("do "), traced("undo "));
  }
  std::unique_ptr<SagaWorker> start_worker(const std::string& process, saga_function function) {
    client_options options = cluster_.options(process);
    options.saga_workers = 1;
    options.log = [this](log_level, std::string_view message) {
      if (message.find("is recorded as") != std::string::npos) ++mismatches_;
      if (message.find("must rethrow") != std::string::npos) ++warnings_;

      const std::lock_guard guard(mutex_);
      log_.emplace_back(message);
    };
    auto worker = std::make_unique<SagaWorker>(options);
    worker->trip = worker->define_saga("trip", std::move(function));
    return worker;
  }
  std::string start(const std::string& input = "1") {
    return app_.start_saga("trip", input, {.timeout = 72h}).id;
  }
  saga_status outcome_of(const std::string& id) { return app_.wait_for_saga(id, 20s); }
  std::string trace() {
    const std::lock_guard guard(mutex_);
    return trace_;
  }

  // Waits until the saga's function has failed twice with the cause, and checks that the saga still runs.
  void expect_stalled(const std::string& id, const std::string& cause) {
    const auto is_failure =
        ::testing::Matches(::testing::AllOf(HasSubstr(id), HasSubstr("retried"), HasSubstr(cause)));
    EXPECT_TRUE(eventually([&] {
      const std::lock_guard guard(mutex_);
      return std::ranges::count_if(log_, is_failure) >= 2;
    })) << cause;
    EXPECT_EQ(app_.wait_for_saga(id, 0ms).state, saga_state::running);
  }

  std::mutex mutex_;
  std::string trace_;             // guarded by mutex_
  std::vector<std::string> log_;  // of the workers; guarded by mutex_
  std::atomic<int> mismatches_{0};
  std::atomic<int> warnings_{0};
  testing::cluster cluster_;
  client app_{cluster_.options("app")};
  resource shop_{app_, "shop"};
};

// The function makes four requests: three steps and its result.
class SagaReplayCrash : public SagaReplay,
                        public ::testing::WithParamInterface<std::tuple<bool, std::uint32_t>> {};
INSTANTIATE_TEST_SUITE_P(EveryStep, SagaReplayCrash,
                         ::testing::Combine(::testing::Bool(), ::testing::Values(1u, 2u, 3u, 4u)));

TEST_P(SagaReplayCrash, AnotherProcessResumes) {
  const auto [is_before, nth] = GetParam();
  const testing::fault_filter filter{.process = "first", .nth = nth};
  is_before ? cluster_.crash_before(step::saga_step, filter) : cluster_.crash_after(step::saga_step, filter);
  auto first = start_worker("first", trip_function);
  const std::string id = start();
  ASSERT_TRUE(eventually([&] { return cluster_.pending_faults() == 0; }));
  first.reset();
  const auto second = start_worker("second", trip_function);
  const saga_status status = outcome_of(id);
  EXPECT_EQ(status.state, saga_state::completed);
  EXPECT_EQ(status.result, "[3]");
  EXPECT_EQ(trace(), "do 1; do [1]; do 3; ");
}

TEST_F(SagaReplay, TimeoutOptionOverridesTheDefinitionOnlyIfSet) {
  const auto state_after = [&](const std::string& timeout, const saga_options& options) {
    const std::string definition =
        R"({"name": "trip", "steps": [{"name": "approve", "wait_for": "approval"}], "timeout": ")" + timeout +
        "\"}";
    return outcome_of(app_.start_saga(definition, "1", options).id).state;
  };
  EXPECT_EQ(state_after("1h", {.timeout = 100ms}), saga_state::compensated);
  EXPECT_EQ(state_after("100ms", {}), saga_state::compensated);
}

TEST_F(SagaReplay, LostMessagesOnlyEndTheRun) {
  cluster_.drop_response(testing::request::start_saga);
  cluster_.drop_request(testing::request::add_step);
  cluster_.drop_response(testing::request::add_step, {.nth = 3});
  cluster_.drop_request(testing::request::end_saga);
  const std::string id = start();
  const auto worker = start_worker("worker", trip_function);
  EXPECT_EQ(outcome_of(id).state, saga_state::completed);
  EXPECT_EQ(cluster_.pending_faults(), 0u);
  EXPECT_EQ(trace(), "do 1; do [1]; do 3; ");
}

TEST_F(SagaReplay, WaitsReleaseTheThreadAndSurviveARestart) {
  std::atomic<int> computed{0};
  const auto worker = start_worker("worker", [&](saga& s, const std::string&) {
    const std::string ticket = s.record("ticket", [&] { return std::to_string(++computed); });
    s.sleep("cooling-off", 24h);
    return "[" + ticket + "," + s.wait_for("approval", 24h, "false") + "]";
  });
  const std::string approved = start();
  ASSERT_EQ(cluster_.wait_until_idle(approved), "cooling-off");
  const std::string ignored = start();
  ASSERT_EQ(cluster_.wait_until_idle(ignored), "cooling-off") << "the only thread is free again";
  const int computed_before = computed;
  cluster_.restart();
  cluster_.advance(24h);
  ASSERT_EQ(cluster_.wait_until_idle(approved), "approval");
  ASSERT_EQ(cluster_.wait_until_idle(ignored), "approval");
  EXPECT_EQ(app_.signal_saga(approved, "approval", "true"), signal_result::accepted);
  EXPECT_THAT(outcome_of(approved).result, ::testing::MatchesRegex(R"(\[[0-9]+,true\])"));
  cluster_.advance(24h);
  EXPECT_THAT(outcome_of(ignored).result, ::testing::MatchesRegex(R"(\[[0-9]+,false\])"));
  EXPECT_EQ(app_.signal_saga(ignored, "approval"), signal_result::saga_finished);
  EXPECT_EQ(computed, computed_before);
}

TEST_F(SagaReplay, CatchingTheSuspensionChangesNothing) {
  std::atomic<int> ended{0};
  const auto worker = start_worker("worker", [&](saga& s, const std::string& input) -> std::string {
    try {
      return s.wait_for("approval");
    } catch (...) {
      ++ended;
      if (input == "1") throw refused("translated");
      if (input == "2") s.step("fallback", {.call = "shop/book"});
      return "false";
    }
  });
  std::vector<std::string> ids;
  for (const char* input : {"1", "2", "3"}) ids.push_back(start(input));
  ASSERT_TRUE(eventually([&] { return ended >= 3; }));
  for (const std::string& id : ids) {
    ASSERT_EQ(cluster_.wait_until_idle(id), "approval");
    EXPECT_EQ(app_.signal_saga(id, "approval", "true"), signal_result::accepted);
    EXPECT_EQ(outcome_of(id).result, "true");
  }
  EXPECT_EQ(trace(), "");
}

TEST_F(SagaReplay, ChangedCodeLeavesTheSagaForTheRightProcess) {
  const auto version = [](const char* input) {
    return [input](saga& s, const std::string&) {
      s.step("hotel", {.call = "shop/book", .input = input});
      return s.wait_for("approval");
    };
  };
  auto original = start_worker("original", version("1"));
  const std::string id = start();
  ASSERT_EQ(cluster_.wait_until_idle(id), "approval");
  original.reset();
  const auto changed = start_worker("changed", version("2"));
  EXPECT_EQ(app_.signal_saga(id, "approval", "true"), signal_result::accepted);
  ASSERT_TRUE(eventually([&] { return mismatches_ >= 2; }));
  EXPECT_EQ(app_.wait_for_saga(id, 0ms).state, saga_state::running);
  original = start_worker("original", version("1"));
  EXPECT_EQ(outcome_of(id).state, saga_state::completed);
  EXPECT_EQ(trace(), "do 1; ");
}

TEST_F(SagaReplay, RefusalAfterThePivotRetriesTheRun) {
  std::atomic<int> failures{0};
  const auto worker = start_worker("worker", [&](saga& s, const std::string& input) {
    const std::string result = trip_function(s, input);
    if (++failures <= 2) throw refused("the printer is out of paper");
    return result;
  });
  EXPECT_EQ(outcome_of(start()).state, saga_state::completed);
  EXPECT_EQ(trace(), "do 1; do [1]; do 3; ");
}

TEST_F(SagaReplay, ShutdownOnlyEndsTheRun) {
  std::binary_semaphore is_running{0};
  std::atomic<bool> has_started{false};
  auto first = start_worker("first", [&](saga& s, const std::string&) -> std::string {
    if (!has_started.exchange(true)) is_running.release();
    while (true) {
      try {
        s.step("invalid", {.call = "no such call"});
      } catch (const misuse&) {
        continue;
      } catch (...) {
        throw refused("the application is shutting down");
      }
    }
  });
  const std::string id = start();
  ASSERT_TRUE(is_running.try_acquire_for(20s));
  first.reset();
  const auto second = start_worker("second", trip_function);
  EXPECT_EQ(outcome_of(id).state, saga_state::completed);
}

TEST_F(SagaReplay, EndOfTheRegistrationWaitsForTheRuns) {
  std::atomic<int> running{0};
  const auto first = start_worker("first", [&](saga& s, const std::string&) -> std::string {
    ++running;
    while (true) {
      try {
        s.step("invalid", {.call = "no such call"});
      } catch (const misuse&) {
        continue;
      } catch (...) {
        --running;
        throw;
      }
    }
  });
  const std::string id = start();
  ASSERT_TRUE(eventually([&] { return running > 0; }));
  first->trip = saga_registration();
  EXPECT_EQ(running, 0);
  const auto second = start_worker("second", trip_function);
  EXPECT_EQ(outcome_of(id).state, saga_state::completed);
  EXPECT_NO_THROW(first->trip = first->define_saga("trip", trip_function));
}

TEST_F(SagaReplay, ExceptionInRecordRetriesTheRun) {
  std::atomic<int> attempts{0};
  const auto worker = start_worker("worker", [&](saga& s, const std::string&) {
    return s.record("rate", [&]() -> std::string {
      if (++attempts <= 2) throw std::runtime_error("the database is restarting");
      return "7";
    });
  });
  EXPECT_EQ(outcome_of(start()).result, "7");
}

TEST_F(SagaReplay, UnusableOutputFailsItsUseWithTheCause) {
  // The test kit has no HTTP steps, so copies of a large signal exhaust the saga's allowance instead. The
  // function may wait for it repeatedly, because only whitespace distinguishes it from the fallback.
  const std::string document = '"' + std::string(30'000, ' ') + '"';
  const auto worker = start_worker("worker", [&](saga& s, const std::string& input) {
    std::string large;
    while (!large.starts_with(unusable_output_prefix)) large = s.wait_for("document", 1h, R"("")");
    return input == "1" ? s.step("pay", {.call = "shop/book", .input = large, .pivot = true}) : large;
  });
  for (const char* input : {"1", "2"}) {
    const std::string id = start(input);
    ASSERT_EQ(app_.signal_saga(id, "document", document), signal_result::accepted);
    expect_stalled(id, "is unusable: the saga's values");
  }
  EXPECT_EQ(trace(), "");
}

TEST_F(SagaReplay, TransactionIsAllowedOnlyInARecordedValue) {
  const auto worker = start_worker("worker", [&](saga& s, const std::string& input) {
    const auto read = [&] { return app_.run("read", [](tx&) { return std::string("7"); }); };
    return input == "1" ? s.record("price", read) : read();
  });
  EXPECT_EQ(outcome_of(start("1")).result, "7");
  expect_stalled(start("2"), "cannot begin 'read' in a saga's function");
}

TEST_F(SagaReplay, ChildSagaNeedsAKey) {
  const auto worker = start_worker("worker", [&](saga& s, const std::string& input) {
    app_.start_saga("child", {}, {.key = input == "1" ? s.id() : ""});
    return input;
  });
  EXPECT_EQ(outcome_of(start("1")).state, saga_state::completed);
  expect_stalled(start("2"), "each replay would start another");
}

TEST_F(SagaReplay, LongestWaitDoesNotOverflow) {
  const auto worker = start_worker("worker", [](saga& s, const std::string& input) {
    s.sleep("nap", 200ms);
    return input;
  });
  EXPECT_EQ(app_.wait_for_saga(start(), std::chrono::milliseconds::max()).state, saga_state::completed);
}

TEST_F(SagaReplay, RetryingAfterTheEndOfTheRunIsSlowedAndLogged) {
  std::atomic<bool> is_slow{false};
  const auto worker = start_worker("worker", [&](saga& s, const std::string&) -> std::string {
    std::chrono::steady_clock::time_point last_start;
    for (int i = 0; i < 3; ++i) {
      last_start = std::chrono::steady_clock::now();
      try {
        return s.wait_for("approval");
      } catch (...) {
        continue;
      }
    }
    is_slow = std::chrono::steady_clock::now() - last_start >= 100ms;
    return {};
  });
  (void)start();
  ASSERT_TRUE(eventually([&] { return is_slow.load(); }));
  EXPECT_GE(warnings_, 1);
}

TEST(SagaPathSegment, EncodesDelimitersAndPlaceholders) {
  EXPECT_EQ(path_segment("a-1/{$.x}?\xc3"), "a-1%2F%7B%24.x%7D%3F%C3");
  EXPECT_THROW((void)path_segment(""), misuse);
}

TEST_F(SagaReplay, InvalidStepsAndResultsStallWithTheCause) {
  const auto worker = start_worker("worker", [](saga& s, const std::string& input) -> std::string {
    s.step("hotel", {.call = "shop/book", .input = input});
    if (input == "1") s.step("pay", {.call = "shop/book", .input = R"(1, "pivot": true)"});
    if (input == "2") s.step("two words", {.call = "shop/book"});
    if (input == "3") return std::string(2'000'000, '1');
    return "not JSON";
  });
  expect_stalled(start("1"), "the input of a saga step is not valid JSON");
  expect_stalled(start("2"), "two words");
  expect_stalled(start("3"), "result is too large");
  expect_stalled(start("4"), "not valid JSON");
  EXPECT_EQ(trace(), "do 1; do 2; do 3; do 4; ");
}

TEST_F(SagaReplay, StartsByKeyOrInATransaction) {
  const auto worker =
      start_worker("worker", [](saga& s, const std::string&) { return s.wait_for("approval"); });
  const saga_options options{.key = "order-4711", .labels = {{"order", "4711"}}};
  const std::string id = app_.start_saga("trip", "1", options).id;
  EXPECT_EQ(app_.start_saga("trip", "1", options).id, id);
  EXPECT_THROW(app_.start_saga("trip", "2", options), misuse);
  EXPECT_EQ(app_.signal_saga(saga_key{.name = "trip", .key = options.key}, "approval", "7"),
            signal_result::accepted);
  EXPECT_EQ(app_.start_saga("trip", "1", {.key = options.key, .labels = options.labels, .wait = 20s}).result,
            "7");

  const std::string other = app_.run("order", [](tx& txn) { return txn.start_saga("trip"); });
  EXPECT_EQ(cluster_.wait_until_idle(other), "approval");
  EXPECT_THROW(app_.run("order", [&](tx& txn) { txn.start_saga("trip", "1", options); }), misuse);
  EXPECT_THROW((void)worker->define_saga("trip", trip_function), misuse);
  EXPECT_THROW((void)worker->define_saga("two words", trip_function), misuse);
}

TEST(SagaStepJson, HasTheSyntaxOfDefinitions) {
  const step_options charge{
      .call = http_call{.service = "payments",
                        .path = "/charges",
                        .query = {{"a", "\""}},
                        .headers = {{"x-tenant", "7"}},
                        .body = "1.10",
                        .timeout = 10s,
                        .reject_on = std::vector<int>()},
      .compensate =
          http_call{.service = "payments", .method = "DELETE", .path = "/c", .accept_on = {404, 410}},
      .in_doubt = in_doubt_policy::repeat,
      .output = {"id"}};
  EXPECT_EQ(
      encode_call_step("charge", charge),
      R"({"name":"charge","http":{"service":"payments","method":"POST","path":"/charges","query":{"a":"\""},)"
      R"("headers":{"x-tenant":"7"},"body":1.10,"timeout":"10000ms","reject_on":[]},)"
      R"("compensate":{"service":"payments","method":"DELETE","path":"/c","accept_on":[404,410]},)"
      R"("in_doubt":"repeat","output":["id"]})");
  EXPECT_EQ(encode_sleep_step("wake", std::chrono::system_clock::time_point(86'401'002ms)),
            R"({"name":"wake","sleep":{"until":"1970-01-02T00:00:01.002Z"}})");
}

}  // namespace
}  // namespace vow::sdk
