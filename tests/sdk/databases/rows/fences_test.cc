// Tests that a database rejects a fencing token once it has seen a higher one.
#include <gmock/gmock.h>

#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/rows/all_databases.h"

namespace vow::sdk {
namespace {

template <class Database>
class FencesTest : public ClusterFixture {
 protected:
  void add_a_cent(tx& txn) { Database::query(prices_->enlist(txn), "update price set cents = cents + 1"); }
  void write_under(std::uint64_t token, const std::string& name = "job") {
    client_.run("write", [&](tx& txn) {
      prices_->fence(txn, name, token);
      add_a_cent(txn);
    });
  }
  [[nodiscard]] std::string cents() const { return in_.outside("select max(cents) from price"); }

  Database in_;
  client client_{options()};
  std::unique_ptr<typename Database::resource> prices_ = in_.serve(client_);
};
TYPED_TEST_SUITE(FencesTest, Databases, NameOfDatabase);

TYPED_TEST(FencesTest, RejectOnlyLowerTokenOfSameName) {
  constexpr std::uint64_t token = 1'800'000'000'000'001;
  for (const std::uint64_t item : {token, token, token + 1}) this->write_under(item);
  EXPECT_THROW(this->write_under(token), lock_lost);
  for (const char* other : {"JOB", "job ", "it's \\ \xf0\x9f\x94\x92"}) this->write_under(1, other);
  EXPECT_EQ(this->cents(), "6");
}

TYPED_TEST(FencesTest, PersistOnReadButNotOnRollback) {
  this->client_.run("read", [&](tx& txn) { this->prices_->fence(txn, "job", 7); });
  EXPECT_THROW(this->write_under(6), lock_lost);
  tx aborted = this->client_.begin("undone");
  this->prices_->fence(aborted, "job", 9);
  this->client_.rollback(aborted);
  this->write_under(7);
}

TYPED_TEST(FencesTest, PreventCommitWhenErrorIsCaught) {
  this->write_under(7);
  const auto ignore_error = [&](tx& txn) {
    EXPECT_THROW(this->prices_->fence(txn, "job", 6), lock_lost);
    this->add_a_cent(txn);
  };
  EXPECT_THROW(this->client_.run("careless", ignore_error), lock_lost);
  EXPECT_EQ(this->cents(), "1");
}

TYPED_TEST(FencesTest, CreateTableLateAndDetectReleasedLock) {
  lock held = this->client_.lock("job");
  const auto work = [&](tx& txn) {
    (void)this->prices_->enlist(txn);
    this->prices_->fence(txn, held);
    this->add_a_cent(txn);
  };
  this->client_.run("work", work);
  EXPECT_EQ(this->in_.outside("select token from vow_fence"), std::to_string(held.token()));
  held.release();
  EXPECT_THROW(this->client_.run("work", work), lock_lost);
  EXPECT_EQ(this->cents(), "1");
}

TYPED_TEST(FencesTest, BlockLaterHoldersWhilePrepared) {
  this->write_under(7);
  tx caller = this->client_.begin("caller");
  call request = caller.call();
  request.complete(
      this->client_.serve("part", request.headers(), [&](tx& txn) { this->prices_->fence(txn, "job", 7); })
          .headers);
  EXPECT_ANY_THROW(this->in_.outside("update vow_fence set token = 8"));
  if constexpr (requires { TypeParam::crash(); }) TypeParam::crash();
  EXPECT_ANY_THROW(this->in_.outside("update vow_fence set token = 8"));
  this->client_.commit(caller);
  this->write_under(8);
}

using FencesInPostgres = FencesTest<InPostgres>;

TEST_F(FencesInPostgres, PreserveTransactionRole) {
  in_.outside("create role clerk role service; create role tenant in role clerk role service");
  const auto as_clerk = in_.serve(client_, "as clerk", "set role clerk");
  client_.run("work", [&](tx& txn) {
    InPostgres::query(as_clerk->enlist(txn), "set local role tenant");
    as_clerk->fence(txn, "job", 7);
    EXPECT_EQ(InPostgres::query(as_clerk->enlist(txn), "select current_user"), "tenant");
  });
}

}  // namespace
}  // namespace vow::sdk
