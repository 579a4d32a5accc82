// Tests that a duplicate request finds the original prepared or still running.
#include "tests/sdk/databases/postgres/fixture.h"

namespace vow::postgres {
namespace {

constexpr const char* active_code = "VOW-5212";
constexpr const char* prepared_code = "VOW-5213";

class RepeatOnPostgres : public OnPostgres {
 protected:
  // Uses a new nonce for each attempt.
  std::unique_ptr<branch> try_to_begin(preparation id) {
    id.nonce = ++nonce_;
    return adapter().begin({.id = id,
                            .deadline = std::chrono::steady_clock::now() + std::chrono::seconds(2),
                            .may_be_repeated = true});
  }
  std::unique_ptr<branch> try_to_begin(const std::string& name) { return try_to_begin(preparation_of(name)); }
  std::string begin_error(const std::string& name) {
    return code_of([&] { return try_to_begin(name); });
  }
  // Returns the preparation of an earlier request.
  preparation found(const std::string& name) {
    try {
      (void)try_to_begin(name);
    } catch (const already_prepared& cause) {
      return cause.existing();
    }
    return {};
  }
  static void insert(branch& target, int id) {
    work_of(target).exec("insert into account values (" + std::to_string(id) + ", 10)");
  }
  std::uint64_t nonce_ = 0;
};

TEST_F(RepeatOnPostgres, FirstRequestBegins) {
  const auto first = try_to_begin("b");
  insert(*first, 1);
  EXPECT_EQ(first->prepare(), prepare_result::prepared);
  first->commit();
  EXPECT_EQ(balances(), "1=10");
}

TEST_F(RepeatOnPostgres, ConcurrentDuplicateFailsImmediately) {
  const auto first = try_to_begin("b");
  insert(*first, 1);
  EXPECT_EQ(begin_error("b"), active_code);
  EXPECT_EQ(adapter().idle(), 1u) << "its connection is free again";
  EXPECT_EQ(first->prepare(), prepare_result::prepared);
}

TEST_F(RepeatOnPostgres, DuplicateFindsPreparation) {
  const auto first = try_to_begin("b");
  insert(*first, 1);
  ASSERT_EQ(first->prepare(), prepare_result::prepared);
  EXPECT_EQ(found("b"), name_of(first));
}

TEST_F(RepeatOnPostgres, DuplicateFindsPreparationAfterCrash) {
  {
    const auto first = try_to_begin("b");
    insert(*first, 1);
    ASSERT_EQ(first->prepare(), prepare_result::prepared);
  }
  adapter_.reset();
  server_.kill();
  server_.start(default_settings());
  EXPECT_EQ(begin_error("b"), prepared_code);
}

TEST_F(RepeatOnPostgres, FindsUnguardedPreparation) {
  const auto plain = prepare(preparation_of("b", 99), 1, 10);
  EXPECT_EQ(found("b"), name_of(plain));
}

TEST_F(RepeatOnPostgres, BeginsWithNewNonceAfterCommit) {
  const auto first = try_to_begin("b");
  insert(*first, 1);
  ASSERT_EQ(first->prepare(), prepare_result::prepared);
  first->commit();
  const auto second = try_to_begin("b");  // the decision does not list this nonce, so it rolls back
  insert(*second, 2);
  EXPECT_EQ(second->prepare(), prepare_result::prepared);
  EXPECT_NE(name_of(second), name_of(first));
  adapter().rollback_prepared(name_of(second));
  EXPECT_EQ(balances(), "1=10");
}

TEST_F(RepeatOnPostgres, IgnoresOtherBranches) {
  const auto first = try_to_begin("b_1");
  insert(*first, 1);
  // `_` would be a wildcard in a LIKE pattern.
  EXPECT_EQ(begin_error("bx1"), "");
  ASSERT_EQ(first->prepare(), prepare_result::prepared);
  EXPECT_EQ(begin_error("b"), "");
  EXPECT_EQ(begin_error("b_"), "");
  auto other = preparation_of("b_1");
  other.xid[39] = '3';
  EXPECT_NO_THROW((void)try_to_begin(other));
}

TEST_F(RepeatOnPostgres, GuardLockDoesNotPreventReadOnlyVote) {
  const auto first = try_to_begin("b");
  work_of(*first).exec("select * from account");
  EXPECT_EQ(first->prepare(), prepare_result::read_only);
  EXPECT_EQ(begin_error("b"), "") << "the guard lock must be released";
}

}  // namespace
}  // namespace vow::postgres
