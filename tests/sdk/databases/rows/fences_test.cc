// Tests that a database rejects a fencing token once it has seen a higher one.
#include <gmock/gmock.h>

#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/rows/all_databases.h"

namespace vow::sdk {
namespace {

template <class Database>
class FencesTest : public World {
 protected:
  void add_a_cent(tx& in) { Database::ask(prices_->enlist(in), "update price set cents = cents + 1"); }
  void write_under(std::uint64_t token, const std::string& name = "job") {
    client_.run("write", [&](tx& in) {
      prices_->fence(in, name, token);
      add_a_cent(in);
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
  for (const std::uint64_t each : {token, token, token + 1}) this->write_under(each);
  EXPECT_THROW(this->write_under(token), lock_lost);
  for (const char* other : {"JOB", "job ", "it's \\ \xf0\x9f\x94\x92"}) this->write_under(1, other);
  EXPECT_EQ(this->cents(), "6");
}

TYPED_TEST(FencesTest, PersistOnReadButNotOnRollback) {
  this->client_.run("read", [&](tx& in) { this->prices_->fence(in, "job", 7); });
  EXPECT_THROW(this->write_under(6), lock_lost);
  tx undone = this->client_.begin("undone");
  this->prices_->fence(undone, "job", 9);
  this->client_.rollback(undone);
  this->write_under(7);
}

TYPED_TEST(FencesTest, PreventCommitWhenErrorIsCaught) {
  this->write_under(7);
  const auto careless = [&](tx& in) {
    EXPECT_THROW(this->prices_->fence(in, "job", 6), lock_lost);
    this->add_a_cent(in);
  };
  EXPECT_THROW(this->client_.run("careless", careless), lock_lost);
  EXPECT_EQ(this->cents(), "1");
}

TYPED_TEST(FencesTest, CreateTableLateAndDetectReleasedLock) {
  lock held = this->client_.lock("job");
  const auto work = [&](tx& in) {
    (void)this->prices_->enlist(in);
    this->prices_->fence(in, held);
    this->add_a_cent(in);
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
  request.answered(
      this->client_.serve("part", request.headers(), [&](tx& in) { this->prices_->fence(in, "job", 7); })
          .headers);
  EXPECT_ANY_THROW(this->in_.outside("update vow_fence set token = 8"));
  if constexpr (requires { TypeParam::crash(); }) TypeParam::crash();
  EXPECT_ANY_THROW(this->in_.outside("update vow_fence set token = 8"));
  this->client_.commit(caller);
  this->write_under(8);
}

using FencesInPostgres = FencesTest<InPostgres>;

TEST_F(FencesInPostgres, PreserveTransactionRole) {
  in_.outside("create role clerk; create role tenant in role clerk");
  const auto as_clerk = in_.serve(client_, "as clerk", "set role clerk");
  client_.run("work", [&](tx& in) {
    InPostgres::ask(as_clerk->enlist(in), "set local role tenant");
    as_clerk->fence(in, "job", 7);
    EXPECT_EQ(InPostgres::ask(as_clerk->enlist(in), "select current_user"), "tenant");
  });
}

}  // namespace
}  // namespace vow::sdk
