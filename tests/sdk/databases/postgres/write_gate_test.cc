// Tests the gate in virtual time, which starts long ago, so that no admission waits.
#include "participant-sdk/cpp/databases/sql/write_gate.h"

#include <gmock/gmock.h>

#include "vow/sql.h"

namespace vow::sql {
namespace {

Instant at_second(int second) { return Instant() + std::chrono::seconds(second); }

TEST(WriteGate, AdmitsOneWriteAtATimeFromATimeoutUntilASuccess) {
  WriteGate gate;
  gate.enter(at_second(0));
  gate.fail(at_second(0), {}, true);

  gate.enter(at_second(0));
  EXPECT_THROW(gate.enter(at_second(0)), failure);

  gate.succeed(at_second(0));
  gate.enter(at_second(0));
  EXPECT_NO_THROW(gate.enter(at_second(0)));
}

TEST(WriteGate, ReportsWritesThatHang) {
  WriteGate gate;
  gate.enter(at_second(0));
  gate.enter(at_second(4));
  EXPECT_EQ(gate.error(at_second(4)), "");
  EXPECT_THAT(gate.error(at_second(5)), ::testing::HasSubstr("have not returned"));

  gate.succeed(at_second(6));
  EXPECT_EQ(gate.error(at_second(7)), "");
}

TEST(WriteGate, ReportsOnlyRepeatedAndRecentFailures) {
  WriteGate gate;
  for (int second = 0; second < 3; ++second) {
    EXPECT_EQ(gate.error(at_second(10)), "");
    gate.enter(at_second(second));
    gate.fail(at_second(second), {.sqlstate = "53100", .message = "disk full"}, false);
  }

  EXPECT_EQ(gate.error(at_second(4)), "");
  EXPECT_EQ(gate.error(at_second(5)), "disk full");
  EXPECT_EQ(gate.error(at_second(32)), "");

  gate.note_work(at_second(40));
  EXPECT_EQ(gate.error(at_second(41)), "disk full");
}

}  // namespace
}  // namespace vow::sql
