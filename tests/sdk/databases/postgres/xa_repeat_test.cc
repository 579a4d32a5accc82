// Tests that a duplicate request never prepares beside the original.
#include "tests/sdk/databases/postgres/fixture.h"

namespace vow::postgres {
namespace {

class RepeatOnPostgres : public OnPostgres {
 protected:
  RepeatOnPostgres() { adapter({.lock_timeout = milliseconds(200)}); }

  // Returns the code of the duplicate's error. Only its marker conflicts with the original.
  std::string prepare_duplicate() {
    try {
      prepare(preparation_of("b", 2), 2, 20);
    } catch (const error& cause) {
      EXPECT_TRUE(cause.retryable()) << cause.what();
      return cause.code();
    }
    return {};
  }

  const preparation original_ = preparation_of("b", 1);
};

TEST_F(RepeatOnPostgres, DuplicateFindsPreparationAfterCrash) {
  prepare(original_, 1, 10);
  EXPECT_EQ(prepare_duplicate(), "VOW-5216");

  server_.kill();
  server_.start(default_settings());
  EXPECT_EQ(prepare_duplicate(), "VOW-5216");
  EXPECT_EQ(prepared(), "1");
}

TEST_F(RepeatOnPostgres, DuplicateFailsAfterCommit) {
  prepare(original_, 1, 10)->commit();
  EXPECT_EQ(prepare_duplicate(), "VOW-5012");
  EXPECT_EQ(balances(), "1=10");

  // The original's marker is no evidence for the duplicate.
  EXPECT_NO_THROW(adapter().rollback_prepared(preparation_of("b", 2)));
  EXPECT_EQ(code_of([&] { adapter().commit_prepared(preparation_of("b", 2)); }), "VOW-5223");
}

TEST_F(RepeatOnPostgres, RetrySucceedsAfterRollback) {
  prepare(original_, 1, 10)->rollback();
  EXPECT_EQ(prepare_duplicate(), "");
}

TEST_F(RepeatOnPostgres, DuplicateDoesNotCountAsSelfDeadlock) {
  const auto first = prepare(original_, 1, 10);
  const auto patient = open_adapter({.lock_timeout = milliseconds(20'000)});
  const auto second = begin_on(*patient, preparation_of("b", 2));
  const std::jthread waiting([&] { work_of(*second).exec("insert into account values (1, 10)"); });

  EXPECT_TRUE(
      eventually([&] { return adapter().is_blocked_by(second->session_id(), preparation_of("other"), {}); }));
  EXPECT_FALSE(adapter().is_blocked_by(second->session_id(), preparation_of("b", 2), {}));
  first->rollback();
}

}  // namespace
}  // namespace vow::postgres
