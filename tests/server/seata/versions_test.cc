// The responses that depend on a client's language and version (docs/internals/formats/seata.md).
#include "tests/server/seata/cluster.h"

namespace vow::seata_client {
namespace {

struct JavaClient {
  const char* version;
  const char* extra;
  int fail_fast_code;
};

constexpr JavaClient java_clients[] = {
    {"1.3.0", "", 2},
    {"1.4.2", "vgroup=default\n", 2},
    {"1.5.0", "vgroup=default\n", 19},
    {"1.8.0", "vgroup=default\n", 19},
    {"1.10.0", "vgroup=default\n", 19},
    {"2.0.0", "vgroup=default\n", 20},
    {"2.6.0-SNAPSHOT", "vgroup=default\n", 20},
    {"${project.version}", "vgroup=default\n", 20},
};

class SeataVersions : public ::testing::Test, protected Application {
 protected:
  SeataVersions() : Application(1) {}

  std::unique_ptr<Client> connect(const std::vector<std::string>& registrations) {
    auto client = std::make_unique<Client>(cluster_.port(node_));
    for (const std::string& registration : registrations) EXPECT_TRUE(client->call(registration).ok);
    return client;
  }
  // Returns a transaction that is rolling back, and keeps `account_row` locked.
  std::string start_rollback() {
    std::string xid = begin_with(account_row);
    initiator_->send(body::rollback(xid));
    (void)participant_->next_command();
    return xid;
  }
  // Returns the code of a conflict that the client cannot wait for. Requires start_rollback().
  int conflict_code(Client& client) {
    const Branch branch{.rows = account_row.rows, .data = R"({"autoCommit":false})"};
    return client.call(body::register_branch(initiator_->begin(), branch)).code;
  }
};

TEST_F(SeataVersions, FailFastConflictHasACodeThatTheClientKnows) {
  start_rollback();
  for (const JavaClient& java : java_clients) {
    const auto client = connect({body::register_participant("billing", "billing-db", java.version)});
    EXPECT_EQ(conflict_code(*client), java.fail_fast_code) << java.version;
  }
}

TEST_F(SeataVersions, JavaClientGetsTheWrongTypeUnlessItsRequestHasSucceeded) {
  const std::string native = cluster_.call("POST", "/v1/transactions", R"({"timeout_s":60})").member("xid");
  const std::string rolling_back = start_rollback();

  for (const JavaClient& java : java_clients) {
    SCOPED_TRACE(java.version);
    const auto client = connect({body::register_initiator("orders", java.extra, java.version)});
    const std::string committed = client->begin(), rolled_back = client->begin();
    EXPECT_EQ(client->call(body::commit(committed)).type, message_type::commit_result);
    EXPECT_EQ(client->call(body::rollback(rolled_back)).type, message_type::rollback_result);

    for (const std::string& xid : {rolled_back, rolling_back, native, std::string("10.0.0.1:8091:4711")})
      EXPECT_EQ(client->call(body::commit(xid)).type, message_type::rollback_result) << xid;
    for (const std::string& xid : {committed, native, std::string("10.0.0.1:8091:4711")})
      EXPECT_EQ(client->call(body::rollback(xid)).type, message_type::commit_result) << xid;
    EXPECT_EQ(client->call(body::report_saga(committed)).type, message_type::commit_result);

    // Clients before 1.5 send every request in a batch without ids.
    const Message batch = client->call(body::batch({body::commit(rolled_back), body::rollback(committed)}));
    ASSERT_EQ(batch.parts.size(), 2u);
    EXPECT_EQ(batch.parts[0].type, message_type::rollback_result);
    EXPECT_EQ(batch.parts[1].type, message_type::commit_result);
  }
}

// seata-go announces another version for each role, and registers them concurrently on one connection.
TEST_F(SeataVersions, GoClientKeepsItsValuesInBothOrdersOfRegistration) {
  const std::string as_initiator = body::register_initiator("shipping", "", "1.1.0");
  const std::string as_participant = body::register_participant("shipping", "shipping-db", "1.5.2");
  const std::string rolling_back = start_rollback();

  for (const auto& client :
       {connect({as_initiator, as_participant}), connect({as_participant, as_initiator})}) {
    EXPECT_EQ(conflict_code(*client), exception_code::lock_conflict_no_retry);
    EXPECT_EQ(client->call(body::commit(rolling_back)).type, message_type::commit_result);
    EXPECT_EQ(client->call(body::rollback("10.0.0.1:8091:4711")).type, message_type::rollback_result);
  }
}

}  // namespace
}  // namespace vow::seata_client
