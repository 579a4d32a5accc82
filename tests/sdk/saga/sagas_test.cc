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
#include "tests/sdk/support/error_text.h"
#include "tests/support/retrying.h"

namespace vow::sdk {
namespace {

template <class Database>
class SagasTest : public ClusterFixture {
 protected:
  SagasTest() { serve(); }

  void serve() {
    prices_->saga_step("raise", price_step(1), price_step(-1));
    prices_->saga_step("notify", [this](auto&&, const branch_info& info, std::string&) {
      const std::lock_guard lock(mutex_);
      notification_ = info.input;
    });
  }
  // Returns a step that changes the price by `sign`. The inputs "refuse" and "fail twice" make it refuse or
  // fail.
  auto price_step(int sign) {
    return [this, sign](auto&& db, const branch_info& info, std::string& output) {
      if (info.input == "\"refuse\"") throw refused("sold out");
      if (info.input == "\"fail twice\"" && ++failures_ <= 2)
        throw std::runtime_error("the printer is out of paper");
      Database::query(db, "update price set cents = cents + " + std::to_string(sign) + " where item = 'tea'");
      if (sign > 0) output = "{\"of\": " + info.input + "}";
      const std::lock_guard lock(mutex_);
      trace_ += (sign > 0 ? "do " : "undo ") + info.input + "; ";
    };
  }
  [[nodiscard]] std::string notification() {
    const std::lock_guard lock(mutex_);
    return notification_;
  }
  [[nodiscard]] std::string trace() {
    const std::lock_guard lock(mutex_);
    return trace_;
  }
  [[nodiscard]] std::string cents() const {
    return db_.outside("select cents from price where item = 'tea'");
  }

  Database db_;
  std::atomic<int> failures_ = 0;
  std::mutex mutex_;  // guards the members below
  std::string notification_;
  std::string trace_;
  client client_{options()};
  std::unique_ptr<typename Database::resource> prices_ = db_.serve(client_);
};
TYPED_TEST_SUITE(SagasTest, Databases, NameOfDatabase);

constexpr const char* three_steps = R"({"name": "inflation", "input": 7, "steps": [
  {"name": "first", "call": "prices/raise", "input": "$.input"},
  {"name": "second", "call": "prices/raise", "input": ["$.steps.first.of"], "pivot": true},
  {"name": "notify", "call": "prices/notify", "input": "$.steps.second"}]})";

TYPED_TEST(SagasTest, StartOnCommitAndPassStepOutputs) {
  this->client_.run("begin", [&](tx& txn) {
    TypeParam::query(this->prices_->enlist(txn), "update price set cents = 100 where item = 'tea'");
    txn.start_saga(three_steps);
  });
  EXPECT_TRUE(eventually([&] { return this->notification() == R"({"of":[7]})"; })) << this->notification();
  EXPECT_EQ(this->cents(), "102");
}

TYPED_TEST(SagasTest, DoNotStartOnRollback) {
  const auto begin = [&](const char* input, bool should_fail) {
    this->client_.run("begin", [&](tx& txn) {
      TypeParam::query(this->prices_->enlist(txn), "update price set cents = cents + 10 where item = 'tea'");
      txn.start_saga(three_steps, input);
      if (should_fail) throw std::logic_error("no");
    });
  };
  EXPECT_THROW(begin("1", true), std::logic_error);
  begin("2", false);
  EXPECT_TRUE(eventually([&] { return !this->notification().empty(); }));
  EXPECT_EQ(this->trace(), "do 2; do [2]; ");
  EXPECT_EQ(this->cents(), "12");
}

TYPED_TEST(SagasTest, CompensateIfStepRefuses) {
  const std::string id = this->client_.run("begin alone", [&](tx& txn) {
    return txn.start_saga(R"({"name": "sale", "steps": [
      {"name": "a", "call": "prices/raise", "input": 1},
      {"name": "b", "call": "prices/raise", "input": 2},
      {"name": "c", "call": "prices/raise", "input": "refuse"}]})");
  });
  EXPECT_EQ(this->client_.wait_for_saga(id, std::chrono::seconds(20)).state, saga_state::compensated);
  EXPECT_EQ(this->trace(), "do 1; do 2; undo 2; undo 1; ");
  EXPECT_EQ(this->cents(), "0");
}

TYPED_TEST(SagasTest, RetryFailedSteps) {
  this->client_.run("begin", retrying, [&](tx& txn) {
    txn.start_saga(R"({"name": "sale", "steps": [
      {"name": "a", "call": "prices/raise", "input": "fail twice", "retry": {"initial_backoff": "1ms"}}]})");
  });
  EXPECT_TRUE(eventually([&] { return this->trace() == "do \"fail twice\"; "; })) << this->trace();
  EXPECT_EQ(this->failures_, 3);
}

TYPED_TEST(SagasTest, SupportLoopsInCode) {
  const auto defined = this->client_.define_saga("inflation", [](saga& flow, const std::string& input) {
    std::string last = input;
    while (last.size() < 29) last = flow.step("raise", {.call = "prices/raise", .input = last});
    return last;
  });
  const saga_status status = this->client_.start_saga("inflation", "1", {.wait = std::chrono::seconds(20)});
  EXPECT_EQ(status.state, saga_state::completed);
  EXPECT_EQ(status.result, R"({"of":{"of":{"of":{"of":1}}}})");
  EXPECT_EQ(this->trace(), R"(do 1; do {"of":1}; do {"of":{"of":1}}; do {"of":{"of":{"of":1}}}; )");
  EXPECT_EQ(this->cents(), "4");
}

TYPED_TEST(SagasTest, CompensateIfFunctionRefuses) {
  const auto defined = this->client_.define_saga("sale", [](saga& flow, const std::string&) -> std::string {
    flow.step("a", {.call = "prices/raise", .input = "1"});
    flow.step("b", {.call = "prices/raise", .input = "2"});
    throw refused("too expensive");
  });
  const saga_status status = this->client_.start_saga("sale", {}, {.wait = std::chrono::seconds(20)});
  EXPECT_EQ(status.state, saga_state::compensated);
  EXPECT_EQ(status.reason, "too expensive");
  EXPECT_EQ(this->trace(), "do 1; do 2; undo 2; undo 1; ");
  EXPECT_EQ(this->cents(), "0");
}

TYPED_TEST(SagasTest, EndTheFunctionIfStepRefuses) {
  const auto defined = this->client_.define_saga("sale", [](saga& flow, const std::string&) {
    flow.step("a", {.call = "prices/raise", .input = "1"});
    flow.step("b", {.call = "prices/raise", .input = "\"refuse\""});
    ADD_FAILURE() << "the function continued after a refusal";
    return std::string();
  });
  const saga_status status = this->client_.start_saga("sale", {}, {.wait = std::chrono::seconds(20)});
  EXPECT_EQ(status.state, saga_state::compensated);
  EXPECT_THAT(status.reason, ::testing::HasSubstr("step b refused: sold out"));
  EXPECT_EQ(this->cents(), "0");
}

// The step runs a distributed transaction and completes when that commits.
TYPED_TEST(SagasTest, SupportTransactionAsStep) {
  std::atomic<int> attempts = 0;
  const auto change = [&](int sign) {
    return [&, sign](tx& txn, const branch_info& info, std::string& output) {
      // The first attempt fails after doing all of its work.
      TypeParam::query(this->prices_->enlist(txn), "update price set cents = cents + " +
                                                       std::to_string(sign * 10) + " where item = 'tea'");
      if (sign > 0 && ++attempts == 1) throw std::runtime_error("connection lost");
      const std::lock_guard lock(this->mutex_);
      this->trace_ += (sign > 0 ? "do " : "undo ") + info.input + output + "; ";
      if (sign > 0) output = "{\"of\": " + info.input + "}";
    };
  };
  this->prices_->saga_transaction("buy", change(1), change(-1));
  const auto run_saga = [&](const char* last) {
    const std::string id = this->client_.run("begin alone", retrying, [&](tx& txn) {
      return txn.start_saga(R"({"name": "sale", "input": )" + std::string(last) + R"(, "steps": [
        {"name": "a", "call": "prices/buy", "input": 1, "retry": {"initial_backoff": "1ms"}},
        {"name": "b", "call": "prices/raise", "input": "$.input"}]})");
    });
    return this->client_.wait_for_saga(id, std::chrono::seconds(20)).state;
  };
  EXPECT_EQ(run_saga("2"), saga_state::completed);
  EXPECT_EQ(this->cents(), "11");
  EXPECT_EQ(this->trace(), "do 1; do 2; ");
  EXPECT_EQ(run_saga("\"refuse\""), saga_state::compensated);
  EXPECT_EQ(this->cents(), "11");
  EXPECT_EQ(this->trace(), R"(do 1; do 2; do 1; undo 1{"of": 1}; )");
  EXPECT_EQ(attempts, 3);
}

class SagasInSqlite : public SagasTest<InSqlite> {};

TEST_F(SagasInSqlite, SupportResourceWithoutDatabase) {
  resource mails{client_, "mails"};
  std::mutex mutex;
  std::string sent;
  const auto recorder = [&](const char* prefix) {
    return [&, prefix](const branch_info& info, std::string& output) {
      const std::lock_guard lock(mutex);
      sent += prefix + info.input + output + "; ";
      output = "\"sent\"";
    };
  };
  mails.saga_step("send", recorder("send "), recorder("take back "));
  const std::string id = this->client_.run("begin alone", [&](tx& txn) {
    return txn.start_saga(R"({"name": "news", "steps": [
      {"name": "a", "call": "mails/send", "input": 1},
      {"name": "b", "call": "prices/raise", "input": "refuse"}]})");
  });
  EXPECT_EQ(client_.wait_for_saga(id, std::chrono::seconds(20)).state, saga_state::compensated);
  EXPECT_EQ(sent, R"(send 1; take back 1"sent"; )");
  const auto cause =
      error_of<misuse>([&] { client_.run("work there", [&](tx& txn) { (void)mails.branch_for(txn); }); });
  EXPECT_THAT(cause.what(), ::testing::HasSubstr("resource 'mails': it has no database"));
}

TEST_F(SagasInSqlite, ResumeAfterCoordinatorRestart) {
  this->prices_.reset();  // no step can run before the restart
  this->client_.run("begin", retrying, [&](tx& txn) { txn.start_saga(three_steps); });
  (void)this->cluster_.restart_ms();
  this->prices_ = this->db_.serve(this->client_);
  this->serve();
  EXPECT_TRUE(eventually([&] { return this->notification() == R"({"of":[7]})"; })) << this->notification();
  EXPECT_EQ(this->trace(), "do 7; do [7]; ");
}

// Each leader numbers attempts from the start, so the new leader does not recognize the number of the running
// attempt.
TEST_F(SagasInSqlite, ResumeStepRunningDuringLeaderChange) {
  std::atomic<int> attempts = 0;
  std::atomic<bool> may_finish = false;
  this->prices_->saga_step("slow", [&](auto&&, const branch_info&, std::string&) {
    if (++attempts == 1) throw std::runtime_error("not yet");
    while (!may_finish) std::this_thread::sleep_for(std::chrono::milliseconds(5));
  });
  const std::string id = this->client_.run("begin", retrying, [&](tx& txn) {
    return txn.start_saga(R"({"name": "sale", "steps": [
      {"name": "a", "call": "prices/slow", "pivot": true, "retry": {"initial_backoff": "1ms"}}]})");
  });
  EXPECT_TRUE(eventually([&] { return attempts == 2; }));
  (void)this->cluster_.restart_ms();
  EXPECT_EQ(this->client_.wait_for_saga(id, std::chrono::seconds(2)).state, saga_state::running);
  may_finish = true;
  EXPECT_EQ(this->client_.wait_for_saga(id, std::chrono::seconds(10)).state, saga_state::completed);
  EXPECT_EQ(attempts, 2);
}

TEST_F(SagasInSqlite, DoNotDelayResourceDestruction) {
  std::atomic<int> steps = 0;  // completed steps
  this->prices_->saga_step("wait", [&](auto&&, const branch_info&, std::string&) {
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
    ++steps;
  });
  std::string step_list;
  for (int i = 0; i < 200; ++i)
    step_list += (i == 0 ? "" : ",") +
                 std::string(R"({"after": [], "call": "prices/wait", "compensate": "none", "name": "s)") +
                 std::to_string(i) + "\"}";
  for (int i = 0; i < 5; ++i)
    this->client_.run("begin", retrying,
                      [&](tx& txn) { txn.start_saga(R"({"name": "sale", "steps": [)" + step_list + "]}"); });
  const int before = steps;
  this->prices_.reset();
  EXPECT_LT(steps - before, 100) << "the destructor must not drain the 1,000 queued steps";
}

TEST_F(SagasInSqlite, PassLargePayloads) {
  const std::string large = '"' + std::string(60'000, 'x') + '"';
  this->client_.run("begin", [&](tx& txn) {
    txn.start_saga(R"({"name": "sale", "steps": [
      {"name": "a", "call": "prices/raise", "input": "$.input"},
      {"name": "b", "call": "prices/notify", "input": ["$.input", "$.steps.a.of", "$.input"], "pivot": true}]})",
                   large);
  });
  EXPECT_TRUE(eventually([&] { return this->notification().size() > 3 * large.size(); }));
}

TEST_F(SagasInSqlite, InvalidDefinitionRollsBackTransaction) {
  const auto cause = error_of<rolled_back>([&] {
    this->client_.run("begin", [&](tx& txn) {
      InSqlite::query(this->prices_->enlist(txn), "update price set cents = 100 where item = 'tea'");
      txn.start_saga(R"({"name": "sale", "steps": [{"name": "a"}]})");
    });
  });
  EXPECT_THAT(cause.what(), ::testing::HasSubstr("step \"a\" has no \"call\""));
  EXPECT_FALSE(cause.retryable());
  EXPECT_EQ(this->cents(), "0");
}

}  // namespace
}  // namespace vow::sdk
