// Ordinary mistakes of an application, each of which must fail loudly and leave the databases unchanged.
#include <optional>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/rows/databases.h"
#include "tests/sdk/support/error_text.h"
#include "tests/support/retrying.h"

#include "vow/service.h"

namespace vow::sdk {
namespace {

using ::testing::HasSubstr;

class MistakesTest : public ClusterFixture {
 protected:
  static constexpr const char* raise_tea = "update price set cents = cents + 1 where item = 'tea'";
  static constexpr const char* raise_milk = "update price set cents = cents + 1 where item = 'milk'";
  static constexpr const char* total = "select sum(cents) from price";
  static inline const run_options one_attempt{.retry = retry::never()};

  client client_{options()};
};

class MistakesInPostgres : public MistakesTest {
 protected:
  void raise(tx& txn, const char* statement) { prices_->enlist(txn).exec(statement); }
  void raise_alone(const char* statement) {
    client_.run("inner", [&](tx& txn) { raise(txn, statement); });
  }
  // Returns the error of a transaction that swallows the error of `nested`.
  std::string error_after(const std::function<void()>& nested) {
    return thrown_text([&] {
      client_.run("outer", [&](tx& txn) {
        raise(txn, raise_tea);
        (void)code_of(nested);
      });
    });
  }
  [[nodiscard]] action tcc(const postgres::resource::step& on_try) {
    const auto nothing = [](pqxx::dbtransaction&, const branch_info&, std::string&) {};
    return prices_->tcc("raise", on_try, nothing, nothing);
  }

  InPostgres database_;
  const std::unique_ptr<postgres::resource> prices_ = database_.serve(client_);
};

TEST_F(MistakesInPostgres, WorkThatWouldCommitAlonePreventsTheCommit) {
  const auto nested = error_with("VOW-5004", "vow::without_transaction");
  EXPECT_THAT(error_after([&] { raise_alone(raise_milk); }), nested);
  EXPECT_THAT(error_after([&] { (void)client_.begin("inner"); }), nested);
  EXPECT_THAT(error_after([&] { client_.run_async("inner", [](tx&) {}, [](const std::exception_ptr&) {}); }),
              nested);
  EXPECT_THAT(error_after([&] { client_.start_saga("trip"); }), error_with("VOW-5004", "tx::start_saga()"));

  const postgres::reader reading("prices", database_.connect());
  EXPECT_THAT(error_after([&] { client_.snapshot({reading}, [](snapshot&) {}); }),
              error_with("VOW-5088", "in a transaction"));
  EXPECT_EQ(database_.outside(total), "0");
}

TEST_F(MistakesInPostgres, NestedTransactionFailsInHandlersAndCallbacks) {
  const auto swallow_nested = [&] { (void)code_of([&] { raise_alone(raise_milk); }); };
  const action reserve =
      tcc([&](pqxx::dbtransaction&, const branch_info&, std::string&) { swallow_nested(); });
  const auto handler = [&](tx& served) {
    raise(served, raise_tea);
    swallow_nested();
  };

  // With begin(), the test's own thread is not inside a body.
  tx caller = client_.begin("outer");
  EXPECT_EQ(code_of([&] { (void)client_.serve("pay", caller.call().headers(), handler); }), "VOW-5004");
  EXPECT_EQ(code_of([&] { reserve(caller); }), "VOW-5004");
  client_.rollback(caller);

  EXPECT_EQ(
      code_of([&] { client_.run("outer", retrying, [&](tx& txn) { txn.before_prepare(swallow_nested); }); }),
      "VOW-5004");
  EXPECT_EQ(database_.outside(total), "0");
}

TEST_F(MistakesInPostgres, IndependentWorkIsAllowedOnRequestAndAfterTheOutcome) {
  (void)client_.run("outer", [&](tx& txn) {
    raise(txn, raise_tea);
    txn.after_rollback([&] { raise_alone(raise_milk); });
    const without_transaction independent;
    raise_alone(raise_milk);
    return rollback_with(0);
  });
  client_.run("outer", [&](tx& txn) { txn.after_commit([&] { raise_alone(raise_milk); }); });

  EXPECT_EQ(database_.outside("select string_agg(cents::text, ',' order by item) from price"), "3,0");
}

TEST_F(MistakesInPostgres, BodyCannotCommitItsOwnTransaction) {
  const auto body = [&](tx& txn) {
    raise(txn, raise_tea);
    client_.commit(txn);
  };
  EXPECT_THAT(thrown_text([&] { client_.run("outer", body); }), error_with("VOW-5004", "client::begin()"));
  EXPECT_EQ(database_.outside(total), "0");
}

TEST_F(MistakesInPostgres, KeptArgumentsThrow) {
  std::optional<tx> kept_transaction;
  branch_info kept_info;
  const action reserve =
      tcc([&](pqxx::dbtransaction&, const branch_info& info, std::string&) { kept_info = info; });
  client_.run("outer", [&](tx& txn) {
    kept_transaction = txn;
    reserve(txn);
  });

  EXPECT_EQ(code_of([&] { raise(*kept_transaction, raise_tea); }), "VOW-5005");
  EXPECT_EQ(code_of([&] { return prices_->publish(*kept_transaction, "prices", "tea", ""); }), "VOW-5005");
  EXPECT_EQ(code_of([&] { return prices_->lock(kept_info, "price", tea); }), "VOW-5005");
  EXPECT_EQ(code_of([&] { return prices_->publish(kept_info, "prices", "tea", ""); }), "VOW-5005");
}

TEST_F(MistakesInPostgres, AbortIsReportedWithoutARetry) {
  for (const bool is_two_phase : {false, true}) {
    int attempts = 0;
    const auto body = [&](tx& txn) {
      ++attempts;
      if (is_two_phase) (void)txn.xid();
      raise(txn, raise_tea);
      prices_->enlist(txn).abort();
    };

    EXPECT_THAT(thrown_text([&] { client_.run("outer", retrying, body); }),
                error_with("VOW-5217", "do not call abort()"));
    EXPECT_EQ(attempts, 1);
  }
  EXPECT_EQ(database_.outside(total), "0");
}

// Nothing can undo the write, so the caller must not believe in a rollback, and a retry must not repeat it.
TEST_F(MistakesInPostgres, RawCommitIsReportedByARollback) {
  const auto escaped = error_with("VOW-5217", "they are not rolled back");
  const auto commit_tea = [&](tx& txn) {
    raise(txn, raise_tea);
    raise(txn, "commit; begin");
  };

  const auto with_result = [&](tx& txn) {
    commit_tea(txn);
    return rollback_with(0);
  };
  EXPECT_THAT(thrown_text([&] { (void)client_.run("raise", with_result); }), escaped);

  const auto with_conflict = [&](tx& txn) {
    commit_tea(txn);
    raise(txn, "do $$ begin raise serialization_failure; end $$");
  };
  EXPECT_THAT(thrown_text([&] { client_.run("raise", with_conflict); }), escaped);

  tx caller = client_.begin("raise");
  const auto refuse = [&](tx& served) {
    commit_tea(served);
    throw service::http_error(402, "declined");
  };
  EXPECT_THAT(thrown_text([&] { (void)client_.serve("pay", caller.call().headers(), refuse); }), escaped);
  commit_tea(caller);
  EXPECT_THAT(thrown_text([&] { client_.rollback(caller); }), escaped);

  EXPECT_EQ(database_.outside(total), "4");
}

TEST_F(MistakesInPostgres, StepWithARawCommitIsNotRepeated) {
  const auto execute = [&](tx& txn, const branch_info&, std::string&) {
    raise(txn, raise_tea);
    raise(txn, "commit");
  };
  prices_->saga_transaction("raise", execute, [](tx&, const branch_info&, std::string&) {});

  const std::string definition = R"({"name": "raise", "steps": [{"name": "raise", "call": "prices/raise",
      "retry": {"max_attempts": 3, "initial_backoff": "10ms"}}]})";
  const saga_status status = client_.start_saga(definition, {}, {.wait = std::chrono::seconds(60)});
  EXPECT_EQ(status.state, saga_state::compensated);
  EXPECT_EQ(database_.outside(total), "1");
}

TEST_F(MistakesInPostgres, LockThatEndsInsideTheBodyNeedsAFence) {
  const auto raise_under_lock = [&](bool is_fenced) {
    client_.run("raise", [&](tx& txn) {
      const lock held = client_.lock("prices");
      if (is_fenced) prices_->fence(txn, held);
      raise(txn, raise_tea);
    });
  };
  EXPECT_THAT(thrown_text([&] { raise_under_lock(false); }), error_with("VOW-5004", "tx::lock()"));
  raise_under_lock(true);

  client_.run("raise", [&](tx& txn) {
    raise(txn, raise_tea);
    const without_transaction unrelated;
    const lock held = client_.lock("prices");
  });
  EXPECT_EQ(database_.outside(total), "2");
}

TEST_F(MistakesInPostgres, LongestTimeoutsDoNotOverflow) {
  constexpr auto longest = std::chrono::milliseconds::max();
  const run_options unlimited{.timeout = longest, .outcome_timeout = longest, .completion_timeout = longest};
  const std::string xid = client_.run("raise", unlimited, [&](tx& txn) {
    raise(txn, raise_tea);
    return txn.xid();
  });
  EXPECT_EQ(client_.wait_for_outcome(xid, longest), outcome::committed);
}

TEST_F(MistakesInPostgres, SharedConnectionIsRejectedAndStaysOpen) {
  const std::shared_ptr<pqxx::connection> shared = database_.connect()();
  const auto reuse = [&] { return std::shared_ptr(shared); };
  const auto rejected = error_with("VOW-5004", "the same connection twice");

  EXPECT_THAT(thrown_text([&] { postgres::resource(client_, "shared", reuse); }), rejected);
  EXPECT_THAT(thrown_text([&] {
                postgres::resource(client_, "shared", database_.connect(), {.phase_two_connect = reuse});
              }),
              rejected);
  EXPECT_TRUE(shared->is_open());
}

TEST_F(MistakesInPostgres, FailedCallbackIsLoggedByDefault) {
  client_options without_handler = options();
  without_handler.log = nullptr;
  client other(without_handler);

  ::testing::internal::CaptureStderr();
  other.run("outer", [](tx& txn) { txn.after_commit([] { throw std::runtime_error("no mail server"); }); });
  EXPECT_THAT(::testing::internal::GetCapturedStderr(),
              HasSubstr("vow: warning: an after_commit callback failed: no mail server\n"));
}

class MistakesInMariadb : public MistakesTest {
 protected:
  // Locks the milk until it is reset.
  void lock_milk() {
    holder_.emplace(database_.connect()());
    mysql::run(holder_->get(), "begin");
    mysql::run(holder_->get(), "select 1 from price where item = 'milk' for update");
  }
  // Raises both prices, and swallows the error of the milk. Each way of doing that is a `Raise`.
  using Raise = void (*)(MYSQL*);
  static void with_execute(MYSQL* db) {
    (void)code_of([&] { return mysql::execute(db, raise_milk); });
    mysql::execute(db, raise_tea);
  }
  static void with_run(MYSQL* db) {
    (void)code_of([&] { return mysql::run(db, raise_milk); });
    mysql::run(db, raise_tea);
  }
  static void with_c_api(MYSQL* db) {
    (void)::mysql_query(db, raise_tea);
    (void)::mysql_query(db, raise_milk);
  }

  InMariadb database_;
  mysql::resource prices_{
      client_,
      "prices",
      database_.connect(),
      {.lock_timeout = std::chrono::seconds(1), .phase_two_connect = database_.connect()}};
  std::optional<mysql::connection> holder_;
};

TEST_F(MistakesInMariadb, SwallowedLockTimeoutIsRetried) {
  int expected_total = 0;
  for (const Raise raise_both : {with_execute, with_run, with_c_api}) {
    lock_milk();
    client_.run("raise", retrying, [&](tx& txn) {
      if (raise_both == with_run) (void)txn.xid();  // rules out a one-phase commit
      raise_both(prices_.enlist(txn));
      holder_.reset();
    });

    expected_total += 2;
    EXPECT_EQ(database_.outside(total), std::to_string(expected_total));
  }
}

TEST_F(MistakesInMariadb, SwallowedLockTimeoutFailsACallback) {
  const auto nothing = [](MYSQL*, const branch_info&, std::string&) {};
  const action reserve = prices_.tcc(
      "raise", [](MYSQL* db, const branch_info&, std::string&) { with_execute(db); }, nothing, nothing);
  lock_milk();

  EXPECT_TRUE(
      error_of([&] { client_.run("raise", one_attempt, [&](tx& txn) { reserve(txn); }); }).retryable());
  EXPECT_EQ(database_.outside(total), "0");
}

TEST_F(MistakesInMariadb, OtherErrorsRemainTheApplications) {
  client_.run("raise", one_attempt, [&](tx& txn) {
    MYSQL* const db = prices_.enlist(txn);
    mysql::execute(db, raise_tea);
    EXPECT_NE(code_of([&] { return mysql::run(db, "insert into price values ('tea', 0, 0)"); }), "");
  });
  EXPECT_EQ(database_.outside(total), "1");
}

TEST_F(MistakesInMariadb, SharedConnectionIsRejectedAndStaysOpen) {
  const mysql::connection shared(database_.connect()());
  EXPECT_THAT(thrown_text([&] { mysql::resource(client_, "shared", [&] { return shared.get(); }); }),
              error_with("VOW-5004", "the same connection twice"));
  EXPECT_EQ(InMariadb::query(shared.get(), total), "0");
}

}  // namespace
}  // namespace vow::sdk
