// Fixed schedules for the relay's rules (docs/internals/relay.md) that need concurrent writers or a particular server.
#include <algorithm>
#include <future>

#include "common/base/scope_exit.h"
#include "participant-sdk/cpp/databases/postgres/server.h"
#include "tests/relay/fixture.h"

namespace vow::relay_test {
namespace {

class RelayOnServer : public RelayFixture {
 protected:
  // Returns a connection of a relay with the token 1.
  [[nodiscard]] std::shared_ptr<sql::Outbox> claim_outbox() {
    std::shared_ptr<sql::Outbox> outbox = sql::open_outbox(*adapter_, {});
    outbox->binding().bind(7, /*is_development=*/false);
    claim_ = outbox->claim("relay/orders", 1, 7);
    return outbox;
  }
  [[nodiscard]] static std::string poll_ids(sql::Outbox& outbox, const sql::Exclusions& excluded = {}) {
    std::string ids;
    for (const sql::OutboxRow& row : outbox.poll(all_topics, excluded, 1'000)) ids += row.id;
    return ids;
  }
  // Leaves a prepared transaction that has inserted a row.
  void prepare(const std::string& statement) const {
    const bool is_postgres = GetParam() == Product::postgres;
    writer_(is_postgres ? "begin" : "XA START 'late'");
    writer_(statement);
    if (!is_postgres) writer_("XA END 'late'");
    writer_(is_postgres ? "prepare transaction 'late'" : "XA PREPARE 'late'");
  }
  void commit_prepared() const {
    writer_(GetParam() == Product::postgres ? "commit prepared 'late'" : "XA COMMIT 'late'");
  }

  static inline const sql::TopicFilter all_topics{.includes_others = true};
  const std::unique_ptr<database> adapter_ = open_database(location_);
  const SqlSession writer_ = session();
  sql::OutboxClaim claim_;
};
INSTANTIATE_TEST_SUITE_P(In, RelayOnServer, ::testing::Values(Product::postgres, Product::mariadb),
                         product_name);

// The relay has read the binding before the change. Its token would obstruct the relays of the new cluster.
TEST_P(RelayOnServer, StoresNoTokenAfterTheBindingHasChanged) {
  create_tables();
  const std::shared_ptr<sql::Outbox> outbox = sql::open_outbox(*adapter_, {});
  outbox->binding().bind_first(7);

  writer_("begin");
  writer_("update vow_fence set token = 8 where name = 'vow/outbox_cluster'");
  auto claim = std::async(std::launch::async, [&] { return outbox->claim("relay/orders", 1, 7); });
  EXPECT_EQ(claim.wait_for(std::chrono::milliseconds(200)), std::future_status::timeout);
  writer_("commit");

  EXPECT_THROW((void)claim.get(), std::runtime_error);
  EXPECT_FALSE(outbox->binding().has_had_relay());
}

TEST_P(RelayOnServer, WaitsForTheTablesWithoutTheLock) {
  relay_.emplace(client_, "orders", open_database(location_), std::vector<route>{{"*", sink_}});
  std::optional<vow::lock> held = client_.try_lock("relay/orders");
  EXPECT_TRUE(held.has_value());
  held.reset();

  client_.run("place", [&](tx& txn) { orders_->publish(txn, "orders", "a", "a1"); });
  EXPECT_TRUE(receives("a1"));
}

TEST_P(RelayOnServer, ReleasesTheLockWhileTheDatabaseFails) {
  create_tables();
  start();
  ASSERT_TRUE(eventually([&] { return relay_->status().is_active; }));

  query_("alter table vow_outbox rename column error to failure");
  EXPECT_TRUE(fails_with("VOW-5086"));
  EXPECT_NO_THROW((void)client_.lock("relay/orders"));
  EXPECT_FALSE(relay_->status().is_active);

  query_("alter table vow_outbox rename column failure to error");
  query_(insert("a", "a1"));
  EXPECT_TRUE(receives("a1"));
}

TEST_P(RelayOnServer, DeliversARowThatCommitsDuringALaterOnesBatch) {
  create_tables();
  query_(insert("b", "b1"));
  writer_("begin");
  writer_(insert("a", "a1"));
  query_(insert("b", "b2"));
  sink_->on_send = [&](std::span<const message>, const std::stop_token&) { writer_("commit"); };
  start();

  EXPECT_TRUE(receives("b1 b2 a1"));
}

TEST_P(RelayOnServer, DeletesAndMarksRowsAroundAPreparedOne) {
  create_tables();
  query_(insert("b", "b1"));
  prepare(insert("a", "a1"));
  query_(insert("b", "b2"));
  query_(insert("b", "b3"));

  const auto outbox = claim_outbox();
  const std::vector<sql::OutboxRow> found = outbox->poll(all_topics, {}, 1'000);
  ASSERT_EQ(found.size(), 3U);
  EXPECT_NO_THROW(outbox->set_errors({{found[0].seq, "x"}, {found[1].seq, ""}, {found[2].seq, "y"}}));
  EXPECT_NO_THROW(outbox->remove({&found[0], &found[1], &found[2]}));
  EXPECT_EQ(poll_ids(*outbox), "");
  EXPECT_EQ(poll_ids(*outbox), "");

  commit_prepared();
  EXPECT_EQ(poll_ids(*outbox), "a1");
}

TEST_P(RelayOnServer, FindsRowsAgainAfterTheirHold) {
  create_tables();
  const auto outbox = claim_outbox();
  const sql::Exclusions postponed{.keys = {{"orders", {"a"}}}};
  EXPECT_EQ(poll_ids(*outbox, postponed), "");

  query_(insert("a", "a1"));
  query_(insert("b", "b1"));
  for (int i = 0; i < 3; ++i) EXPECT_EQ(poll_ids(*outbox, postponed), "b1");
  EXPECT_EQ(poll_ids(*outbox), "a1b1");
}

TEST_P(RelayOnServer, DeletesNothingWhileASuccessorRaisesTheToken) {
  create_tables();
  query_(insert("a", "a1"));
  const auto outbox = claim_outbox();
  const std::vector<sql::OutboxRow> found = outbox->poll(all_topics, {}, 1'000);

  writer_("begin");
  writer_("update vow_fence set token = 2 where name like 'relay/%'");
  auto removal = std::async(std::launch::async, [&] { outbox->remove({&found.at(0)}); });
  EXPECT_EQ(removal.wait_for(std::chrono::milliseconds(200)), std::future_status::timeout);
  writer_("commit");

  EXPECT_THROW(removal.get(), std::runtime_error);
  outbox->set_errors({{found.at(0).seq, "stale"}});
  EXPECT_EQ(query_("select count(*) from vow_outbox where error is null"), "1");
}

TEST_P(RelayOnServer, LeavesANewRowWithTheSameSeq) {
  create_tables();
  query_(insert("a", "a1"));
  const auto outbox = claim_outbox();
  const std::vector<sql::OutboxRow> found = outbox->poll(all_topics, {}, 1'000);

  query_(GetParam() == Product::postgres ? "truncate vow_outbox restart identity" : "truncate vow_outbox");
  query_(insert("a", "a2"));
  EXPECT_TRUE(outbox->fetch({&found.at(0)}).empty());
  outbox->remove({&found.at(0)});
  EXPECT_EQ(poll_ids(*outbox), "a2");
}

TEST_P(RelayOnServer, UsesNoOtherServerThanThatOfItsClaim) {
  create_tables();
  query_(insert("a", "a1"));
  const auto outbox = claim_outbox();
  const std::vector<sql::OutboxRow> found = outbox->poll(all_topics, {}, 1'000);

  ++claim_.server;
  outbox->use(claim_);
  EXPECT_EQ(poll_ids(*outbox), "");
  EXPECT_THROW(outbox->confirm(), std::runtime_error);
  EXPECT_THROW(outbox->remove({&found.at(0)}), std::runtime_error);
  EXPECT_EQ(rows(), "1");
}

TEST_P(RelayOnServer, NeverTruncatesAMessageAtThePacketLimit) {
  if (GetParam() != Product::mariadb) GTEST_SKIP() << "only MariaDB and MySQL have this limit";
  create_tables();
  query_(insert("a", "a1"));
  query_("update vow_outbox set payload = repeat('x', 300000)");

  const std::string limit = query_("select @@global.max_allowed_packet");
  const ScopeExit restore([&] { query_("set global max_allowed_packet = " + limit); });
  query_("set global max_allowed_packet = 524288");

  start();
  if (query_("select version() like '%MariaDB%'") == "1") {
    EXPECT_TRUE(is_blocked("a1", "max_allowed_packet"));
    EXPECT_TRUE(sink_->messages().empty());
  } else {
    // MySQL does not apply the limit to the result of HEX().
    EXPECT_TRUE(receives(std::string(300'000, 'x')));
  }
}

class RelayOnPostgres : public RelayOnServer {
 protected:
  RelayOnPostgres() { create_tables(); }

  // Returns the time of the fastest of several polls.
  [[nodiscard]] static std::chrono::nanoseconds time_polls(sql::Outbox& outbox, int count) {
    auto fastest = std::chrono::nanoseconds::max();
    for (int i = 0; i < count; ++i) {
      const auto begin = std::chrono::steady_clock::now();
      EXPECT_EQ(poll_ids(outbox), "");
      fastest = std::min(fastest, std::chrono::steady_clock::now() - begin);
    }
    return fastest;
  }
  void start_without_resource(const std::string& dsn) {
    relay_.emplace(client_, "orders",
                   std::make_unique<postgres::Server>(connect_to(dsn), postgres::options()),
                   std::vector<route>{{"orders", sink_}});
  }
  void set_standbys(const std::string& names) const {
    query_("alter system set synchronous_standby_names = '" + names + "'");
    query_("select pg_reload_conf()");
  }
};
INSTANTIATE_TEST_SUITE_P(In, RelayOnPostgres, ::testing::Values(Product::postgres), product_name);

TEST_P(RelayOnPostgres, RefusesASequenceThatCaches) {
  query_("alter table vow_outbox alter seq set cache 20");
  query_(insert("a", "a1"));
  start();

  EXPECT_TRUE(fails_with("ALTER SEQUENCE vow_outbox_seq_seq CACHE 1"));
  EXPECT_EQ(sink_->received(), "");
}

TEST_P(RelayOnPostgres, SkipsDeadRowsBehindAPreparedBranch) {
  prepare(insert("a", "a1"));
  query_(insert("b", "dead"));
  double_rows(16);
  query_("delete from vow_outbox where id = 'dead'");

  const auto first = std::min(time_polls(*claim_outbox(), 1), time_polls(*claim_outbox(), 1));
  const auto outbox = claim_outbox();
  EXPECT_LT(3 * time_polls(*outbox, 50), first);

  commit_prepared();
  EXPECT_EQ(poll_ids(*outbox), "a1");
}

TEST_P(RelayOnPostgres, SendsNothingThatTheStandbyLacks) {
  start();
  ASSERT_TRUE(eventually([&] { return sink_->opened > 0; }));

  // The setting takes effect asynchronously, so wait until a commit blocks.
  const std::string cancel_waits =
      "select count(pg_cancel_backend(pid)) from pg_stat_activity where wait_event = 'SyncRep' and query "
      "like ";
  std::future<void> probing;
  std::atomic<bool> has_blocked{false};
  {
    const ScopeExit restore([&] {
      has_blocked = true;
      set_standbys("");
    });
    set_standbys("absent");
    probing = std::async(std::launch::async, [&] {
      while (!has_blocked) writer_("select pg_logical_emit_message(true, 'probe', '')");
    });
    ASSERT_TRUE(becomes(
        [&] { return query_("select count(*) from pg_stat_activity where wait_event = 'SyncRep'"); }, "1"));
    has_blocked = true;

    query_("set local synchronous_commit = local; " + insert("a", "a1"));
    ASSERT_TRUE(becomes([&] { return query_(cancel_waits + "'%vow_fence%'"); }, "1"));
    EXPECT_TRUE(fails_with("VOW-5086"));
    EXPECT_EQ(sink_->received(), "");
  }
  EXPECT_TRUE(receives("a1"));
}

TEST_P(RelayOnPostgres, WorksThroughPgBouncer) {
  const testing::PgBouncer pooler(postgres_server(), 2, testing::service_user);
  start_without_resource(pooler.dsn(location_));
  query_(insert("a", "a1"));
  query_(insert("a", "unrouted", "invoices"));

  EXPECT_TRUE(receives("a1"));
  EXPECT_TRUE(is_blocked("unrouted", "no route"));
  EXPECT_TRUE(becomes([&] { return rows(); }, "1"));
  relay_.reset();
}

TEST_P(RelayOnPostgres, NeedsOnlyItsTablesAndSendsNothingThatItCannotDelete) {
  query_("create role relay login");
  query_("grant select, update on vow_outbox to relay");
  query_("grant select, insert, update on vow_fence to relay");
  query_(insert("a", "a1"));
  start_without_resource(location_ + " user=relay");
  EXPECT_TRUE(fails_with("permission denied"));

  query_("grant delete on vow_outbox to relay");
  EXPECT_TRUE(drains());
  EXPECT_EQ(sink_->received(), "a1");
}

TEST_P(RelayOnPostgres, ReportsADeleteWithoutEffect) {
  query_("create function keep() returns trigger language plpgsql as 'begin return null; end'");
  query_("create trigger keep before delete on vow_outbox for each row execute function keep()");
  query_(insert("a", "a1"));
  start();
  EXPECT_TRUE(fails_with("rows were not deleted"));
}

}  // namespace
}  // namespace vow::relay_test
