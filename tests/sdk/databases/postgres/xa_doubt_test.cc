// Tests lost connections and server crashes during PREPARE TRANSACTION and COMMIT PREPARED.
//
// Two gates block a session inside PREPARE. The "before" gate is a statement in the same message that waits
// for a lock held by the test. The "after" gate is a nonexistent synchronous standby, which blocks the server
// after the flush and before the response.
#include <future>

#include <sys/socket.h>

#include "tests/sdk/databases/postgres/fixture.h"
#include "tests/sdk/support/error_text.h"

namespace vow::postgres {
namespace {

// A connection that waits for an advisory lock before each PREPARE.
class GatedConnection : public sql::connection {
 public:
  explicit GatedConnection(std::unique_ptr<sql::connection> inner) : inner_(std::move(inner)) {}
  sql::query_result run(const std::string& sql) override { return inner_->run(sql); }
  sql::query_result run_with_notices(const std::string& sql, std::string& notices) override {
    std::string gated = sql;
    if (const auto at = sql.find("prepare transaction"); at != std::string::npos)
      gated.insert(at, "select pg_advisory_xact_lock(1); ");
    return inner_->run_with_notices(gated, notices);
  }
  void* begin_work() override { return inner_->begin_work(); }
  void end_work() override { inner_->end_work(); }
  [[nodiscard]] sql::error_info describe_error(const std::exception& thrown) const override {
    return inner_->describe_error(thrown);
  }
  [[nodiscard]] std::int64_t session_id() const override { return inner_->session_id(); }
  [[nodiscard]] int socket() const override { return inner_->socket(); }

 private:
  const std::unique_ptr<sql::connection> inner_;
};

// A connection that is lost between its BEGIN and the application's work.
class BreakingConnection final : public GatedConnection {
 public:
  using GatedConnection::GatedConnection;
  void* begin_work() override {
    ::shutdown(socket(), SHUT_RDWR);
    return GatedConnection::begin_work();
  }
};

class DoubtOnPostgres : public OnPostgres {
 protected:
  // Blocks PREPARE before it takes effect, for as long as gate_ is open.
  void use_gate_before() {
    adapter_ = std::make_unique<Server>(
        [connect = connecting()] { return std::make_unique<GatedConnection>(connect()); },
        options{.in_doubt_timeout = in_doubt_timeout_});
    gate_ = std::make_unique<pqxx::connection>(dsn_);
    run(*gate_, "select pg_advisory_lock(1)");
  }
  void use_gate_after() { use_gate_after_in(in_doubt_timeout_); }
  void use_gate_after_in(milliseconds in_doubt_timeout) {
    adapter_ = open_adapter({.in_doubt_timeout = in_doubt_timeout});
  }
  void shut_gate_after() { block_commits(); }
  void open_gate_after() { set_standby(""); }

  std::unique_ptr<branch> active_branch() {
    auto branch = begin(some_preparation);
    work_of(*branch).exec("insert into account values (1, 10)");
    backend_ = work_of(*branch).exec("select pg_backend_pid()")[0][0].as<std::string>();
    socket_ = work_of(*branch).conn().sock();
    return branch;
  }
  // Calls prepare() on another thread, because it blocks.
  static std::future<std::string> preparing(branch& target) {
    return std::async(std::launch::async, [&target] {
      try {
        return target.prepare() == prepare_result::prepared ? std::string("prepared")
                                                            : std::string("read-only");
      } catch (const error& cause) {
        return cause.code();
      }
    });
  }
  static std::future<std::string> committing(branch& target) {
    return std::async(std::launch::async, [&target] {
      try {
        target.commit();
        return std::string("committed");
      } catch (const error& cause) {
        return cause.code();
      }
    });
  }

  void expect_left_to_recovery(branch& failed) {
    failed.rollback();
    const auto left = adapter().list_prepared();
    ASSERT_EQ(left.size(), 1u);
    EXPECT_EQ(left[0].id, some_preparation);

    adapter().rollback_prepared(left[0].id);
    EXPECT_EQ(prepared(), "0");
    EXPECT_EQ(balances(), "");
  }

  // The retry finds the branch committed, which does not prove that the standby has the commit.
  void expect_commit_awaits_standby(std::future<std::string>& commit) {
    const auto is_over = [&] { return commit.wait_for(milliseconds(0)) == std::future_status::ready; };
    EXPECT_TRUE(eventually([&] { return is_over() || (prepared() == "0" && waits("SyncRep")); }));
    EXPECT_FALSE(is_over());

    open_gate_after();
    EXPECT_EQ(commit.get(), "committed");
    EXPECT_EQ(balances(), "1=10");
  }

  void TearDown() override {
    gate_.reset();
    if (!server_.is_running()) server_.start(default_settings());
    pqxx::connection admin(server_.dsn());
    run(admin, "alter system reset all");
    server_.restart(default_settings());
  }

  const milliseconds in_doubt_timeout_{20'000};
  std::unique_ptr<pqxx::connection> gate_;
  std::string backend_;
  int socket_ = -1;
};

TEST_F(DoubtOnPostgres, ConnectionThatIsLostAfterTheBeginIsRetryable) {
  adapter_ = std::make_unique<Server>(
      [connect = connecting()] { return std::make_unique<BreakingConnection>(connect()); }, options{});

  // Later versions of libpqxx notice the loss only at the first statement.
  try {
    EXPECT_TRUE(fails_transiently(*begin(some_preparation), "select 1"));
  } catch (const error& cause) {
    EXPECT_EQ(cause.code(), "VOW-5249");
    EXPECT_TRUE(cause.retryable());
  }
}

TEST_F(DoubtOnPostgres, ConnectionLostAfterPrepare) {
  use_gate_after();
  auto branch = active_branch();
  shut_gate_after();
  auto prepared_as = preparing(*branch);
  ASSERT_TRUE(eventually([&] { return waits("SyncRep"); }));
  query("select pg_terminate_backend(" + backend_ + ")");
  EXPECT_EQ(prepared_as.get(), "VOW-5219");
  open_gate_after();
  expect_left_to_recovery(*branch);
}

TEST_F(DoubtOnPostgres, CancelledWaitFailsPrepareEvenIfWorkHidesWarnings) {
  use_gate_after();
  auto branch = active_branch();
  work_of(*branch).exec("set client_min_messages = error; set synchronous_commit = off");
  shut_gate_after();
  auto prepared_as = preparing(*branch);
  ASSERT_TRUE(eventually([&] { return waits("SyncRep"); }));
  query("select pg_cancel_backend(" + backend_ + ")");
  EXPECT_EQ(prepared_as.get(), "VOW-5219");
  open_gate_after();
  expect_left_to_recovery(*branch);
}

TEST_F(DoubtOnPostgres, ServerKilledAfterPrepare) {
  use_gate_after();
  auto branch = active_branch();
  shut_gate_after();
  auto prepared_as = preparing(*branch);
  ASSERT_TRUE(eventually([&] { return waits("SyncRep"); }));
  server_.kill();
  server_.start(default_settings());
  EXPECT_EQ(prepared_as.get(), "VOW-5219");
  open_gate_after();
  expect_left_to_recovery(*branch);
}

TEST_F(DoubtOnPostgres, ServerKilledBeforePrepare) {
  use_gate_before();
  auto branch = active_branch();
  auto prepared_as = preparing(*branch);
  ASSERT_TRUE(eventually([&] { return waits("advisory"); }));
  server_.kill();
  server_.start(default_settings());
  EXPECT_EQ(prepared_as.get(), "VOW-5219");
  branch->rollback();
  EXPECT_EQ(prepared(), "0");
  EXPECT_EQ(balances(), "");
}

TEST_F(DoubtOnPostgres, UnresolvedPrepareIsLeftToRecovery) {
  use_gate_before();
  auto branch = active_branch();
  auto prepared_as = preparing(*branch);
  ASSERT_TRUE(eventually([&] { return waits("advisory"); }));
  ::shutdown(socket_, SHUT_RDWR);
  EXPECT_EQ(prepared_as.get(), "VOW-5219");
  branch->rollback();  // nothing is prepared yet
  gate_.reset();
  ASSERT_TRUE(eventually([&] { return prepared() == "1"; }));
  expect_left_to_recovery(*branch);
}

TEST_F(DoubtOnPostgres, ConnectionLostAfterCommit) {
  use_gate_after();
  auto branch = active_branch();
  ASSERT_EQ(branch->prepare(), prepare_result::prepared);
  shut_gate_after();
  auto end = committing(*branch);
  ASSERT_TRUE(eventually([&] { return waits("SyncRep"); }));
  query("select pg_terminate_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'");
  expect_commit_awaits_standby(end);
}

TEST_F(DoubtOnPostgres, ServerKilledInCommit) {
  use_gate_after();
  auto branch = active_branch();
  ASSERT_EQ(branch->prepare(), prepare_result::prepared);
  shut_gate_after();
  auto end = committing(*branch);
  ASSERT_TRUE(eventually([&] { return waits("SyncRep"); }));
  server_.kill();
  server_.start(default_settings());
  expect_commit_awaits_standby(end);
}

TEST_F(DoubtOnPostgres, CommitCanBeRepeatedAfterOutage) {
  use_gate_after_in(milliseconds(100));
  auto branch = active_branch();
  ASSERT_EQ(branch->prepare(), prepare_result::prepared);
  server_.kill();
  const error cause = error_of([&] { branch->commit(); });
  EXPECT_EQ(cause.code(), "VOW-5221");
  EXPECT_FALSE(cause.retryable()) << "the transaction has its outcome; it must not be run again";
  server_.start(default_settings());
  branch->commit();
  EXPECT_EQ(balances(), "1=10");
}

}  // namespace
}  // namespace vow::postgres
