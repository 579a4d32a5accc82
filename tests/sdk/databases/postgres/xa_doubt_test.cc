// Tests lost connections and server crashes during PREPARE TRANSACTION and COMMIT PREPARED.
//
// Two gates block a session inside PREPARE. The "before" gate is a statement in the same message that waits
// for a lock held by the test. The "after" gate is a nonexistent synchronous standby, which blocks the server
// after the flush and before the response.
#include <future>

#include <sys/socket.h>

#include "tests/sdk/databases/postgres/fixture.h"

namespace vow::postgres {
namespace {

// A connection that waits for an advisory lock before each PREPARE.
class GatedConnection final : public sql::connection {
 public:
  explicit GatedConnection(std::unique_ptr<sql::connection> to) : to_(std::move(to)) {}
  sql::answer run(const std::string& sql) override {
    std::string gated = sql;
    if (const auto at = sql.find("prepare transaction"); at != std::string::npos)
      gated.insert(at, "select pg_advisory_xact_lock(1); ");
    return to_->run(gated);
  }
  void* begin_work() override { return to_->begin_work(); }
  void end_work() override { to_->end_work(); }
  [[nodiscard]] sql::problem problem_of(const std::exception& thrown) const override {
    return to_->problem_of(thrown);
  }
  [[nodiscard]] std::int64_t number() const override { return to_->number(); }

 private:
  const std::unique_ptr<sql::connection> to_;
};

class DoubtOnPostgres : public OnPostgres {
 protected:
  // Blocks PREPARE before it takes effect, for as long as gate_ is open.
  void use_gate_before() {
    served_ = std::make_unique<server>(
        [connect = connecting()] { return std::make_unique<GatedConnection>(connect()); },
        options{.doubt_timeout = doubt_timeout_});
    gate_ = std::make_unique<pqxx::connection>(dsn_);
    run(*gate_, "select pg_advisory_lock(1)");
  }
  void use_gate_after() { use_gate_after_in(doubt_timeout_); }
  void use_gate_after_in(milliseconds doubt_timeout) { served_ = another({.doubt_timeout = doubt_timeout}); }
  void shut_gate_after() { wait_for_nobody(); }
  void open_gate_after() { set_standby(""); }

  static beginning request(std::uint64_t nonce) {
    return {.as = preparation_of("b", nonce),
            .deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20),
            .may_be_repeated = true};
  }
  std::unique_ptr<branch> working(bool may_be_repeated = false) {
    auto branch = may_be_repeated ? on().begin(request(1)) : begin(some_preparation);
    work_of(*branch).exec("insert into account values (1, 10)");
    backend_ = work_of(*branch).exec("select pg_backend_pid()")[0][0].as<std::string>();
    socket_ = work_of(*branch).conn().sock();
    return branch;
  }
  // Calls prepare() on another thread, because it blocks.
  static std::future<std::string> preparing(branch& one) {
    return std::async(std::launch::async, [&one] {
      try {
        return one.prepare() == ballot::prepared ? std::string("prepared") : std::string("read-only");
      } catch (const error& why) {
        return why.code();
      }
    });
  }
  static std::future<std::string> committing(branch& one) {
    return std::async(std::launch::async, [&one] {
      try {
        one.commit();
        return std::string("committed");
      } catch (const error& why) {
        return why.code();
      }
    });
  }

  void TearDown() override {
    gate_.reset();
    if (!server_.is_running()) server_.start(usual());
    pqxx::connection admin(server_.dsn());
    run(admin, "alter system reset all");
    server_.restart(usual());
  }

  milliseconds doubt_timeout_{20'000};
  std::unique_ptr<pqxx::connection> gate_;
  std::string backend_;
  int socket_ = -1;
};

TEST_F(DoubtOnPostgres, ConnectionLostAfterPrepare) {
  use_gate_after();
  auto branch = working();
  shut_gate_after();
  auto prepared_as = preparing(*branch);
  ASSERT_TRUE(comes_true([&] { return waits("SyncRep"); }));
  ask("select pg_terminate_backend(" + backend_ + ")");
  EXPECT_EQ(prepared_as.get(), "prepared");
  EXPECT_EQ(prepared(), "1");
  open_gate_after();
  branch->commit();
  EXPECT_EQ(balances(), "1=10");
}

TEST_F(DoubtOnPostgres, ServerKilledAfterPrepare) {
  use_gate_after();
  auto branch = working(true);
  shut_gate_after();
  auto prepared_as = preparing(*branch);
  ASSERT_TRUE(comes_true([&] { return waits("SyncRep"); }));
  server_.kill();
  server_.start(usual());
  EXPECT_EQ(prepared_as.get(), "prepared");
  open_gate_after();
  branch->commit();
  EXPECT_EQ(balances(), "1=10");
}

TEST_F(DoubtOnPostgres, ServerKilledBeforePrepare) {
  use_gate_before();
  auto branch = working();
  auto prepared_as = preparing(*branch);
  ASSERT_TRUE(comes_true([&] { return waits("advisory"); }));
  server_.kill();
  server_.start(usual());
  EXPECT_EQ(prepared_as.get(), "VOW-5218");
  branch->rollback();
  EXPECT_EQ(prepared(), "0");
  EXPECT_EQ(balances(), "");
}

TEST_F(DoubtOnPostgres, KeepsRetryThatReusesNameAfterCrash) {
  doubt_timeout_ = milliseconds(50);
  use_gate_before();
  const auto first = working(true);
  auto prepared_as = preparing(*first);
  ASSERT_TRUE(comes_true([&] { return waits("advisory"); }));
  server_.kill();
  EXPECT_EQ(prepared_as.get(), "VOW-5219");
  server_.start(usual());
  // The server reuses a transaction ID only if it never reached the WAL, so the test forces the name.
  const auto repeated = another();
  const auto second = repeated->begin(request(2));
  work_of(*second).exec("insert into account values (2, 20)");
  work_of(*second).exec("prepare transaction '" + name_of(first).name() + "'");
  first->rollback();
  EXPECT_EQ(prepared(), "1");
}

TEST_F(DoubtOnPostgres, WaitsWhileBackendIsStillPreparing) {
  use_gate_before();
  auto branch = working();
  auto prepared_as = preparing(*branch);
  ASSERT_TRUE(comes_true([&] { return waits("advisory"); }));
  ::shutdown(socket_, SHUT_RDWR);  // the blocked backend does not notice
  // Wait until the adapter has looked up the name on a second session and not found it.
  ASSERT_TRUE(comes_true([&] {
    return ask("select count(*) from pg_stat_activity where query like 'with seen as%' and state = 'idle' "
               "and datname = current_database()") == "1";
  }));
  EXPECT_EQ(prepared(), "0");
  gate_.reset();
  EXPECT_EQ(prepared_as.get(), "prepared");
  branch->commit();
  EXPECT_EQ(balances(), "1=10");
}

TEST_F(DoubtOnPostgres, UnresolvedPrepareIsLeftToRecovery) {
  doubt_timeout_ = milliseconds(200);
  use_gate_before();
  auto branch = working();
  auto prepared_as = preparing(*branch);
  ASSERT_TRUE(comes_true([&] { return waits("advisory"); }));
  ::shutdown(socket_, SHUT_RDWR);
  EXPECT_EQ(prepared_as.get(), "VOW-5219");
  branch->rollback();  // nothing is prepared yet
  gate_.reset();
  ASSERT_TRUE(comes_true([&] { return prepared() == "1"; }));
  const auto left = on().list_prepared();
  ASSERT_EQ(left.size(), 1u);
  EXPECT_EQ(left[0].which, name_of(branch));
  on().rollback_prepared(left[0].which);
  EXPECT_EQ(prepared(), "0");
  EXPECT_EQ(balances(), "");
}

TEST_F(DoubtOnPostgres, ConnectionLostAfterCommit) {
  use_gate_after();
  auto branch = working();
  ASSERT_EQ(branch->prepare(), ballot::prepared);
  shut_gate_after();
  auto end = committing(*branch);
  ASSERT_TRUE(comes_true([&] { return waits("SyncRep"); }));
  ask("select pg_terminate_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'");
  EXPECT_EQ(end.get(), "committed");
  EXPECT_EQ(balances(), "1=10");
}

TEST_F(DoubtOnPostgres, ServerKilledInCommit) {
  use_gate_after();
  auto branch = working();
  ASSERT_EQ(branch->prepare(), ballot::prepared);
  shut_gate_after();
  auto end = committing(*branch);
  ASSERT_TRUE(comes_true([&] { return waits("SyncRep"); }));
  server_.kill();
  server_.start(usual());
  EXPECT_EQ(end.get(), "committed");
  EXPECT_EQ(balances(), "1=10");
}

TEST_F(DoubtOnPostgres, CommitCanBeRepeatedAfterOutage) {
  use_gate_after_in(milliseconds(100));
  auto branch = working();
  ASSERT_EQ(branch->prepare(), ballot::prepared);
  server_.kill();
  try {
    branch->commit();
    ADD_FAILURE();
  } catch (const error& why) {
    EXPECT_EQ(why.code(), "VOW-5221");
    EXPECT_FALSE(why.retryable()) << "the transaction has its outcome; it must not be run again";
  }
  server_.start(usual());
  branch->commit();
  EXPECT_EQ(balances(), "1=10");
}

}  // namespace
}  // namespace vow::postgres
