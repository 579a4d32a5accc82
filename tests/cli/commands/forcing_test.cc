// The conditions that the leader checks before it forces a branch or changes a restored saga.
#include <fstream>
#include <optional>

#include "cli/client/api_client.h"
#include "tests/cli/database_fixture.h"
#include "tests/cli/json_view.h"
#include "tests/support/eventually.h"

#include "vow/client.h"

namespace vow::cli {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

class Forcing : public DatabaseServersTest {
 protected:
  static constexpr std::chrono::milliseconds interval{50};

  CliResult run(std::vector<std::string> words) {
    return run_vow(std::move(words), {{"VOW_ENDPOINTS", "vow://" + cluster_.address()}});
  }
  // Repeats `vow tx show` until its output contains `text`, and returns the last output.
  std::string show_with(const std::string& xid, const std::string& text) {
    std::string out;
    const auto has_text = [&] {
      return (out = run({"tx", "show", xid}).out).find(text) != std::string::npos;
    };
    EXPECT_TRUE(eventually(has_text, interval)) << text << " is not in:\n" << out;
    return out;
  }
  // Starts a service whose role may use all tables, but may not finish the branches that the test has prepared.
  void start_service_with_another_role() {
    const std::string role = "moved_" + query_postgres("select current_database()");
    query_postgres("create role " + role + " login; grant all on schema public to " + role +
                   "; grant all on all tables in schema public to " + role);

    client_options options;
    options.endpoints = {cluster_.address()};
    options.recovery_interval = std::chrono::milliseconds(500);
    options.recovery_age = std::chrono::milliseconds(100);
    client_.emplace(options);
    resource_.emplace(*client_, "unserved",
                      [url = postgres_url(role)] { return std::make_unique<pqxx::connection>(url); });
  }
  // Starts a saga, and restores the cluster from a backup that contains it. Returns the saga's ID.
  std::string restore_with_saga() {
    const std::string file = directory_.path() + "/order.json";
    const std::string backup = directory_.path() + "/backup";
    std::ofstream(file) << R"({"name": "order", "steps": [{"name": "nap", "sleep": "1h"}]})";
    std::string saga = Json::parse(run({"saga", "start", file, "-o", "json"}).out).text("saga");
    EXPECT_EQ(run({"backup", "save", backup}).exit, Exit::ok);

    cluster_.replace_data([&](const std::string& data, const std::string& peer) {
      const CliResult restored = run_vow({"backup", "restore", "--from", backup, "--node.data", data,
                                          "--peer.listen", peer, "--reason", "test"});
      EXPECT_EQ(restored.exit, Exit::ok) << restored.err;
    });
    return saga;
  }
  void leave_recovery_mode() {
    wire::FinishRecoveryRequest request;
    request.holders_stopped = true;
    request.operator_name = "ann";
    request.reason = "test";
    const Client api_client({*parse_node_addresses("vow://" + cluster_.address())});
    (void)api_client.call("cannot leave recovery mode", calls::finish_recovery, request);
  }

  const vow::testing::TemporaryDirectory directory_{vow::testing::TemporaryDirectory::Location::memory};
  TestCluster cluster_;
  std::optional<client> client_;
  std::optional<postgres::resource> resource_;
};

TEST_F(Forcing, ShowsWhyABranchWithoutAVoteCannotRollBack) {
  const preparation branch = cluster_.new_preparation();
  prepare_in_postgres(branch);
  cluster_.roll_back(branch);
  start_service_with_another_role();

  EXPECT_THAT(show_with(branch.xid, "permission denied"),
              AllOf(HasSubstr("Blocked on: branch a of unserved"), Not(HasSubstr("vow tx force-branch"))));
}

TEST_F(Forcing, ResolveRejectsABranchWhileItIsPrepared) {
  const preparation branch = cluster_.new_preparation();
  prepare_in_postgres(branch);
  cluster_.commit({branch});
  start_service_with_another_role();
  const auto is_reported = [&] {
    return run({"tx", "show", branch.xid, "-o", "json"}).out.find("still_prepared") != std::string::npos;
  };
  ASSERT_TRUE(eventually(is_reported, interval));

  const std::vector<std::string> resolve{"tx",          "force-branch", branch.xid, "a",
                                         "--committed", "--reason",     "test"};
  EXPECT_THAT(run(resolve).err, HasSubstr("branch a is still prepared in unserved"));

  // The branch is lost now, so only an operator can end the retries.
  query_postgres("rollback prepared '" + branch.name() + "'");
  EXPECT_TRUE(eventually([&] { return run(resolve).exit == Exit::ok; }, interval));
}

TEST_F(Forcing, RestoredSagaCannotChangeInRecoveryMode) {
  const std::string saga = restore_with_saga();
  EXPECT_THAT(run({"saga", "show", saga}).out, HasSubstr("After `vow recover finish`"));
  for (const char* const action : {"resume", "abort", "force"})
    EXPECT_THAT(run({"saga", action, saga, "--reason", "test"}).err, HasSubstr("could run twice")) << action;
  EXPECT_THAT(run({"saga", "skip", saga, "nap", "--reason", "test"}).err, HasSubstr("could run twice"));

  leave_recovery_mode();
  EXPECT_EQ(run({"saga", "skip", saga, "nap", "--reason", "test"}).exit, Exit::ok);
  EXPECT_EQ(run({"saga", "resume", saga, "--reason", "test"}).exit, Exit::ok);
}

}  // namespace
}  // namespace vow::cli
