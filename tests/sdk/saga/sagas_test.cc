// Tests sagas whose steps are local transactions, on every database.
#include <atomic>
#include <chrono>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/rows/all_databases.h"

namespace vow::sdk {
namespace {

template <class Database>
class SagasTest : public World {
 protected:
  SagasTest() { serve(); }

  void serve() {
    prices_->saga_step("raise", changes(1), changes(-1));
    prices_->saga_step("notify", [this](auto&&, const branch_info& about, std::string&) {
      const std::lock_guard lock(mutex_);
      told_ = about.input;
    });
  }
  // Returns a step that changes the price by `sign`. The inputs "refuse" and "fail twice" make it refuse or
  // fail.
  auto changes(int sign) {
    return [this, sign](auto&& db, const branch_info& about, std::string& output) {
      if (about.input == "\"refuse\"") throw refused("sold out");
      if (about.input == "\"fail twice\"" && ++failures_ <= 2)
        throw std::runtime_error("the printer is out of paper");
      Database::ask(db, "update price set cents = cents + " + std::to_string(sign) + " where item = 'tea'");
      if (sign > 0) output = "{\"of\": " + about.input + "}";
      const std::lock_guard lock(mutex_);
      done_ += (sign > 0 ? "do " : "undo ") + about.input + "; ";
    };
  }
  [[nodiscard]] std::string told() {
    const std::lock_guard lock(mutex_);
    return told_;
  }
  [[nodiscard]] std::string done() {
    const std::lock_guard lock(mutex_);
    return done_;
  }
  [[nodiscard]] std::string cents() const {
    return in_.outside("select cents from price where item = 'tea'");
  }

  Database in_;
  std::atomic<int> failures_ = 0;
  std::mutex mutex_;  // guards the members below
  std::string told_;
  std::string done_;
  client client_{options()};
  std::unique_ptr<typename Database::resource> prices_ = in_.serve(client_);
};
TYPED_TEST_SUITE(SagasTest, Databases, NameOfDatabase);

constexpr const char* three_steps = R"({"name": "inflation", "input": 7, "steps": [
  {"name": "first", "call": "prices/raise", "input": "$.input"},
  {"name": "second", "call": "prices/raise", "input": ["$.steps.first.of"], "pivot": true},
  {"name": "notify", "call": "prices/notify", "input": "$.steps.second"}]})";

TYPED_TEST(SagasTest, StartOnCommitAndPassStepOutputs) {
  this->client_.run("begin", [&](tx& in) {
    TypeParam::ask(this->prices_->enlist(in), "update price set cents = 100 where item = 'tea'");
    in.then(three_steps);
  });
  EXPECT_TRUE(eventually([&] { return this->told() == R"({"of":[7]})"; })) << this->told();
  EXPECT_EQ(this->cents(), "102");
}

TYPED_TEST(SagasTest, DoNotStartOnRollback) {
  const auto begin = [&](const char* input, bool fails) {
    this->client_.run("begin", [&](tx& in) {
      TypeParam::ask(this->prices_->enlist(in), "update price set cents = cents + 10 where item = 'tea'");
      in.then(three_steps, input);
      if (fails) throw std::logic_error("no");
    });
  };
  EXPECT_THROW(begin("1", true), std::logic_error);
  begin("2", false);
  EXPECT_TRUE(eventually([&] { return !this->told().empty(); }));
  EXPECT_EQ(this->done(), "do 2; do [2]; ");
  EXPECT_EQ(this->cents(), "12");
}

TYPED_TEST(SagasTest, CompensateIfStepRefuses) {
  const std::string id = this->client_.run("begin alone", [&](tx& in) {
    return in.then(R"({"name": "sale", "steps": [
      {"name": "a", "call": "prices/raise", "input": 1},
      {"name": "b", "call": "prices/raise", "input": 2},
      {"name": "c", "call": "prices/raise", "input": "refuse"}]})");
  });
  EXPECT_EQ(this->client_.wait_for_saga(id, std::chrono::seconds(20)), saga_end::undone);
  EXPECT_EQ(this->done(), "do 1; do 2; undo 2; undo 1; ");
  EXPECT_EQ(this->cents(), "0");
}

TYPED_TEST(SagasTest, RetryFailedSteps) {
  this->client_.run("begin", [&](tx& in) {
    in.then(R"({"name": "sale", "steps": [
      {"name": "a", "call": "prices/raise", "input": "fail twice", "retry": {"initial_backoff": "1ms"}}]})");
  });
  EXPECT_TRUE(eventually([&] { return this->done() == "do \"fail twice\"; "; })) << this->done();
  EXPECT_EQ(this->failures_, 3);
}

TYPED_TEST(SagasTest, SupportDynamicSteps) {
  const std::string id = this->client_.saga("inflation", [&](saga& in) {
    std::string last = "1";
    while (last.size() < 30) last = in.step("raise", {.call = "prices/raise"}, last);
  });
  EXPECT_EQ(this->done(), R"(do 1; do {"of":1}; do {"of":{"of":1}}; do {"of":{"of":{"of":1}}}; )");
  EXPECT_EQ(this->cents(), "4");
  EXPECT_EQ(this->client_.wait_for_saga(id, std::chrono::seconds(1)), saga_end::done);
}

TYPED_TEST(SagasTest, CompensateIfFunctionThrows) {
  std::string id;
  const auto run = [&] {
    (void)this->client_.saga("sale", [&](saga& in) {
      id = in.id();
      (void)in.step("a", {.call = "prices/raise"}, "1");
      (void)in.step("b", {.call = "prices/raise"}, "2");
      throw std::domain_error("too expensive");
    });
  };
  EXPECT_THROW(run(), std::domain_error);
  EXPECT_EQ(this->client_.wait_for_saga(id, std::chrono::seconds(20)), saga_end::undone);
  EXPECT_EQ(this->done(), "do 1; do 2; undo 2; undo 1; ");
  EXPECT_EQ(this->cents(), "0");
}

TYPED_TEST(SagasTest, ReportAbortReasonToFunction) {
  std::string id;
  try {
    (void)this->client_.saga("sale", [&](saga& in) {
      id = in.id();
      (void)in.step("a", {.call = "prices/raise"}, "1");
      (void)in.step("b", {.call = "prices/raise"}, "\"refuse\"");
      ADD_FAILURE() << "the function continued after a refusal";
    });
    ADD_FAILURE() << "the saga was not aborted";
  } catch (const saga_undone& why) {
    EXPECT_EQ(why.code(), "VOW-5034");
    EXPECT_THAT(why.what(), ::testing::HasSubstr("step b refused: sold out"));
  }
  EXPECT_EQ(this->client_.wait_for_saga(id, std::chrono::seconds(20)), saga_end::undone);
  EXPECT_EQ(this->cents(), "0");
}

// The step runs a distributed transaction and completes when that commits.
TYPED_TEST(SagasTest, SupportTransactionAsStep) {
  std::atomic<int> attempts = 0;
  const auto change = [&](int sign) {
    return [&, sign](tx& in, const branch_info& about, std::string& output) {
      // The first attempt fails after doing all of its work.
      TypeParam::ask(this->prices_->enlist(in),
                     "update price set cents = cents + " + std::to_string(sign * 10) + " where item = 'tea'");
      if (sign > 0 && ++attempts == 1) throw std::runtime_error("connection lost");
      const std::lock_guard lock(this->mutex_);
      this->done_ += (sign > 0 ? "do " : "undo ") + about.input + output + "; ";
      if (sign > 0) output = "{\"of\": " + about.input + "}";
    };
  };
  this->prices_->saga_transaction("buy", change(1), change(-1));
  const auto end_of = [&](const char* last) {
    const std::string id = this->client_.run("begin alone", [&](tx& in) {
      return in.then(R"({"name": "sale", "input": )" + std::string(last) + R"(, "steps": [
        {"name": "a", "call": "prices/buy", "input": 1, "retry": {"initial_backoff": "1ms"}},
        {"name": "b", "call": "prices/raise", "input": "$.input"}]})");
    });
    return this->client_.wait_for_saga(id, std::chrono::seconds(20));
  };
  EXPECT_EQ(end_of("2"), saga_end::done);
  EXPECT_EQ(this->cents(), "11");
  EXPECT_EQ(this->done(), "do 1; do 2; ");
  EXPECT_EQ(end_of("\"refuse\""), saga_end::undone);
  EXPECT_EQ(this->cents(), "11");
  EXPECT_EQ(this->done(), R"(do 1; do 2; do 1; undo 1{"of": 1}; )");
  EXPECT_EQ(attempts, 3);
}

class SagasInSqlite : public SagasTest<InSqlite> {};

TEST_F(SagasInSqlite, SupportResourceWithoutDatabase) {
  resource mails{client_, "mails"};
  std::mutex mutex;
  std::string sent;
  const auto note = [&](const char* what) {
    return [&, what](const branch_info& about, std::string& bytes) {
      const std::lock_guard lock(mutex);
      sent += what + about.input + bytes + "; ";
      bytes = "\"sent\"";
    };
  };
  mails.saga_step("send", note("send "), note("take back "));
  const std::string id = this->client_.run("begin alone", [&](tx& in) {
    return in.then(R"({"name": "news", "steps": [
      {"name": "a", "call": "mails/send", "input": 1},
      {"name": "b", "call": "prices/raise", "input": "refuse"}]})");
  });
  EXPECT_EQ(client_.wait_for_saga(id, std::chrono::seconds(20)), saga_end::undone);
  EXPECT_EQ(sent, R"(send 1; take back 1"sent"; )");
  try {
    client_.run("work there", [&](tx& in) { (void)mails.branch_in(in); });
    FAIL() << "expected vow::misuse";
  } catch (const misuse& why) {
    EXPECT_THAT(why.what(), ::testing::HasSubstr("resource 'mails': it has no database"));
  }
}

TEST_F(SagasInSqlite, ResumeAfterCoordinatorRestart) {
  this->prices_.reset();  // no step can run before the restart
  this->client_.run("begin", [&](tx& in) { in.then(three_steps); });
  (void)this->cell_.restart_ms();
  this->prices_ = this->in_.serve(this->client_);
  this->serve();
  EXPECT_TRUE(eventually([&] { return this->told() == R"({"of":[7]})"; })) << this->told();
  EXPECT_EQ(this->done(), "do 7; do [7]; ");
}

// Each leader numbers attempts from the start, so the new leader does not recognize the number of the running
// attempt.
TEST_F(SagasInSqlite, ResumeStepRunningDuringLeaderChange) {
  std::atomic<int> attempts = 0;
  std::atomic<bool> may_end = false;
  this->prices_->saga_step("slow", [&](auto&&, const branch_info&, std::string&) {
    if (++attempts == 1) throw std::runtime_error("not yet");
    while (!may_end) std::this_thread::sleep_for(std::chrono::milliseconds(5));
  });
  const std::string id = this->client_.run("begin", [&](tx& in) {
    return in.then(R"({"name": "sale", "steps": [
      {"name": "a", "call": "prices/slow", "pivot": true, "retry": {"initial_backoff": "1ms"}}]})");
  });
  EXPECT_TRUE(eventually([&] { return attempts == 2; }));
  (void)this->cell_.restart_ms();
  EXPECT_EQ(this->client_.wait_for_saga(id, std::chrono::seconds(2)), saga_end::running);
  may_end = true;
  EXPECT_EQ(this->client_.wait_for_saga(id, std::chrono::seconds(10)), saga_end::done);
  EXPECT_EQ(attempts, 2);
}

TEST_F(SagasInSqlite, DoNotDelayResourceDestruction) {
  std::atomic<int> steps = 0;  // completed steps
  this->prices_->saga_step("wait", [&](auto&&, const branch_info&, std::string&) {
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
    ++steps;
  });
  std::string many;
  for (int i = 0; i < 200; ++i)
    many += (i == 0 ? "" : ",") +
            std::string(R"({"after": [], "call": "prices/wait", "compensate": "none", "name": "s)") +
            std::to_string(i) + "\"}";
  for (int i = 0; i < 5; ++i)
    this->client_.run("begin", [&](tx& in) { in.then(R"({"name": "sale", "steps": [)" + many + "]}"); });
  const int before = steps;
  this->prices_.reset();
  EXPECT_LT(steps - before, 100) << "the destructor must not drain the 1,000 queued steps";
}

TEST_F(SagasInSqlite, PassLargePayloads) {
  const std::string much = '"' + std::string(60'000, 'x') + '"';
  this->client_.run("begin", [&](tx& in) {
    in.then(R"({"name": "sale", "steps": [
      {"name": "a", "call": "prices/raise", "input": "$.input"},
      {"name": "b", "call": "prices/notify", "input": ["$.input", "$.steps.a.of", "$.input"], "pivot": true}]})",
            much);
  });
  EXPECT_TRUE(eventually([&] { return this->told().size() > 3 * much.size(); }));
}

TEST_F(SagasInSqlite, InvalidDefinitionRollsBackTransaction) {
  try {
    this->client_.run("begin", [&](tx& in) {
      InSqlite::ask(this->prices_->enlist(in), "update price set cents = 100 where item = 'tea'");
      in.then(R"({"name": "sale", "steps": [{"name": "a"}]})");
    });
    FAIL() << "the transaction committed";
  } catch (const rolled_back& why) {
    EXPECT_THAT(why.what(), ::testing::HasSubstr("step \"a\" has no \"call\""));
    EXPECT_FALSE(why.retryable());
  }
  EXPECT_EQ(this->cents(), "0");
}

}  // namespace
}  // namespace vow::sdk
