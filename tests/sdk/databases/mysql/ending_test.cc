// Tests phase two by name. XAER_NOTA alone must never be taken to mean that a branch is finished.
#include <csignal>
#include <string>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sdk/databases/mysql/fixture.h"

namespace vow::mysql {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;

class EndingByName : public OnSharedServer {
 protected:
  void end(const preparation& which, ending how) { end_by_name(database_.served(), which, how); }
  // Retries like the client's workers, for as long as the preparing session may still exist.
  bool commit_at_last(const preparation& which) {
    return eventually([&] {
      try {
        end(which, ending::commit);
        return true;
      } catch (const error& why) {
        EXPECT_TRUE(why.retryable()) << why.what();
        return false;
      }
    });
  }
};

// Uses an unprivileged user, because read_only does not apply to administrators.
TEST_F(EndingByName, ReadOnlyServerKeepsPreparedBranch) {
  database_.sql("CREATE USER IF NOT EXISTS shop@localhost");
  database_.sql("GRANT CREATE, SELECT, INSERT, UPDATE, DELETE, PROCESS ON *.* TO shop@localhost");
  if (!sessions_keep_what_is_prepared()) database_.sql("GRANT XA_RECOVER_ADMIN ON *.* TO shop@localhost");
  parameters as_shop = database_.where();
  as_shop.user = "shop";
  const auto served =
      std::make_unique<server>(connections(connect_to(as_shop)), options{.release_wait = 5s, .accept = {}});
  const auto pay = [&](const preparation& as) {
    auto begun = begin(served, as);
    run(db(*begun), "UPDATE accounts SET cents = cents - 1 WHERE id = 1");
    return begun;
  };
  const auto vowed = pay(new_preparation());
  EXPECT_EQ(vowed->prepare(), ballot::prepared);
  database_.sql("SET GLOBAL read_only = 1");
  const error why = error_of([&] { (void)pay(new_preparation()); });
  EXPECT_THAT(why.what(), HasSubstr("read-only"));
  EXPECT_FALSE(why.retryable()) << "a retry cannot succeed";
  try {
    vowed->commit();
  } catch (const error& later) {
    EXPECT_TRUE(later.retryable()) << later.what();
    EXPECT_EQ(later.outcome(), outcome::unknown);
  }
  database_.sql("SET GLOBAL read_only = 0");
  vowed->commit();
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(EndingByName, AttachedBranchIsNotFinished) {
  if (!sessions_keep_what_is_prepared()) GTEST_SKIP();
  const preparation as = new_preparation();
  const auto held = database_.prepared_payment(as);
  for (const ending how : {ending::commit, ending::rollback}) {
    const error why = error_of([&] { end(as, how); });
    EXPECT_EQ(why.code(), "VOW-5236");
    EXPECT_TRUE(why.retryable());
    EXPECT_EQ(why.outcome(), outcome::unknown);
    EXPECT_THAT(why.what(), HasSubstr("session "));
  }
  EXPECT_THAT(database_.prepared(), Contains(as));
  held->commit();
  EXPECT_EQ(database_.cents(1), "99");
}

// Without the named lock, only XA RECOVER reveals the branch.
TEST_F(EndingByName, AttachedBranchWithoutLockIsNotFinished) {
  if (!sessions_keep_what_is_prepared()) GTEST_SKIP();
  const preparation as = new_preparation();
  const session other = database_.connect();
  run(db(other), "XA START " + xa_name(as));
  run(db(other), "UPDATE accounts SET cents = 7 WHERE id = 1");
  run(db(other), "XA END " + xa_name(as));
  run(db(other), "XA PREPARE " + xa_name(as));
  for (const ending how : {ending::commit, ending::rollback}) {
    EXPECT_EQ(error_of([&] { end(as, how); }).code(), "VOW-5236");
  }
  run(db(other), "XA COMMIT " + xa_name(as));
  end(as, ending::commit);
  EXPECT_EQ(database_.cents(1), "7");
}

TEST_F(EndingByName, CommitIsIdempotent) {
  const preparation as = new_preparation();
  database_.prepared_payment(as)->commit();
  end(as, ending::commit);
  end(as, ending::commit);
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(EndingByName, RollbackOfUnknownBranchSucceeds) { end(new_preparation(), ending::rollback); }

TEST_F(EndingByName, MissingOnOtherServerIsUnknown) {
  const preparation as = new_preparation();
  database_.prepared_payment(as)->commit();
  const error why = error_of([&] { end_by_name(database_.served(), as, ending::commit, "another server"); });
  EXPECT_EQ(why.code(), "VOW-5237");
  EXPECT_FALSE(why.retryable());
  EXPECT_EQ(why.outcome(), outcome::unknown);
}

// Simulates a replica by changing server_id, the only part of the identity that can change at run time.
TEST_F(EndingByName, MissingOnPromotedReplicaIsUnknown) {
  const preparation as = new_preparation();
  database_.prepared_payment(as)->commit();
  const std::string number = database_.sql("SELECT @@GLOBAL.server_id")[0][0];
  database_.sql("SET GLOBAL server_id = 4711");
  EXPECT_EQ(error_of([&] { end(as, ending::commit); }).code(), "VOW-5237");
  EXPECT_NO_THROW(end(as, ending::rollback));
  database_.sql("SET GLOBAL server_id = " + number);
  EXPECT_NO_THROW(end(as, ending::commit));
}

TEST_F(EndingByName, FinishesAfterBranchObjectIsDestroyed) {
  for (const ending how : {ending::rollback, ending::commit}) {
    const preparation as = new_preparation();
    { const auto left = database_.prepared_payment(as); }
    EXPECT_THAT(database_.prepared(), Contains(as));
    end(as, how);
    EXPECT_THAT(database_.prepared(), Not(Contains(as)));
    end(as, how);
  }
  EXPECT_EQ(database_.cents(1), "99");
}

// When a session ends, the server releases its branch slightly before InnoDB does.
TEST_F(EndingByName, WaitsForInnodbToReleaseBranch) {
  constexpr int all = 60;
  database_.sql("CREATE TABLE paid (id INT PRIMARY KEY) ENGINE=InnoDB");
  std::vector<session> sessions;
  std::vector<std::thread> enders;
  for (int i = 0; i < all; ++i) {
    const preparation as = new_preparation();
    session& held = sessions.emplace_back(database_.connect());
    MYSQL* const on = db(held);
    ASSERT_TRUE(take_lock(held, lock_name(as), 0s));
    run(on, "XA START " + xa_name(as));
    run(on, "INSERT INTO paid VALUES (" + std::to_string(i) + ")");
    run(on, "XA END " + xa_name(as));
    run(on, "XA PREPARE " + xa_name(as));
    enders.emplace_back([this, as] { EXPECT_TRUE(commit_at_last(as)); });
  }
  const std::string wait_for_locks =
      "SELECT COUNT(*) FROM information_schema.processlist WHERE state = 'User lock'";
  ASSERT_TRUE(eventually([&] { return database_.sql(wait_for_locks)[0][0] == std::to_string(all); }));
  for (const session& each : sessions) ::shutdown(::mysql_get_socket(db(each)), SHUT_RDWR);
  for (std::thread& each : enders) each.join();
  EXPECT_EQ(database_.sql("SELECT COUNT(*) FROM paid")[0][0], std::to_string(all));
}

TEST_F(EndingByName, FinishesLockOnlyBranchAfterSessionEnds) {
  const preparation as = new_preparation();
  {
    const auto reader = database_.work(as);
    run(db(*reader), "SELECT * FROM accounts WHERE id = 1 FOR UPDATE");
    ASSERT_EQ(reader->prepare(), ballot::prepared);
  }
  end(as, ending::commit);
  EXPECT_THAT(database_.prepared(), Not(Contains(as)));
}

// A child process prepares and is killed; the parent commits once the server releases the branch.
TEST_F(EndingByName, PreparedBranchSurvivesProcess) {
  const preparation as = new_preparation();
  const pid_t child = ::fork();
  if (child == 0) {
    const auto pool = database_.serve({.accept = {}});
    const auto begun = begin(pool, as);
    run(db(*begun), "UPDATE accounts SET cents = 42 WHERE id = 1");
    (void)begun->prepare();
    for (;;) ::pause();
  }
  ASSERT_TRUE(eventually([&] { return ::testing::Value(database_.prepared(), Contains(as)); }));
  if (sessions_keep_what_is_prepared()) {
    EXPECT_EQ(error_of([&] { end(as, ending::commit); }).code(), "VOW-5236");
  }
  ASSERT_EQ(::kill(child, SIGKILL), 0);
  ASSERT_EQ(::waitpid(child, nullptr, 0), child);
  ASSERT_TRUE(commit_at_last(as));
  EXPECT_EQ(database_.cents(1), "42");
}

TEST_F(EndingByName, ForkedChildKeepsParentSessions) {
  auto branch = database_.prepared_payment(new_preparation());
  const pid_t child = ::fork();
  if (child == 0) {
    branch.reset();
    ::_exit(0);
  }
  ASSERT_EQ(::waitpid(child, nullptr, 0), child);
  branch->commit();
  EXPECT_EQ(database_.served().idle(), 1u) << "the session was closed";
}

TEST_F(EndingByName, IgnoresForeignTransactions) {
  const preparation as = new_preparation();
  const std::vector<std::string> others = {"'" + as.name() + "','',1",  // another format
                                           "'" + as.name().substr(0, 9) + "','" + as.name().substr(9) + "'," +
                                               std::to_string(format_id),  // a qualifier
                                           "'order-7',''," + std::to_string(format_id)};
  std::vector<session> sessions;
  for (const std::string& name : others) {
    sessions.push_back(database_.connect());
    MYSQL* const on = db(sessions.back());
    run(on, "XA START " + name);
    run(on, "UPDATE accounts SET cents = 0 WHERE id = " + std::to_string(sessions.size()));
    run(on, "XA END " + name);
    run(on, "XA PREPARE " + name);
  }
  EXPECT_THAT(database_.prepared(), ::testing::AllOf(Not(Contains(as)), Not(Contains(preparation{}))));
  end(as, ending::rollback);
  for (std::size_t i = 0; i < others.size(); ++i) run(db(sessions[i]), "XA COMMIT " + others[i]);
  for (const int id : {1, 2, 3}) EXPECT_EQ(database_.cents(id), "0");
}

TEST_F(EndingByName, NeedsNoPooledConnection) {
  const auto pool =
      database_.serve({.connections_max = 1, .connection_wait = 1ms, .release_wait = 5s, .accept = {}});
  const preparation left = new_preparation();
  { const auto gone = database_.prepared_payment(left, 2); }
  const auto holding = begin(pool, new_preparation());
  EXPECT_EQ(error_of([&] { (void)begin(pool, new_preparation()); }).code(), "VOW-5235");
  end_by_name(*pool, left, ending::commit);
  EXPECT_EQ(database_.cents(2), "99");
}

}  // namespace
}  // namespace vow::mysql
