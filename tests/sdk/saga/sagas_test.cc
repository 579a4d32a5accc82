// Sagas whose steps are local transactions of services: the same in all databases.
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
    prices_->saga_step("tell", [this](auto&&, const branch_info& about, std::string&) {
      const std::lock_guard lock(mutex_);
      told_ = about.input;
    });
  }
  // Does what its input says: "refuse", "fail twice", or anything else.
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
  std::mutex mutex_;  // guards what follows
  std::string told_;
  std::string done_;
  client client_{options()};
  std::unique_ptr<typename Database::resource> prices_ = in_.serve(client_);
};
TYPED_TEST_SUITE(SagasTest, Databases, NameOfDatabase);

constexpr const char* three_steps = R"({"name": "inflation", "input": 7, "steps": [
  {"name": "first", "call": "prices/raise", "input": "$.input"},
  {"name": "second", "call": "prices/raise", "input": ["$.steps.first.of"], "pivot": true},
  {"name": "tell", "call": "prices/tell", "input": "$.steps.second"}]})";

TYPED_TEST(SagasTest, BeginWithTheirTransactionAndPassOnWhatStepsReturn) {
  this->client_.run("begin", [&](tx& in) {
    TypeParam::ask(this->prices_->enlist(in), "update price set cents = 100 where item = 'tea'");
    in.then(three_steps);
  });
  EXPECT_TRUE(eventually([&] { return this->told() == R"({"of":[7]})"; })) << this->told();
  EXPECT_EQ(this->cents(), "102");
}

TYPED_TEST(SagasTest, NeverBeginWithATransactionThatIsRolledBack) {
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

TYPED_TEST(SagasTest, UndoWhatWasDoneIfAStepRefuses) {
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

TYPED_TEST(SagasTest, TryStepsAgainThatFail) {
  this->client_.run("begin", [&](tx& in) {
    in.then(R"({"name": "sale", "steps": [
      {"name": "a", "call": "prices/raise", "input": "fail twice", "retry": {"first_pause": "1ms"}}]})");
  });
  EXPECT_TRUE(eventually([&] { return this->done() == "do \"fail twice\"; "; })) << this->done();
  EXPECT_EQ(this->failures_, 3);
}

TYPED_TEST(SagasTest, MayBeAFunctionThatDecidesAsItGoes) {
  const std::string id = this->client_.saga("inflation", [&](saga& in) {
    std::string last = "1";
    while (last.size() < 30) last = in.step("raise", {.call = "prices/raise"}, last);
  });
  EXPECT_EQ(this->done(), R"(do 1; do {"of":1}; do {"of":{"of":1}}; do {"of":{"of":{"of":1}}}; )");
  EXPECT_EQ(this->cents(), "4");
  EXPECT_EQ(this->client_.wait_for_saga(id, std::chrono::seconds(1)), saga_end::done);
}

TYPED_TEST(SagasTest, UndoWhatAFunctionDidThatThrows) {
  std::string id;
  const auto run = [&] {
    (void)this->client_.saga("sale", [&](saga& in) {
      id = in.id();
      (void)in.step("a", {.call = "prices/raise"}, "1");
      (void)in.step("b", {.call = "prices/raise"}, "2");
      throw std::domain_error("too dear");
    });
  };
  EXPECT_THROW(run(), std::domain_error);
  EXPECT_EQ(this->client_.wait_for_saga(id, std::chrono::seconds(20)), saga_end::undone);
  EXPECT_EQ(this->done(), "do 1; do 2; undo 2; undo 1; ");
  EXPECT_EQ(this->cents(), "0");
}

TYPED_TEST(SagasTest, TellAFunctionWhyTheyHaveTurnedBack) {
  std::string id;
  try {
    (void)this->client_.saga("sale", [&](saga& in) {
      id = in.id();
      (void)in.step("a", {.call = "prices/raise"}, "1");
      (void)in.step("b", {.call = "prices/raise"}, "\"refuse\"");
      ADD_FAILURE() << "it goes on after a refusal";
    });
    ADD_FAILURE() << "it is said to be done";
  } catch (const saga_undone& why) {
    EXPECT_EQ(why.code(), "VOW-5034");
    EXPECT_THAT(why.what(), ::testing::HasSubstr("step b refused: sold out"));
  }
  EXPECT_EQ(this->client_.wait_for_saga(id, std::chrono::seconds(20)), saga_end::undone);
  EXPECT_EQ(this->cents(), "0");
}

// Its work is a transaction, whose commit is the step's end.
TYPED_TEST(SagasTest, TakeATransactionForOneStep) {
  std::atomic<int> attempts = 0;
  const auto change = [&](int sign) {
    return [&, sign](tx& in, const branch_info& about, std::string& output) {
      // The first attempt fails when all of its work is done.
      TypeParam::ask(this->prices_->enlist(in),
                     "update price set cents = cents + " + std::to_string(sign * 10) + " where item = 'tea'");
      if (sign > 0 && ++attempts == 1) throw std::runtime_error("the line was lost");
      const std::lock_guard lock(this->mutex_);
      this->done_ += (sign > 0 ? "do " : "undo ") + about.input + output + "; ";
      if (sign > 0) output = "{\"of\": " + about.input + "}";
    };
  };
  this->prices_->saga_transaction("buy", change(1), change(-1));
  const auto end_of = [&](const char* last) {
    const std::string id = this->client_.run("begin alone", [&](tx& in) {
      return in.then(R"({"name": "sale", "input": )" + std::string(last) + R"(, "steps": [
        {"name": "a", "call": "prices/buy", "input": 1, "retry": {"first_pause": "1ms"}},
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

TEST_F(SagasInSqlite, AreServedByThoseWhoHaveNoDatabase) {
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
    FAIL() << "it has no database";
  } catch (const misuse& why) {
    EXPECT_THAT(why.what(), ::testing::HasSubstr("resource 'mails': it has no database"));
  }
}

TEST_F(SagasInSqlite, GoOnAfterTheCoordinatorWasStartedAgain) {
  this->prices_.reset();  // nobody takes the steps until then
  this->client_.run("begin", [&](tx& in) { in.then(three_steps); });
  (void)this->cell_.restart_ms();
  this->prices_ = this->in_.serve(this->client_);
  this->serve();
  EXPECT_TRUE(eventually([&] { return this->told() == R"({"of":[7]})"; })) << this->told();
  EXPECT_EQ(this->done(), "do 7; do [7]; ");
}

// Each leader numbers its attempts anew, so the later one knows nothing of the number under which the step is done.
TEST_F(SagasInSqlite, GoOnWithAStepThatWasAtWorkWhenTheLeaderChanged) {
  std::atomic<int> attempts = 0;
  std::atomic<bool> may_end = false;
  this->prices_->saga_step("slow", [&](auto&&, const branch_info&, std::string&) {
    if (++attempts == 1) throw std::runtime_error("not yet");
    while (!may_end) std::this_thread::sleep_for(std::chrono::milliseconds(5));
  });
  const std::string id = this->client_.run("begin", [&](tx& in) {
    return in.then(R"({"name": "sale", "steps": [
      {"name": "a", "call": "prices/slow", "pivot": true, "retry": {"first_pause": "1ms"}}]})");
  });
  EXPECT_TRUE(eventually([&] { return attempts == 2; }));
  (void)this->cell_.restart_ms();
  EXPECT_EQ(this->client_.wait_for_saga(id, std::chrono::seconds(2)), saga_end::running);
  may_end = true;
  EXPECT_EQ(this->client_.wait_for_saga(id, std::chrono::seconds(10)), saga_end::done);
  EXPECT_EQ(attempts, 2);
}

TEST_F(SagasInSqlite, DoNotKeepAResourceThatIsDestroyed) {
  std::atomic<int> steps = 0;  // each takes some time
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
  EXPECT_LT(steps - before, 100) << "of a thousand that wait";
}

TEST_F(SagasInSqlite, MayPassOnMuchData) {
  const std::string much = '"' + std::string(60'000, 'x') + '"';
  this->client_.run("begin", [&](tx& in) {
    in.then(R"({"name": "sale", "steps": [
      {"name": "a", "call": "prices/raise", "input": "$.input"},
      {"name": "b", "call": "prices/tell", "input": ["$.input", "$.steps.a.of", "$.input"], "pivot": true}]})",
            much);
  });
  EXPECT_TRUE(eventually([&] { return this->told().size() > 3 * much.size(); }));
}

TEST_F(SagasInSqlite, AreRefusedWithTheirTransactionIfTheyAreWrong) {
  try {
    this->client_.run("begin", [&](tx& in) {
      InSqlite::ask(this->prices_->enlist(in), "update price set cents = 100 where item = 'tea'");
      in.then(R"({"name": "sale", "steps": [{"name": "a"}]})");
    });
    FAIL() << "it was committed";
  } catch (const rolled_back& why) {
    EXPECT_THAT(why.what(), ::testing::HasSubstr("step \"a\" has no \"call\""));
    EXPECT_FALSE(why.retryable());
  }
  EXPECT_EQ(this->cents(), "0");
}

}  // namespace
}  // namespace vow::sdk
