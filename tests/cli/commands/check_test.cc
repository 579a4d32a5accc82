// vow check perf
#include "tests/cli/commands/fixture.h"

namespace vow::cli {
namespace {

TEST_F(Subcommands, CheckPerfPrintsMeasurementsAndEstimates) {
  node_.set_response("GET", "/livez", "{}");
  const CliResult result = run_cli({"check", "perf", "--duration", "20ms", "--data-dir", "/tmp"});
  EXPECT_THAT(result.out, AllOf(ContainsRegex("write and sync 4 KiB in /tmp +[0-9]+ +[0-9]+ +[0-9]+\n"),
                                ContainsRegex("round trip over loopback +[0-9]+ +[0-9]+ +[0-9]+\n"),
                                ContainsRegex("round trip to the node at 127.0.0.1:[0-9]+ +[0-9]+"),
                                HasSubstr("transactions per second")))
      << result.err;
}

TEST_F(Subcommands, CheckPerfNeedsADirectoryAndNoNode) {
  EXPECT_THAT(run_cli({"check", "perf", "--duration", "5ms", "--data-dir", "/no/such"}).err,
              HasSubstr("No such file"));
  const CliResult alone =
      run_vow({"check", "perf", "--duration", "5ms", "--data-dir", "/tmp", "--endpoints", "127.0.0.1:1"});
  EXPECT_THAT(alone.out, AllOf(HasSubstr("No node is reachable at 127.0.0.1:1"),
                               Not(HasSubstr("round trip to the node"))));
}

}  // namespace
}  // namespace vow::cli
