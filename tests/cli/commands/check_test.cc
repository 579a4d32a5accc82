// vow check perf
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/cli/terminal.h"
#include "tests/common/rpc/served.h"

namespace vow::cli {
namespace {

using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

TEST(CheckPerf, PrintsMeasurementsAndEstimates) {
  rpc::TestServer served;
  served.start();
  const CliResult result = run_vow({"check", "perf", "--duration", "20ms", "--data-dir", "/tmp",
                                    "--endpoints", "vow://127.0.0.1:" + std::to_string(served.port)});
  EXPECT_THAT(result.out, AllOf(ContainsRegex("write and sync 4 KiB in /tmp +[0-9]+ +[0-9]+ +[0-9]+\n"),
                                ContainsRegex("round trip over loopback +[0-9]+ +[0-9]+ +[0-9]+\n"),
                                ContainsRegex("round trip to the node at 127.0.0.1:[0-9]+ +[0-9]+"),
                                HasSubstr("transactions per second")))
      << result.err;
}

TEST(CheckPerf, NeedsADirectoryAndNoNode) {
  EXPECT_THAT(run_vow({"check", "perf", "--duration", "5ms", "--data-dir", "/no/such"}).err,
              HasSubstr("No such file"));
  for (const char* endpoint : {"127.0.0.1:1", "http://127.0.0.1:1"}) {
    const CliResult alone =
        run_vow({"check", "perf", "--duration", "5ms", "--data-dir", "/tmp", "--endpoints", endpoint});
    EXPECT_THAT(alone.out, AllOf(ContainsRegex("Only this machine was measured.*127.0.0.1:1"),
                                 Not(HasSubstr("round trip to the node"))));
  }
}

}  // namespace
}  // namespace vow::cli
