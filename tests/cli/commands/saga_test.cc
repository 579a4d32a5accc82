// vow saga
#include <fstream>

#include "tests/cli/commands/fixture.h"
#include "tests/support/temporary_directory.h"

namespace vow::cli {
namespace {

TEST_F(Verbs, ValidatesSagaOffline) {
  const vow::testing::TemporaryDirectory folder;
  const auto validated = [&](const std::string& list) {
    const std::string file = folder.path() + "/trip.json";
    std::ofstream(file) << list;
    return say({"saga", "validate", file});
  };
  EXPECT_EQ(validated(R"({"name": "trip", "steps": [{"name": "a", "call": "hotels/book"}]})").out,
            "Saga definition trip is valid.\n");
  const Said wrong =
      validated(R"({"name": "trip", "steps": [{"name": "a", "call": "POST http://hotels/book"}]})");
  EXPECT_EQ(wrong.exit, Exit::error);
  EXPECT_THAT(wrong.err, HasSubstr("trip.json: step \"a\" does not say how it is undone"));
  EXPECT_THAT(validated("{").err, HasSubstr("valid JSON"));
  EXPECT_THAT(node_.asked(), IsEmpty());
}

TEST_F(Verbs, SagaActionsSendTheirArguments) {
  node_.answer("POST", "/v1/sagas/" + xid + ".1/actions", "{}");
  EXPECT_EQ(say({"saga", "abort", xid + ".1", "--reason", "cancelled"}).exit, Exit::ok);
  EXPECT_EQ(
      say({"saga", "skip", xid + ".1", "hotel", "--result", "[1]", "--compensated", "--reason", "x"}).exit,
      Exit::ok);
  EXPECT_EQ(Json::parse(node_.changes().at(0).body).text("action"), to_string(wire::SagaAct::turn_back));
  EXPECT_THAT(node_.changes().at(1).body,
              AllOf(HasSubstr(R"("step":"hotel","output":[1])"), HasSubstr(R"("compensated":true)")));
}

}  // namespace
}  // namespace vow::cli
