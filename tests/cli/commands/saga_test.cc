// vow saga
#include <fstream>
#include <iostream>
#include <sstream>

#include "coordinator/api/calls/json.h"
#include "tests/cli/commands/fixture.h"
#include "tests/support/temporary_directory.h"

namespace vow::cli {
namespace {

TEST_F(Subcommands, ValidatesSagaOffline) {
  const vow::testing::TemporaryDirectory directory;
  const auto validate = [&](const std::string& definition) {
    const std::string file = directory.path() + "/trip.json";
    std::ofstream(file) << definition;
    return run_cli({"saga", "validate", file});
  };
  EXPECT_EQ(validate(R"({"name": "trip", "steps": [{"name": "a", "call": "hotels/book"}]})").out,
            "Saga definition trip is valid.\n");
  const CliResult invalid =
      validate(R"({"name": "trip", "steps": [{"name": "a", "call": "POST http://hotels/book"}]})");
  EXPECT_EQ(invalid.exit, Exit::error);
  EXPECT_THAT(invalid.err, HasSubstr("trip.json: step \"a\" has no compensation"));
  EXPECT_THAT(validate("{").err, HasSubstr("valid JSON"));
  EXPECT_THAT(node_.requests(), IsEmpty());
}

TEST_F(Subcommands, SagaStartRepeatsItsGeneratedKey) {
  node_.drop_connection_on("POST", "/v1/sagas");
  const CliResult lost = run_cli({"saga", "start", "trip", "--retry-timeout", "1s"});
  ASSERT_GE(node_.changes().size(), 2u);
  const Json request = Json::parse(node_.changes().front().body);
  EXPECT_EQ(request.text("saga"), "trip");
  EXPECT_TRUE(request.boolean("generated_key"));
  EXPECT_EQ(node_.changes().back().body, node_.changes().front().body);
  EXPECT_EQ(lost.exit, Exit::unknown);
  EXPECT_THAT(lost.err, HasSubstr("vow saga list --key " + request.text("key")));
}

TEST_F(Subcommands, SagaStartDoesNotRetryARejection) {
  node_.set_response("POST", "/v1/sagas", R"({"code":"conflict","message":"other content"})", 409);
  EXPECT_EQ(run_cli({"saga", "start", "trip", "--key", "t-1"}).exit, Exit::error);
  EXPECT_THAT(node_.changes(), SizeIs(1));
}

TEST_F(Subcommands, SagaStartSendsItsInputUnchanged) {
  node_.set_response("POST", "/v1/sagas", R"({"code":"conflict","message":"other content"})", 409);
  const std::string input = R"({"a":1,"a":2,"city":"K\u00f6ln\/Bonn"})";
  (void)run_cli({"saga", "start", "trip", "--key", "t-1", "--input", input});
  EXPECT_THAT(node_.changes().at(0).body, HasSubstr(R"("input":)" + input));
}

TEST_F(Subcommands, SagaStartReadsStandardInput) {
  node_.set_response("POST", "/v1/sagas", R"({"code":"conflict","message":"other content"})", 409);
  const std::string definition = R"({"name":"trip","steps":[{"name":"a","call":"hotels/book"}]})";
  std::stringbuf input(definition + "\n");
  std::streambuf* const original = std::cin.rdbuf(&input);
  (void)run_cli({"saga", "start", "-", "--key", "t-1"});
  std::cin.rdbuf(original);
  EXPECT_THAT(node_.changes().at(0).body, HasSubstr(R"("saga":)" + definition));
}

TEST_F(Subcommands, SagaSearchIncludesTheHistory) {
  const auto list = [](const std::string& id) {
    wire::SagaInfo saga;
    saga.saga = id;
    saga.state = "completed";
    return R"("sagas":[)" + api::to_json(saga) + "]}";
  };
  node_.set_response("GET", "/v1/sagas?key=o-1", R"({"node":"1","is_leader":true,)" + list(xid + ".1"));
  node_.set_response(
      "GET", "/v1/history?kind=saga&key=o-1",
      R"({"node":"1","since_ms":1,"scanned_to_ms":0,"gaps":[],"commits_since_ms":1,"transactions":[],)" +
          list(xid + ".2"));
  const CliResult listed = run_cli({"saga", "list", "--key", "o-1"});
  EXPECT_THAT(listed.out, AllOf(HasSubstr(xid + ".1"), HasSubstr(xid + ".2")))
      << node_.requests().back().path;
  EXPECT_THAT(node_.requests().back().path, HasSubstr("key=o-1"));
}

TEST_F(Subcommands, SagaActionsSendTheirArguments) {
  node_.set_response("POST", "/v1/sagas/" + xid + ".1/actions", "{}");
  EXPECT_EQ(run_cli({"saga", "abort", xid + ".1", "--reason", "cancelled"}).exit, Exit::ok);
  EXPECT_EQ(
      run_cli({"saga", "skip", xid + ".1", "hotel", "--step-output", "[1]", "--compensated", "--reason", "x"})
          .exit,
      Exit::ok);
  EXPECT_EQ(Json::parse(node_.changes().at(0).body).text("action"), to_string(wire::SagaAction::abort));
  EXPECT_THAT(node_.changes().at(1).body,
              AllOf(HasSubstr(R"("step":"hotel","output":[1])"), HasSubstr(R"("compensated":true)")));
}

}  // namespace
}  // namespace vow::cli
