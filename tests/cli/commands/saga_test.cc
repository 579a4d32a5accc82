// vow saga
#include <fstream>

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

TEST_F(Subcommands, SagaActionsSendTheirArguments) {
  node_.set_response("POST", "/v1/sagas/" + xid + ".1/actions", "{}");
  EXPECT_EQ(run_cli({"saga", "abort", xid + ".1", "--reason", "cancelled"}).exit, Exit::ok);
  EXPECT_EQ(
      run_cli({"saga", "skip", xid + ".1", "hotel", "--result", "[1]", "--compensated", "--reason", "x"})
          .exit,
      Exit::ok);
  EXPECT_EQ(Json::parse(node_.changes().at(0).body).text("action"), to_string(wire::SagaAction::abort));
  EXPECT_THAT(node_.changes().at(1).body,
              AllOf(HasSubstr(R"("step":"hotel","output":[1])"), HasSubstr(R"("compensated":true)")));
}

}  // namespace
}  // namespace vow::cli
