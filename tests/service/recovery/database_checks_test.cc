// Tests the checks by which a cluster tells a resource's database from others (docs/protocol.md).
#include "tests/service/coordinator_fixture.h"

namespace vow::services {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class DatabaseChecksTest : public NodeCoordinatorTest {
 protected:
  // A process, which remembers the last position that it has stored if it is an agent.
  struct Process {
    Reporter reporter;
    std::string role{};
    wire::DatabaseState stored{};
    bool was_accepted = false;
  };

  explicit DatabaseChecksTest(const CoordinatorOptions& config = options(), std::uint32_t cluster_version = 3)
      : NodeCoordinatorTest(config, cluster_version) {
    original.table_id = 7;
    node.advance(5'000);
    EXPECT_TRUE(is_accepted(service, original));
    run_agent(3);
  }

  wire::CheckDatabaseResponse check(Process& process, wire::DatabaseState& database) {
    wire::CheckDatabaseRequest request;
    request.resource = "a";
    request.process = fmt::format("process{}{}", static_cast<int>(process.reporter), process.role);
    request.is_agent = process.reporter == Reporter::agent;
    request.is_stateless = process.reporter == Reporter::stateless;
    request.stored = process.stored;
    request.was_accepted = process.was_accepted;
    const wire::CheckDatabaseResponse first = *coordinator().sessions().check_database({request});

    const bool is_current =
        database.table_id == first.expected.table_id && database.position >= first.expected.position;
    if (is_current && first.next_position > database.position) {
      database.position = first.next_position;
      request.stored = process.stored = database;
    }

    request.role = process.role;
    request.is_superuser = process.role == "postgres";
    request.__set_expected(first.expected);
    request.__set_found(database);
    return *coordinator().sessions().check_database({request});
  }
  bool is_accepted(Process process, wire::DatabaseState& database) {
    return !check(process, database).__isset.wrong_database;
  }
  void run_agent(int seconds) {
    for (int n = 0; n < seconds; ++n) {
      EXPECT_EQ(check(agent, original).wrong_database, "");
      node.advance(1'000);
    }
  }

  // Returns the error, or "done".
  std::string adopt(wire::DatabaseState& database, std::int64_t new_table_id) {
    wire::AdoptDatabaseRequest request;
    request.resource = "a";
    std::string message;
    const auto send = [&] {
      coordinator().admin().adopt_database(request,
                                           [&](const Result<wire::AdoptDatabaseResponse, Error>& result) {
                                             message = result ? "done" : result.error().message;
                                             if (result && !request.__isset.found) {
                                               request.__set_expected(result->expected);
                                               request.__set_found(database);
                                               request.found.table_id = new_table_id;
                                               request.found.position = result->next_position;
                                             }
                                           });
      node.turn();
    };
    send();
    send();
    if (message == "done") database = request.found;
    return message;
  }
  std::string acknowledge() {
    std::string message;
    coordinator().admin().acknowledge_findings(
        "a", [&](const Result<void, Error>& result) { message = result ? "done" : result.error().message; });
    node.turn();
    return message;
  }
  std::string retire() {
    std::string message;
    coordinator().admin().retire_resource(
        "a", [&](const Result<void, Error>& result) { message = result ? "done" : result.error().message; });
    node.turn();
    return message;
  }

  wire::ReconcileResponse scan_as_agent(const std::string& working_tables = {}) {
    ReconcileRequest request;
    request.scan.resource = "a";
    request.scan.table_id = original.table_id;
    request.scan.__set_is_agent(true);
    request.scan.__isset.binlog = true;
    request.scan.binlog.working_tables = working_tables;
    return *coordinator().sessions().reconcile(request);
  }
  // Returns the kinds of the findings, with "!" after the critical ones.
  std::vector<std::string> kinds() {
    node.advance(1'000);  // The status is cached.
    std::vector<std::string> found;
    for (const wire::Finding& finding : current_status().findings)
      found.push_back(finding.kind + (finding.critical ? "!" : ""));
    return found;
  }

  wire::DatabaseState original;
  Process agent{Reporter::agent};
  Process service{Reporter::service};
  const Process new_agent{Reporter::agent};
  const Process stateless{Reporter::stateless};
};

TEST_F(DatabaseChecksTest, CopyIsRejectedAndGetsNoPosition) {
  wire::DatabaseState copy = original;
  const wire::DatabaseState before = copy;
  run_agent(1);

  for (const Process& process : {new_agent, service, stateless}) EXPECT_FALSE(is_accepted(process, copy));
  EXPECT_EQ(copy, before);
  EXPECT_THAT(kinds(), ElementsAre("database_mismatch"));
  EXPECT_THAT(findings(), Contains(HasSubstr("is connected to a copy")));
  EXPECT_EQ(metric_value("vow_database_mismatch"), 1);

  run_agent(31);
  EXPECT_THAT(kinds(), IsEmpty());
}

TEST_F(DatabaseChecksTest, CopyStaysAWarningWhileTheOriginalFailsOver) {
  wire::DatabaseState copy = original;
  run_agent(1);

  wire::CheckDatabaseRequest first;
  first.resource = "a";
  first.is_agent = true;
  first.stored = agent.stored;
  for (int second = 0; second < 20; ++second) {
    (void)coordinator().sessions().check_database({first});
    EXPECT_FALSE(is_accepted(new_agent, copy));
    node.advance(1'000);
  }
  EXPECT_THAT(kinds(), ElementsAre("database_mismatch"));
}

TEST_F(DatabaseChecksTest, CopyThatWasSeenStaysRejectedAfterALeaderChange) {
  wire::DatabaseState copy = original;
  run_agent(1);
  ASSERT_FALSE(is_accepted(new_agent, copy));
  node.advance(1'500);

  node.restart_as_leader();
  EXPECT_FALSE(is_accepted(new_agent, copy));
}

TEST_F(DatabaseChecksTest, RecentCopyCannotOvertakeTheOriginalAtANewLeader) {
  wire::DatabaseState copy = original;
  run_agent(2);

  node.restart_as_leader();
  node.advance(2'000);
  EXPECT_TRUE(is_accepted(new_agent, copy)) << "it is newer than the replicated position";
  EXPECT_TRUE(is_accepted(new_agent, original));
  EXPECT_FALSE(is_accepted(new_agent, copy));
}

TEST_F(DatabaseChecksTest, RestoreUnderARunningAgentContinuesWithAFinding) {
  const wire::DatabaseState backup = original;
  run_agent(5);
  wire::DatabaseState later_copy = original;
  run_agent(1);

  original = backup;
  service.was_accepted = true;
  EXPECT_FALSE(is_accepted(service, original)) << "no agent has shown that this is the same address";
  run_agent(2);
  EXPECT_TRUE(is_accepted(service, original));
  EXPECT_FALSE(is_accepted(new_agent, later_copy));
  EXPECT_TRUE(scan_as_agent().keep_rows);
  EXPECT_FALSE(scan_as_agent().table_id_confirmed);

  node.restart_as_leader();
  node.advance(60'000);
  EXPECT_TRUE(is_accepted(new_agent, original));
  EXPECT_THAT(kinds(), ElementsAre("database_behind!"));
  EXPECT_THAT(findings(), Contains(HasSubstr("from 2023-11-14 22:13:27 UTC up to 2023-11-14 22:13:34 UTC")));
  EXPECT_EQ(metric_value("vow_database_behind"), 1);
  EXPECT_THAT(acknowledge(), HasSubstr("is still behind"));

  EXPECT_EQ(adopt(original, 7), "done");
  EXPECT_THAT(kinds(), IsEmpty());
  EXPECT_FALSE(scan_as_agent().keep_rows);
  EXPECT_TRUE(scan_as_agent().table_id_confirmed);
  EXPECT_FALSE(is_accepted(new_agent, later_copy));
}

TEST_F(DatabaseChecksTest, AgentNoticesALossThatCoincidesWithALeaderChange) {
  const wire::DatabaseState backup = original;
  run_agent(3);

  original = backup;
  node.restart_as_leader();
  run_agent(1);
  EXPECT_THAT(kinds(), ElementsAre("database_behind!"));
}

TEST_F(DatabaseChecksTest, RestoreWithoutAWitnessIsRejectedUntilItIsAdopted) {
  wire::DatabaseState restored = original;
  run_agent(5);
  EXPECT_THAT(adopt(restored, 8), HasSubstr("has used another database"));

  node.advance(KnownDatabase::in_use_for_ms);
  EXPECT_FALSE(is_accepted(new_agent, restored));
  EXPECT_THAT(kinds(), ElementsAre("database_behind!"));
  EXPECT_THAT(retire(), HasSubstr("may have lost work"));

  EXPECT_EQ(adopt(restored, 8), "done");
  node.restart_as_leader();
  EXPECT_TRUE(is_accepted(new_agent, restored));
  EXPECT_THAT(kinds(), IsEmpty());
  EXPECT_FALSE(is_accepted(agent, original));
}

TEST_F(DatabaseChecksTest, OriginalThatReturnsDisplacesTheDatabaseOfAWitness) {
  wire::DatabaseState copy = original;
  run_agent(2);
  Process misdirected = agent;
  ASSERT_EQ(check(misdirected, copy).wrong_database, "");

  run_agent(5);
  EXPECT_NE(check(misdirected, copy).wrong_database, "");
  EXPECT_THAT(kinds(), Contains("database_behind!")) << "work may have gone to the copy";
  EXPECT_EQ(acknowledge(), "done");
  EXPECT_THAT(kinds(), IsEmpty());
}

TEST_F(DatabaseChecksTest, ServiceThatMovesToACopyLeavesALastingFinding) {
  wire::DatabaseState copy = original;
  run_agent(2);

  service.was_accepted = true;
  EXPECT_FALSE(is_accepted(service, copy));
  run_agent(60);
  EXPECT_THAT(kinds(), ElementsAre("database_mismatch!"));
  EXPECT_THAT(retire(), HasSubstr("may have lost work"));

  EXPECT_EQ(acknowledge(), "done");
  EXPECT_EQ(retire(), "done");
}

TEST_F(DatabaseChecksTest, IdenticalCopyIsNotAdoptedWhileAServiceIsRunning) {
  wire::DatabaseState copy = original;
  node.advance(KnownDatabase::in_use_for_ms);
  EXPECT_TRUE(is_accepted(service, original));
  EXPECT_THAT(adopt(copy, 7), HasSubstr("this or an identical database"));

  node.advance(KnownDatabase::in_use_for_ms);
  EXPECT_EQ(adopt(copy, 8), "done");
  EXPECT_FALSE(is_accepted(service, original));
}

TEST_F(DatabaseChecksTest, FormerDatabaseIsBehindAfterAnAdoption) {
  wire::DatabaseState moved = original;
  node.advance(KnownDatabase::in_use_for_ms);
  EXPECT_EQ(adopt(moved, 8), "done");

  EXPECT_THAT(check(service, original).wrong_database, HasSubstr("lacks the commits after"));
  EXPECT_THAT(kinds(), ElementsAre("database_behind!"));
}

TEST_F(DatabaseChecksTest, RestoredDatabaseThatIsGoneCanBeRetired) {
  const wire::DatabaseState backup = original;
  run_agent(2);
  original = backup;
  run_agent(1);

  node.advance(KnownDatabase::in_use_for_ms);
  EXPECT_EQ(acknowledge(), "done");
  EXPECT_EQ(retire(), "done");
}

TEST_F(DatabaseChecksTest, StrayNeverReplacesAConfirmedId) {
  wire::DatabaseState stray;
  node.advance(60'000);

  for (const std::int64_t table_id : {8, -1}) {
    stray.table_id = table_id;
    for (const Process& process : {new_agent, service, stateless}) EXPECT_FALSE(is_accepted(process, stray));
  }
  EXPECT_THAT(kinds(), ElementsAre("database_mismatch!"));
  run_agent(1);
}

TEST_F(DatabaseChecksTest, StatelessParticipantNeedsAnAgentWithItsRole) {
  Process java{Reporter::stateless, "orders"};
  EXPECT_EQ(check(java, original).wrong_role, "") << "an agent of release 0.2.0 reports no role";

  agent.role = "agent";
  run_agent(1);
  EXPECT_THAT(check(java, original).wrong_role, HasSubstr(R"(ALTER ROLE login SET role = "orders")"));
  EXPECT_THAT(kinds(), ElementsAre("role_mismatch!"));
  EXPECT_EQ(metric_value("vow_role_mismatch"), 1);

  for (const char* const role : {"orders", "postgres"}) {
    agent.role = role;
    run_agent(5);
    EXPECT_EQ(check(java, original).wrong_role, "");
    EXPECT_THAT(kinds(), IsEmpty());
  }
}

TEST_F(DatabaseChecksTest, ServicesWithARoleEachAreAWarning) {
  for (const char* const role : {"v-1", "v-2"}) {
    service.role = role;
    EXPECT_EQ(check(service, original).wrong_role, "");
  }
  EXPECT_THAT(kinds(), ElementsAre("role_mismatch"));
}

TEST_F(DatabaseChecksTest, VerdictIsProvisionalWithoutAnInstance) {
  Process java = stateless;
  EXPECT_TRUE(check(java, original).is_provisional);
  (void)open_session({{"a"}});
  EXPECT_FALSE(check(java, original).is_provisional);
}

TEST_F(DatabaseChecksTest, SchemaChangeIsReportedUntilItIsAcknowledged) {
  (void)scan_as_agent("_account_gho");
  EXPECT_THAT(acknowledge(), HasSubstr("still has the working tables"));

  (void)scan_as_agent();
  node.advance(2'000);
  node.restart_as_leader();
  EXPECT_THAT(findings(), ElementsAre(HasSubstr("_account_gho")));

  EXPECT_EQ(acknowledge(), "done");
  node.restart_as_leader();
  EXPECT_THAT(findings(), IsEmpty());
}

class UnfinalizedChecksTest : public DatabaseChecksTest {
 protected:
  UnfinalizedChecksTest() : DatabaseChecksTest(options(), /*cluster_version=*/2) {}
};

TEST_F(UnfinalizedChecksTest, RejectsACopyButReplicatesNoNewField) {
  wire::DatabaseState copy = original;
  run_agent(1);
  EXPECT_FALSE(is_accepted(service, copy));

  (void)scan_as_agent("_account_gho");
  node.advance(2'000);
  const machine::RememberedResource& record = coordinator().machine().resources().at("a");
  EXPECT_EQ(record.database.position, 0u);
  EXPECT_EQ(record.working_tables, "");
}

class DevelopmentChecksTest : public DatabaseChecksTest {
 protected:
  DevelopmentChecksTest() : DatabaseChecksTest(development_options()) {}
  static CoordinatorOptions development_options() {
    CoordinatorOptions config = options();
    config.leader.is_development = true;
    return config;
  }
};

TEST_F(DevelopmentChecksTest, AcceptsARestoredOrRecreatedDatabase) {
  original.position = 0;
  run_agent(1);

  original = {};
  original.table_id = 8;
  EXPECT_TRUE(is_accepted(service, original));
  run_agent(1);
  EXPECT_THAT(kinds(), IsEmpty());
}

}  // namespace
}  // namespace vow::services
