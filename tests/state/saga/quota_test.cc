#include "coordinator/state/saga/quota.h"

#include <gmock/gmock.h>

namespace vow::sagas {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class RoomForSagas : public ::testing::Test {
 protected:
  static Definition waits_for(const std::string& call, std::size_t bytes = 1'000) {
    Definition definition;
    definition.name = "trip";
    definition.input = std::string(bytes, 'x');
    definition.steps.emplace_back().name = "first";
    definition.steps.back().call = call;
    return definition;
  }
  static txn::Xid by(std::uint32_t client, std::uint32_t sequence = 0) {
    return {.cell = 1,
            .incarnation = 1,
            .term = 1,
            .timeout_s = 1,
            .begin_ms = 1,
            .session = client,
            .sequence = sequence};
  }
  // Starts sagas until one is rejected or `limit` is reached, and returns their number.
  int begin(const std::string& call, std::uint32_t client, int most = 1'000) {
    int begun = 0;
    for (; begun < most && !room_.refuses({waits_for(call)}, by(client), sagas_); ++begun) {
      (void)sagas_.apply(Begin{{by(client, ++sequence_), 0}, waits_for(call), 1}, Term(1));
      room_.look_round(sagas_);
    }
    return begun;
  }

  static constexpr std::size_t bytes_max = 100'000;
  Sagas sagas_;
  Room room_{bytes_max};
  std::uint32_t sequence_ = 0;
};

TEST_F(RoomForSagas, UnavailableServiceLeavesCapacity) {
  const int stuck = begin("hotels/book", 1, 40) + begin("hotels/book", 2, 40);
  EXPECT_NEAR(stuck, 47, 3) << "half of the capacity";
  EXPECT_THAT(room_.take_news(), ElementsAre(HasSubstr("sagas waiting for hotels use")));
  EXPECT_TRUE(room_.refuses({waits_for("hotels/book")}, by(3), sagas_));
  EXPECT_THAT(room_.take_news(), IsEmpty()) << "the warning is issued once";
  EXPECT_GT(begin("POST http://flights:80/book", 3), 15);
  EXPECT_THAT(room_.by_service(), ElementsAre(::testing::Key("flights:80"), ::testing::Key("hotels")));
}

TEST_F(RoomForSagas, ClientLeavesCapacity) {
  int begun = 0;
  for (const char* service : {"a/x", "b/x", "c/x", "d/x"}) begun += begin(service, 1, 20);
  EXPECT_NEAR(begun, 47, 3);
  EXPECT_GT(begin("e/x", 2), 15);
}

TEST_F(RoomForSagas, FinishedSagasFreeCapacity) {
  const int before = begin("hotels/book", 1);
  for (std::uint32_t nth = 1; nth <= sequence_; ++nth)
    (void)sagas_.apply(StepDone{{by(1, nth), 0}, 0, ""}, Term(1));
  room_.look_round(sagas_);
  EXPECT_EQ(begin("hotels/book", 1), before);
}

}  // namespace
}  // namespace vow::sagas
