// Tests how the SDK identifies a saga step and its compensation.
#include <mutex>

#include <gmock/gmock.h>

#include "vow/resource.h"
#include "vow/saga.h"
#include "vow/testing.h"

namespace vow::sdk {
namespace {

using ::testing::ElementsAre;
using ::testing::Pair;

TEST(StepIdentity, CompensationSharesStepIdButIsNotDeduplicated) {
  std::mutex mutex;
  std::vector<std::pair<std::string, std::string>> calls;
  const auto record = [&](const char* function) {
    return [&, function](const branch_info& step, std::string&) {
      const std::lock_guard lock(mutex);
      calls.emplace_back(function + step.input, step.id());
      if (calls.size() == 1) throw std::runtime_error("the first attempt fails");
      if (step.input == "2") throw refused("sold out");
    };
  };
  testing::cluster cluster;
  client service(cluster.options());
  resource hotels(service, "hotels");
  hotels.saga_step("book", record("book "), record("cancel "));

  const std::string saga = service.run("trip", [](tx& txn) {
    return txn.start_saga(R"({"name": "trip", "steps": [
      {"name": "first", "call": "hotels/book", "input": 1, "retry": {"initial_backoff": "1ms"}},
      {"name": "second", "call": "hotels/book", "input": 2}]})");
  });
  ASSERT_EQ(service.wait_for_saga(saga, std::chrono::seconds(20)).state, saga_state::compensated);
  const std::lock_guard lock(mutex);
  const std::string id = calls.at(0).second;
  EXPECT_THAT(calls, ElementsAre(Pair("book 1", id), Pair("book 1", id), Pair("book 2", ::testing::Ne(id)),
                                 Pair("cancel 1", id)));
}

}  // namespace
}  // namespace vow::sdk
