// Fixed schedules for the relay's rules (docs/internals/relay.md) that apply to every database.
#include <stdexcept>
#include <thread>

#include "common/types/xid.h"
#include "tests/relay/fixture.h"
#include "tests/support/retrying.h"

namespace vow::relay_test {
namespace {

constexpr const char* relay_token = "select token from vow_fence where name = 'relay/orders'";
constexpr const char* take_over =
    "update vow_fence set token = token + 1000000000000 where name = 'relay/orders'";

class RelayTest : public RelayFixture {
 protected:
  RelayTest() { create_tables(); }

  // Makes the sink reject the payload "bad" while `is_failing_` is set.
  void reject_bad(delivery::result outcome = delivery::result::rejected) {
    sink_->respond = [this, outcome](const message& item) {
      if (is_failing_ && item.payload == "bad") return delivery{outcome, "billing responded with 422"};
      return delivery{delivery::result::delivered};
    };
  }

  std::atomic<bool> is_failing_{true};
  const SqlSession other_ = session();  // for the sink's thread
};
INSTANTIATE_TEST_SUITE_P(In, RelayTest,
                         ::testing::Values(Product::postgres, Product::mariadb, Product::sqlite),
                         product_name);

TEST_P(RelayTest, DeliversOnePhaseCommitsButNoRollback) {
  start();
  tx undone = client_.begin("undone");
  orders_->publish(undone, "orders", "a", "undone");
  client_.rollback(undone);

  const std::string key = "it's \\ \xf0\x9f\x94\x92";
  const std::string payload("\0\xff'\\", 4);
  const std::string id = client_.run("place", [&](tx& txn) {
    return orders_->publish(txn, "orders", key, payload, {{"Tenant", "\xc3\xa9"}});
  });

  ASSERT_TRUE(receives(payload));
  ASSERT_TRUE(drains());
  const message first = sink_->messages().at(0);
  EXPECT_EQ(first.id, id);
  EXPECT_EQ(first.topic, "orders");
  EXPECT_EQ(first.key, key);
  EXPECT_THAT(first.headers, ::testing::Contains(message_headers::value_type("tenant", "\xc3\xa9")));
  EXPECT_LT(std::chrono::abs(std::chrono::system_clock::now() - first.created_at), std::chrono::minutes(10));
  EXPECT_EQ(relay_->status().delivered, 1U);
}

TEST_P(RelayTest, WaitsForTheOtherBranch) {
  resource stock(client_, "stock", sqlite::open(sqlite::linked, directory_.path() + "/stock.db", {}));
  const auto nothing = [](const branch_info&, std::string&) {};
  const auto confirm = [&](const branch_info&, std::string&) {
    if (is_failing_) throw std::runtime_error("the warehouse is down");
  };
  const action reserve = stock.hooks("reserve", nothing, confirm, nothing);

  const std::string xid = client_.run("place", retrying, [&](tx& txn) {
    reserve(txn);
    orders_->publish(txn, "orders", "a", "a1");
    return txn.xid();
  });
  ASSERT_TRUE(becomes([&] { return rows(); }, "1"));
  query_(insert("a", "a2"));
  query_(insert("b", "b1"));
  start();
  ASSERT_TRUE(receives("b1"));

  const auto later = [&](const std::string& query) {
    return [this, query] {
      cluster_.advance(std::chrono::milliseconds(100));
      return query_(query);
    };
  };
  EXPECT_TRUE(becomes(later("select max(error) from vow_outbox"),
                      HasSubstr("waiting for the branches of transaction " + xid)));
  EXPECT_EQ(sink_->received(), "b1");

  is_failing_ = false;
  EXPECT_TRUE(becomes(later("select count(*) from vow_outbox"), "0"));
  EXPECT_EQ(sink_->received(), "b1 a1 a2");
}

TEST_P(RelayTest, BlocksAMessageOfAnotherCluster) {
  std::string xid = client_.begin("sample").xid();
  const std::uint32_t cluster_id = txn::parse_xid(xid)->cluster_id;
  xid[3] = xid[3] == '1' ? '2' : '1';
  query_(insert("a", "a1"));
  query_("update vow_outbox set xid = '" + xid + "'");
  query_(insert("b", "b1"));
  start();

  // The message shows that the unbound outbox may belong to that cluster.
  ASSERT_TRUE(fails_with("the outbox is not bound yet"));
  EXPECT_EQ(sink_->received(), "");

  query_(fmt::format("insert into vow_fence (name, token) values ('vow/outbox_cluster', {})", cluster_id));
  EXPECT_TRUE(is_blocked("a1", "not among the relay's endpoints"));
  EXPECT_TRUE(receives("b1"));
}

TEST_P(RelayTest, LeavesTheOutboxOfAnotherClusterAlone) {
  if (GetParam() == Product::sqlite) GTEST_SKIP() << "a process may open a SQLite file only once";

  start();
  query_(insert("a", "a1"));
  ASSERT_TRUE(drains());
  relay_.reset();
  const std::string token = query_(relay_token);
  query_(insert("a", "a2"));

  testing::cluster staging;
  client staging_client(staging.options("staging"));
  const auto staging_sink = std::make_shared<ScriptedSink>();
  {
    const relay stray(staging_client, "orders", open_database(location_),
                      {{.topics = "*", .sink = staging_sink}});
    const auto settled = [&] { return stray.status().is_active ? "active" : stray.status().error; };
    ASSERT_TRUE(becomes(settled, ::testing::Ne("")));
    EXPECT_THAT(settled(), HasSubstr("the outbox is bound to cluster"));
  }
  EXPECT_EQ(staging_sink->received(), "");
  EXPECT_EQ(query_(relay_token), token);

  start();
  EXPECT_TRUE(receives("a1 a2"));
}

TEST_P(RelayTest, BlocksOnlyTheRejectedKeyUntilItsMessageIsDropped) {
  query_(insert("a", "more"));
  double_rows(10);
  query_("update vow_outbox set id = 'bad', payload = 'bad' where seq = 1");
  query_(insert("A", "other-key"));
  query_(insert("a", "other-topic", "invoices"));
  reject_bad();
  start();

  ASSERT_TRUE(receives("other-key other-topic"));
  ASSERT_TRUE(is_blocked("bad", "billing responded with 422"));
  EXPECT_EQ(query_("select count(error) from vow_outbox"), "1");
  EXPECT_TRUE(eventually([&] { return relay_->status().blocked_keys == 1; }));

  query_("delete from vow_outbox where seq = 1");
  ASSERT_TRUE(drains());
  EXPECT_EQ(sink_->messages().size(), 1'025U);
  EXPECT_TRUE(eventually([&] { return relay_->status().blocked_keys == 0; }));
}

TEST_P(RelayTest, BlocksRejectedAndUnroutedTopics) {
  query_(insert("a", "bad", "order-lost"));
  query_(insert("b", "behind", "order-lost"));
  query_(insert("a", "unrouted", "order"));
  query_(insert("a", "good", "order-placed"));
  sink_->respond = [&](const message& item) {
    if (is_failing_ && item.topic == "order-lost")
      return delivery{delivery::result::topic_rejected, "unknown"};
    return delivery{delivery::result::delivered};
  };
  start({{.topics = "order-*", .sink = sink_}});

  ASSERT_TRUE(receives("good"));
  EXPECT_TRUE(is_blocked("bad", "unknown"));
  EXPECT_TRUE(is_blocked("unrouted", "no route"));
  EXPECT_EQ(error_of("behind"), "");
  EXPECT_TRUE(eventually([&] { return relay_->status().blocked_topics == 2; }));

  is_failing_ = false;
  EXPECT_TRUE(becomes([&] { return rows(); }, "1"));
}

TEST_P(RelayTest, BlocksTheKeysOfInvalidRows) {
  const std::string large = GetParam() == Product::sqlite    ? "zeroblob(524289)"
                            : GetParam() == Product::mariadb ? "repeat('x', 524289)"
                                                             : "repeat('x', 524289)::bytea";
  const std::vector<std::pair<std::string, std::string>> defects{{"payload = " + large, "too large"},
                                                                 {"headers = '[1]'", "JSON object"},
                                                                 {"headers = '{\"ce-id\":\"1\"}'", "ce-id"},
                                                                 {"xid = 'none'", "xid"},
                                                                 {"topic = 'a b'", "topic"},
                                                                 {"message_key = ''", "key"}};
  for (std::size_t i = 0; i < defects.size(); ++i) {
    const std::string id = "bad" + std::to_string(i);
    query_(insert(id, id));
    query_(fmt::format("update vow_outbox set {} where id = '{}'", defects[i].first, id));
  }
  query_(insert("bad0", "behind0"));
  query_(insert("bad1", "behind1"));
  query_(insert("a", "good"));
  start();

  for (std::size_t i = 0; i < defects.size(); ++i) {
    EXPECT_TRUE(is_blocked("bad" + std::to_string(i), defects[i].second));
  }
  query_(insert("a", "last"));
  EXPECT_TRUE(receives("good last"));
}

TEST_P(RelayTest, LimitsABatchToFourMebibytes) {
  client_.run("place", [&](tx& txn) {
    for (int i = 0; i < 9; ++i) orders_->publish(txn, "orders", "a", std::string(500'000, 'x'));
  });
  sink_->on_send = [](std::span<const message> batch, const std::stop_token&) {
    EXPECT_LE(batch.size(), 8U);
  };
  start();

  ASSERT_TRUE(drains());
  EXPECT_EQ(sink_->messages().size(), 9U);
}

TEST_P(RelayTest, IsolatesSinksThatHangOrFail) {
  const auto hanging = std::make_shared<ScriptedSink>();
  hanging->on_send = [](std::span<const message>, const std::stop_token& stop) {
    eventually([&] { return stop.stop_requested(); }, std::chrono::milliseconds(5), std::chrono::minutes(5));
  };
  const auto failing = std::make_shared<ScriptedSink>();
  failing->on_send = [&](std::span<const message>, const std::stop_token&) {
    if (is_failing_) throw std::runtime_error("connection refused");
  };

  query_(insert("a", "slow", "order-slow"));
  query_(insert("a", "down1", "order-down"));
  query_(insert("b", "down2", "order-down"));
  query_(insert("a", "good", "order-placed"));
  start({{"order-slow", hanging}, {"order-d*", failing}, {"*", sink_}});

  EXPECT_TRUE(receives("good"));
  EXPECT_TRUE(is_blocked("down1", "billing is unavailable: connection refused"));
  is_failing_ = false;
  EXPECT_TRUE(becomes([&] { return failing->received(); }, "down1 down2"));
  EXPECT_GT(failing->opened, 1);
}

TEST_P(RelayTest, ClearsThePredecessorsError) {
  query_(insert("a", "bad"));
  query_("update vow_outbox set error = 'no route'");
  reject_bad(delivery::result::deferred);
  start();

  EXPECT_TRUE(becomes([&] { return error_of("bad"); }, ""));
  EXPECT_EQ(rows(), "1");
  is_failing_ = false;
  EXPECT_TRUE(receives("bad"));
}

TEST_P(RelayTest, SendsNothingIfASuccessorCameBeforeTheSinkOpened) {
  sink_->on_open = [&] {
    EXPECT_THAT(other_(relay_token), ::testing::MatchesRegex("[1-9][0-9]*")) << "the token is raised first";
    if (sink_->opened == 1) return;
    other_(take_over);
    other_(insert("a", "a2"));
  };
  query_(insert("a", "a1"));
  start();
  ASSERT_TRUE(drains());

  sink_->wants_reopening = true;
  EXPECT_TRUE(fails_with("delete the row 'relay/orders' from vow_fence"));
  EXPECT_EQ(sink_->received(), "a1");
}

TEST_P(RelayTest, DeletesNothingAfterASuccessorAndResumesAfterTheRemedy) {
  sink_->on_send = [&](std::span<const message>, const std::stop_token&) {
    if (is_failing_.exchange(false)) other_(take_over);
  };
  query_(insert("a", "a1"));
  start();

  ASSERT_TRUE(fails_with("has the higher token"));
  EXPECT_EQ(rows(), "1");

  query_("delete from vow_fence where name = 'relay/orders'");
  EXPECT_TRUE(receives("a1 a1"));
  EXPECT_TRUE(drains());
  EXPECT_EQ(relay_->status().error, "");
}

TEST_P(RelayTest, RefusesAnOutboxOfAnotherResourceName) {
  query_("insert into vow_fence (name, token) values ('relay/sales', 1)");
  query_(insert("a", "a1"));
  start();

  EXPECT_TRUE(fails_with("relay/sales uses the same outbox"));
  EXPECT_EQ(query_("select count(*) from vow_fence"), "1") << "a second row would stop the other relay too";
  EXPECT_EQ(sink_->received(), "");
}

TEST_P(RelayTest, HandsOverToAStandby) {
  start();
  ASSERT_TRUE(eventually([&] { return relay_->status().is_active; }));

  const auto second = std::make_shared<ScriptedSink>();
  const auto forward = [&](const message& item) { (void)second->send({&item, 1}, {}); };
  const relay standby(*orders_, {{.topics = "orders", .sink = make_sink("mailer", forward)}});
  query_(insert("a", "a1"));
  ASSERT_TRUE(drains());
  EXPECT_FALSE(standby.status().is_active);

  relay_.reset();
  query_(insert("a", "a2"));
  EXPECT_TRUE(becomes([&] { return second->received(); }, "a2"));
}

TEST_P(RelayTest, StartsWhileABranchIsPrepared) {
  const std::string stock_path = directory_.path() + "/stock.db";
  resource stock(client_, "stock", sqlite::open(sqlite::linked, stock_path, {}));
  query_(insert("b", "b1"));

  // The commit request follows the prepares.
  cluster_.delay(testing::request::commit, std::chrono::milliseconds(300));
  std::jthread writer([&] {
    client_.run("place", retrying, [&](tx& txn) {
      orders_->publish(txn, "orders", "a", "a1");
      EXPECT_TRUE(stock.once(txn, "shop", "1"));
    });
  });
  ASSERT_TRUE(eventually([&] { return cluster_.pending_faults() == 0; }));
  start();

  EXPECT_TRUE(receives("b1 a1"));
  EXPECT_TRUE(drains());
}

TEST(RelayRoutes, MustHaveASinkAndAValidPattern) {
  const testing::cluster cluster;
  client app(cluster.options());
  resource mail(app, "mail");
  const auto mailer = make_sink("mailer", [](const message&) {});
  for (const route& item :
       {route{"", mailer}, route{"a*b", mailer}, route{"**", mailer}, route{"a", nullptr}}) {
    EXPECT_THROW(relay(mail, std::vector{item}), misuse) << item.topics;
  }
}

}  // namespace
}  // namespace vow::relay_test
