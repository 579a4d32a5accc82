// Tests publish() and once() where only the C++ SDK can call them. tests/clients/conformance covers the rest.
#include <gmock/gmock.h>

#include "participant-sdk/cpp/databases/sql/values.h"
#include "tests/sdk/client/fixture.h"
#include "tests/sdk/databases/rows/all_databases.h"

namespace vow::sdk {
namespace {

// Returns the code of the error that the transaction fails with, or "committed".
std::string result_of_run(client& app, const std::function<void(tx&)>& body) {
  try {
    app.run("work", {.retry = retry::never()}, body);
    return "committed";
  } catch (const error& cause) {
    return cause.code();
  }
}

template <class Database>
class MessagesTest : public ClusterFixture {
 protected:
  void add_a_cent(tx& txn) { Database::query(prices_->enlist(txn), "update price set cents = cents + 1"); }
  [[nodiscard]] std::string cents() const { return in_.outside("select max(cents) from price"); }
  [[nodiscard]] std::string count(const std::string& from) const {
    return in_.outside("select count(*) from " + from);
  }

  Database in_;
  client client_{options()};
  std::unique_ptr<typename Database::resource> prices_ = in_.serve(client_);
};
TYPED_TEST_SUITE(MessagesTest, Databases, NameOfDatabase);

TYPED_TEST(MessagesTest, CommitInOnePhaseAndNameNoXidWithoutCoordinator) {
  client_options nowhere = this->options();
  nowhere.endpoints = {"127.0.0.1:1"};
  nowhere.coordinator_timeout = std::chrono::milliseconds(100);
  client alone(nowhere);
  this->prices_.reset();
  const auto db = this->in_.serve(alone);
  db->saga_step("creates-vow-branch", [](auto&&, const branch_info&, std::string&) {});

  alone.run("work", [&](tx& txn) { db->publish(txn, "price", "tea", ""); });

  // The relay would block the message forever, because no cluster knows the xid.
  EXPECT_EQ(this->count("vow_outbox where xid is null"), "1");
  EXPECT_EQ(this->count("vow_branch where kind = 'onephase'"), "1");
}

TYPED_TEST(MessagesTest, CreateTablesAfterTheBranchHasReadAndWritten) {
  const auto work = [&](tx& txn) {
    TypeParam::query(this->prices_->enlist(txn), "select max(cents) from price");
    this->add_a_cent(txn);
    this->prices_->publish(txn, "price", "tea", "1");
    EXPECT_TRUE(this->prices_->once(txn, "shop", "1"));
    EXPECT_FALSE(this->prices_->once(txn, "shop", "1"));
  };
  EXPECT_EQ(result_of_run(this->client_, work), "committed");
  EXPECT_EQ(this->count("vow_outbox"), "1");
  EXPECT_EQ(this->count("vow_fence"), "0");
}

TYPED_TEST(MessagesTest, AreRejectedInReadOnlyBranchesAndHooksEvenIfCaught) {
  const auto read = [&](tx& txn) {
    (void)this->prices_->enlist(txn, access_mode::read_only);
    EXPECT_THROW(this->prices_->publish(txn, "price", "tea", ""), misuse);
  };
  EXPECT_EQ(result_of_run(this->client_, read), "VOW-5065");

  const auto prepare = [&](const branch_info& info, std::string&) {
    EXPECT_THROW((void)this->prices_->once(info, "shop", "1"), misuse);
  };
  const auto nothing = [](const branch_info&, std::string&) {};
  const action mail = this->prices_->hooks("mail", prepare, nothing, nothing);
  EXPECT_EQ(result_of_run(this->client_, [&](tx& txn) { mail(txn); }), "VOW-5065");
}

TYPED_TEST(MessagesTest, CommitWithTheTransactionOfASagaStep) {
  int attempts = 0;
  this->prices_->saga_transaction("raise", [&](tx& txn, const branch_info& info, std::string&) {
    this->add_a_cent(txn);
    this->prices_->publish(txn, "price", "tea", "");
    // `info` has no local transaction. Its error fails the first attempt.
    if (++attempts == 1) {
      EXPECT_THROW(this->prices_->publish(info, "price", "tea", ""), misuse);
    }
  });

  const saga_status started = this->client_.start_saga(
      R"({"name": "raise", "steps": [{"name": "raise", "call": "prices/raise", "pivot": true}]})");
  EXPECT_EQ(this->client_.wait_for_saga(started.id, std::chrono::seconds(60)).state, saga_state::completed);

  EXPECT_EQ(attempts, 2);
  EXPECT_EQ(this->cents(), "1");
  EXPECT_EQ(this->count("vow_outbox"), "1");
}

using MessagesOnMariadb = MessagesTest<InMariadb>;

TEST_F(MessagesOnMariadb, DoNotDependOnTheCharacterSetOrSqlMode) {
  std::string payload;
  while (payload.size() < std::size_t{512} * 1024) payload += static_cast<char>(payload.size());

  client_.run("work", [&](tx& txn) {
    InMariadb::query(prices_->enlist(txn), "set names gbk, sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES'");
    prices_->publish(txn, "price", "\xe2\x82\xac\\'", payload, {{"Note", "\xf0\x9f\x94\x92"}});
  });

  EXPECT_EQ(in_.outside("select hex(message_key) from vow_outbox"), "E282AC5C27");
  EXPECT_EQ(in_.outside("select headers from vow_outbox"), R"({"note":"\ud83d\udd12"})");
  EXPECT_TRUE(in_.outside("select lower(hex(payload)) from vow_outbox") == sql::to_hex(payload));
}

class MessagesOnSqlite : public MessagesTest<InSqlite> {
 protected:
  void publish(tx& txn, const std::string& text) {
    prices_->publish(txn, "price", "tea", text);
    EXPECT_TRUE(prices_->once(txn, "shop", text));
  }
  // Returns a transaction whose branch has published and is prepared.
  tx prepare_message(const std::string& text) {
    tx caller = client_.begin("caller");
    call request = caller.call();
    request.complete(client_.serve("part", request.headers(), [&](tx& txn) { publish(txn, text); }).headers);
    return caller;
  }
  [[nodiscard]] std::string outbox() const {
    return in_.outside(
        "select coalesce(group_concat(seq || cast(payload as text), ' '), '') from vow_outbox");
  }
};

TEST_F(MessagesOnSqlite, CanBeDeletedButNotOvertakenWhileABranchIsPrepared) {
  client_.run("first", [&](tx& txn) { publish(txn, "a"); });
  tx second = prepare_message("b");
  EXPECT_EQ(outbox(), "1a");

  // An insert would take the position of the prepared row.
  EXPECT_ANY_THROW(
      in_.outside("insert into vow_outbox values (null, 'i', 't', 'k', '', null, null, 0, null)"));
  EXPECT_ANY_THROW(in_.outside("insert into vow_inbox values ('shop', 'b', 0, 0)"));
  in_.outside("update vow_outbox set error = 'rejected'; delete from vow_outbox; delete from vow_inbox");
  client_.commit(second);
  EXPECT_EQ(outbox(), "2b");
  EXPECT_EQ(count("vow_inbox"), "1");

  // A position that the relay has seen is never reused.
  in_.outside("delete from vow_outbox");
  tx third = prepare_message("c");
  client_.rollback(third);
  client_.run("fourth", [&](tx& txn) { publish(txn, "d"); });
  EXPECT_EQ(outbox(), "3d");
}

// The relay could delete such a row before the commit, which would then be stuck.
TEST_F(MessagesOnSqlite, CannotBeChangedByABranch) {
  for (const char* statement : {"update vow_outbox set error = null", "delete from vow_inbox"}) {
    const auto work = [&](tx& txn) { sqlite::run(prices_->enlist(txn), statement); };
    EXPECT_THAT([&] { client_.run("work", work); },
                ::testing::ThrowsMessage<error>(::testing::HasSubstr("belongs to Vow")));
  }
}

}  // namespace
}  // namespace vow::sdk
