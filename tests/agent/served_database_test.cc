// The agent's guards against finishing a branch in the wrong database. The tests pass the commands themselves, and the
// monitor checks only once, so that no result depends on a race.
#include "agent/serving/served_database.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "tests/support/eventually.h"
#include "tests/support/postgres_server.h"
#include "tests/support/service_user.h"

#include "vow/testing.h"

namespace vow::agent {
namespace {

using ::testing::HasSubstr;

class ServedDatabaseTest : public ::testing::Test {
 protected:
  // An agent with a database of its own.
  struct Process {
    Process(testing::cluster& cluster, testing::PostgresServer& server)
        : database(server.new_service_database()),
          dsn(testing::PostgresServer::as_service(server.dsn(database))),
          owner(make_agent_client(cluster.options(database))),
          served(owner, "orders", *parse_database_url(server.url(database, testing::service_user)),
                 {.check_interval = std::chrono::hours(1)}) {}

    [[nodiscard]] bool has_status(const ::testing::Matcher<std::string>& expected) const {
      return eventually([&] { return expected.Matches(served.status().error); });
    }
    std::string query(const std::string& statement) const { return testing::query_postgres(dsn, statement); }

    const std::string database;
    const std::string dsn;
    client owner;
    ServedDatabase served;
  };

  // Returns the error, or "done".
  std::string commit_branch(Process& agent) const {
    wire::Command command;
    command.xid = branch_.xid;
    command.resource = "orders";
    command.action = wire::Action::commit;
    command.preparation.branch = branch_.branch;
    command.preparation.nonce = static_cast<std::int64_t>(branch_.nonce);

    try {
      wire::Report report;
      return agent.served.try_execute(command, report) ? "done" : "not executed";
    } catch (const std::exception& failure) {
      return failure.what();
    }
  }

  testing::PostgresServer server_;
  testing::cluster cluster_;
  client initiator_{cluster_.options("initiator")};
  const preparation branch_{initiator_.begin("order").xid(), "a", 7};
};

TEST_F(ServedDatabaseTest, ExecutesNoCommandInADatabaseThatTheClusterHasRejected) {
  const Process original(cluster_, server_);
  ASSERT_TRUE(original.has_status(""));
  Process stray(cluster_, server_);
  ASSERT_TRUE(stray.has_status(HasSubstr("VOW-5170")));
  stray.query(fmt::format("begin; prepare transaction '{}'", branch_.name()));

  EXPECT_THAT(commit_branch(stray), HasSubstr("no longer serves"));
  EXPECT_EQ(stray.query("select gid from pg_prepared_xacts"), branch_.name());
}

TEST_F(ServedDatabaseTest, ProbesOnlyWhileTheDatabaseHasTheAcceptedTableId) {
  Process agent(cluster_, server_);
  ASSERT_TRUE(agent.has_status(""));
  agent.query(fmt::format("insert into vow_xa values ({}, {}, 0)", sql::marker_key("orders", branch_),
                          branch_.nonce));
  EXPECT_EQ(commit_branch(agent), "done");

  // The URL now leads to another database, and the monitor has yet to notice.
  agent.query("update vow_branch set nonce = nonce + 1 where branch = 'id'");
  EXPECT_NE(commit_branch(agent), "done");
  EXPECT_EQ(agent.query("select sum(probes) from vow_xa"), "1");
}

}  // namespace
}  // namespace vow::agent
