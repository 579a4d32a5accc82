// Argument parsing, help and usage errors.
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/cli/json_view.h"
#include "tests/cli/terminal.h"
#include "tests/support/temporary_directory.h"

namespace vow::cli {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;
using ::testing::StartsWith;
using vow::testing::TemporaryDirectory;

TEST(CommandLine, EverySubcommandHasHelpWithExample) {
  const std::vector<std::vector<std::string>> subcommands{{"serve"},
                                                          {"tx", "list"},
                                                          {"tx", "show"},
                                                          {"tx", "watch"},
                                                          {"tx", "retry"},
                                                          {"tx", "rollback"},
                                                          {"tx", "force-branch"},
                                                          {"saga", "abort"},
                                                          {"saga", "signal"},
                                                          {"search"},
                                                          {"agent"},
                                                          {"dump"},
                                                          {"check", "endpoint"},
                                                          {"backup", "save"},
                                                          {"outbox", "list"},
                                                          {"outbox", "drop"},
                                                          {"lock", "revoke"},
                                                          {"cluster", "members"},
                                                          {"help"},
                                                          {"cluster", "status"},
                                                          {"cluster", "add"},
                                                          {"cluster", "init"},
                                                          {"cluster", "members", "set"},
                                                          {"cluster", "transfer-leadership"},
                                                          {"participants"},
                                                          {"participants", "retire"},
                                                          {"config", "print"},
                                                          {"config", "validate"},
                                                          {"explain"},
                                                          {"version"},
                                                          {"completion"}};
  for (std::vector<std::string> subcommand : subcommands) {
    std::string name = "vow";
    for (const std::string& word : subcommand) name += " " + word;
    subcommand.emplace_back("--help");
    const CliResult result = run_vow(subcommand);
    EXPECT_EQ(result.exit, Exit::ok) << name;
    EXPECT_THAT(result.out, AllOf(HasSubstr("Usage: " + name), HasSubstr("Example:\n  "))) << name;
  }
}

TEST(CommandLine, HelpListsSubcommands) {
  EXPECT_THAT(run_vow({"--help"}).out, AllOf(HasSubstr("participants"), HasSubstr("Exit status: 0 ok")));
  EXPECT_THAT(run_vow({"tx", "--help"}).out, HasSubstr("force-branch"));
}

TEST(CommandLine, SuggestsCorrectionForTypo) {
  EXPECT_THAT(run_vow({"clutser"}).err, AllOf(HasSubstr("'clutser'"), HasSubstr("Did you mean cluster?")));
  EXPECT_THAT(run_vow({"tx", "lst"}).err, HasSubstr("Did you mean list?"));
  EXPECT_THAT(run_vow({"tx", "list", "--stat=x"}).err, HasSubstr("Did you mean --state?"));
  EXPECT_THAT(run_vow({"serve", "--client.threds", "2"}).err, HasSubstr("Did you mean --client.threads?"));
  EXPECT_EQ(run_vow({"clutser"}).exit, Exit::error);
}

TEST(CommandLine, TypoNeverSuggestsAnAdminAction) {
  const std::vector<std::vector<std::string>> typos{{"cluster", "remov"}, {"cluster", "nodes"},
                                                    {"tx", "rolback"},    {"saga", "abrt"},
                                                    {"saga", "forse"},    {"lock", "revok"}};
  for (const auto& typo : typos)
    EXPECT_THAT(run_vow(typo).err, AllOf(HasSubstr(typo[1]), Not(HasSubstr("Did you mean"))));
  EXPECT_THAT(run_vow({"cluster", "member"}).err, HasSubstr("Did you mean members?"));
}

TEST(CommandLine, HelpAndVersionHaveBothSpellings) {
  EXPECT_THAT(run_vow({"--version"}).out, AllOf(StartsWith("vow "), run_vow({"version"}).out));
  EXPECT_THAT(run_vow({"help"}).out, AllOf(HasSubstr("--endpoints"), run_vow({"--help"}).out));
  EXPECT_THAT(run_vow({"help", "tx", "show"}).out, HasSubstr("Usage: vow tx show"));
  EXPECT_THAT(run_vow({"help", "clutser"}).err, HasSubstr("Did you mean cluster?"));
}

TEST(CommandLine, AcceptsGlobalFlagsAnywhere) {
  const std::vector<std::vector<std::string>> lines{
      {"-o", "json", "--endpoints", "a:b", "tx", "list"},
      {"tx", "--output=json", "--endpoints=a:b", "list"},
      {"tx", "list", "-o=json", "--endpoints", "a:b"},
      {"-ojson", "--endpoints", "a:b", "lock", "run", "x", "--", "ls", "-l"}};
  for (const auto& line : lines)
    EXPECT_THAT(Json::parse(run_vow(line).err).text("message"), HasSubstr("'a:b'"));
}

TEST(CommandLine, UsageErrorsAreJsonOnRequest) {
  const std::vector<std::vector<std::string>> lines{{"-o", "json"},
                                                    {"tx", "lst", "-o", "json"},
                                                    {"tx", "show", "-o", "json"},
                                                    {"tx", "list", "--limit", "x", "-ojson"}};
  for (const auto& line : lines) {
    const CliResult result = run_vow(line);
    const Json error = Json::parse(result.err);
    EXPECT_EQ(result.exit, Exit::error);
    EXPECT_EQ(error.text("code"), "VOW-4005");
    EXPECT_THAT(error.text("message"), Not(IsEmpty()));
    EXPECT_THAT(error.text("remedy"), HasSubstr("--help"));
  }
}

TEST(CommandLine, ReportsMissingAndInvalidArguments) {
  EXPECT_THAT(run_vow({}).err, HasSubstr("Available subcommands: serve, agent, tx"));
  EXPECT_THAT(run_vow({"tx", "show"}).err, HasSubstr("xid is required"));
  EXPECT_THAT(run_vow({"version", "-o", "xml"}).err, HasSubstr("table or json, not 'xml'"));
  EXPECT_THAT(run_vow({"tx", "list", "--endpoints", "no where"}).err,
              AllOf(HasSubstr("'no where'"), HasSubstr("(--endpoints)")));
  EXPECT_THAT(run_vow({"tx", "list"}, {{"VOW_ENDPOINTS", "a:b"}}).err,
              AllOf(HasSubstr("'a:b'"), HasSubstr("(VOW_ENDPOINTS)")));
}

TEST(CommandLine, WritesErrorsOnlyToStderr) {
  const CliResult result = run_vow({"explain", "VOW-9999"});
  EXPECT_THAT(result.out, IsEmpty());
  EXPECT_THAT(result.err, StartsWith("vow: unknown error code 'VOW-9999'"));
  EXPECT_EQ(result.exit, Exit::error);
}

TEST(CommandLine, RejectsEmptyEndpoints) {
  EXPECT_THAT(run_vow({"version", "--endpoints", ""}).err, HasSubstr("must not be empty"));
}

TEST(Explain, PrintsTextOrJson) {
  EXPECT_THAT(run_vow({"explain", "VOW-2103"}).out,
              AllOf(StartsWith("VOW-2103 vote_refused\n"), HasSubstr("Cause: "), HasSubstr("Remedy: ")));
  EXPECT_THAT(run_vow({"explain", "2103", "-o", "json"}).out, HasSubstr("\"code\": \"VOW-2103\""));
  EXPECT_THAT(run_vow({"explain"}).out, AllOf(HasSubstr("VOW-1001"), HasSubstr("VOW-4001")));
}

TEST(Explain, PrintsAllCodesWithAName) {
  EXPECT_THAT(run_vow({"explain", "wrong_cluster"}).out,
              AllOf(StartsWith("VOW-2010 wrong_cluster\n"), HasSubstr("\n\nVOW-3011 wrong_cluster\n")));
  EXPECT_THAT(run_vow({"explain", "wrong_cluster", "-o", "json"}).out,
              AllOf(HasSubstr("\"codes\""), HasSubstr("VOW-2010"), HasSubstr("VOW-3011")));
  EXPECT_THAT(run_vow({"explain", "2010"}).out, Not(HasSubstr("VOW-3011")));
}

TEST(Version, PrintsProjectVersion) {
  EXPECT_THAT(run_vow({"version"}).out,
              ::testing::MatchesRegex("vow [0-9.]+, supports cluster version [0-9]+\n"));
}

TEST(Color, IsUsedOnlyWhenEnabled) {
  EXPECT_THAT(run_vow({"explain"}, {}, true).out, HasSubstr("\x1b["));
  EXPECT_THAT(run_vow({"explain"}, {}, false).out, Not(HasSubstr("\x1b[")));
}

class Serve : public ::testing::Test {
 protected:
  std::string file(const std::string& content) {
    std::string path = directory_.path() + "/vow.toml";
    std::ofstream(path) << content;
    return path;
  }

  TemporaryDirectory directory_;
};

TEST_F(Serve, FlagOverridesVariableOverridesFile) {
  const std::string path =
      file("node.data = '/data'\nclient.threads = 3\nhttp.max_connections = 50\nraft.tick = '20ms'\n");
  const CliResult result = run_vow({"serve", "--config", path, "--client.threads", "7"},
                                   {{"VOW_CLIENT_THREADS", "6"}, {"VOW_HTTP_MAX_CONNECTIONS", "60"}});
  ASSERT_THAT(result.served, SizeIs(1)) << result.err;
  EXPECT_EQ(result.served[0].client.threads, 7u);
  EXPECT_EQ(result.served[0].http.max_connections, 60u);
  EXPECT_EQ(result.served[0].raft.tick_ms, 20u);
  EXPECT_FALSE(result.served[0].dev);
}

TEST_F(Serve, ReadsConfigPathFromEnvironment) {
  const CliResult result = run_vow({"serve"}, {{"VOW_CONFIG", file("node.data = '/data'\n")}});
  ASSERT_THAT(result.served, SizeIs(1)) << result.err;
  EXPECT_EQ(result.served[0].node.data, "/data");
}

TEST_F(Serve, DoesNotStartWithoutADataDirectory) {
  const CliResult result = run_vow({"serve"});
  EXPECT_THAT(result.served, IsEmpty());
  EXPECT_THAT(result.err, AllOf(HasSubstr("node.data is not set"), HasSubstr("VOW-1001")));
}

TEST_F(Serve, EmbedsAnAgentOnlyInDevMode) {
  const std::string flag = "--db=orders-db=postgresql://db/orders";
  EXPECT_TRUE(run_vow({"serve", "--dev", flag}).served.at(0).start_agent != nullptr);
  EXPECT_TRUE(run_vow({"serve", "--dev"}, {{"VOW_DB", "a=postgresql://db/a"}}).served.at(0).start_agent ==
              nullptr);

  const CliResult production = run_vow({"serve", "--node.data", "/data", flag});
  EXPECT_TRUE(production.served.empty());
  EXPECT_THAT(production.err, AllOf(HasSubstr("--db requires --dev"), HasSubstr("vow agent")));

  EXPECT_THAT(run_vow({"serve", "--dev", "--db=postgresql://db/orders"}).err, HasSubstr("RESOURCE=URL"));
  EXPECT_THAT(run_vow({"serve", "--dev", "--db=a=sqlite:a.db"}).err, HasSubstr("cannot serve SQLite"));
  EXPECT_THAT(run_vow({"serve", "--dev", flag, flag + "2"}).err, HasSubstr("orders-db has two URLs"));
}

TEST_F(Serve, DevModeUsesLocalDataDirectory) {
  ASSERT_THAT(run_vow({"serve", "--dev"}).served, SizeIs(1));
  EXPECT_EQ(run_vow({"serve", "--dev"}).served[0].node.data, ".vow-dev");
  EXPECT_TRUE(run_vow({"serve", "--dev"}).served[0].dev);
  EXPECT_EQ(run_vow({"serve", "--dev", "--node.data", "/data"}).served[0].node.data, "/data");
}

TEST_F(Serve, SetsDeliveryPolicies) {
  const CliResult result = run_vow(
      {"serve", "--dev", "--delivery.default_policy", "random", "--delivery.policy", "a-db=weighted"});
  ASSERT_THAT(result.served, SizeIs(1)) << result.err;
  EXPECT_EQ(result.served[0].delivery.default_policy, "random");
  EXPECT_EQ(result.served[0].delivery.resource_policies.at("a-db"), "weighted");
  EXPECT_THAT(run_vow({"serve", "--dev", "--delivery.policy", "random"}).err,
              HasSubstr("expected RESOURCE=POLICY"));
}

TEST_F(Serve, ReportsAllConfigurationErrors) {
  const std::string path = file("node.data = '/data'\nclient.thread = 3\nnonsense = 1.5\n");
  const CliResult result =
      run_vow({"serve", "--config", path, "--raft.tick", "50"}, {{"VOW_LOG_LEVEL", "loud"}});
  EXPECT_THAT(result.served, IsEmpty());
  EXPECT_EQ(result.exit, Exit::error);
  EXPECT_THAT(result.err,
              AllOf(HasSubstr(path + ":2"), HasSubstr("Did you mean client.threads?"), HasSubstr(path + ":3"),
                    HasSubstr("(VOW_LOG_LEVEL)"), HasSubstr("(--raft.tick)")));
}

TEST_F(Serve, ReportsMissingConfigFile) {
  EXPECT_THAT(run_vow({"serve", "--config", "/no/such.toml"}).err, HasSubstr("/no/such.toml"));
}

TEST_F(Serve, RejectsDirectoryAsConfigFile) {
  EXPECT_THAT(run_vow({"serve", "--config", "/"}).err,
              AllOf(HasSubstr("VOW-1001"), HasSubstr("cannot read")));
}

TEST_F(Serve, ConfigPrintShowsEffectiveValues) {
  const std::string path = file("client.threads = 3\n");
  const CliResult result =
      run_vow({"config", "print", "--origin", "--config", path, "--http.max_connections", "90"});
  EXPECT_THAT(result.out,
              AllOf(::testing::ContainsRegex("client.threads = 3 +# " + path + ":1\n"),
                    ::testing::ContainsRegex("http.max_connections = 90 +# --http.max_connections\n"),
                    ::testing::ContainsRegex("raft.tick = \"50ms\" +# default\n")));
  EXPECT_THAT(run_vow({"config", "print"}).out, Not(HasSubstr("#")));
  EXPECT_THAT(run_vow({"config", "print", "-o", "json"}).out, HasSubstr("\"origin\": \"default\""));
}

TEST_F(Serve, ConfigPrintRoundTrips) {
  std::vector<std::string> arguments{"config",
                                     "print",
                                     "--node.data",
                                     "/a \"b\"\\\n#ä",
                                     "--cluster.initial",
                                     "127.0.0.1:7401,[::1]:1",
                                     "--client.allow_admin",
                                     "true",
                                     "--delivery.policy",
                                     "a.b=weighted",
                                     "--services",
                                     "pay.url=https://pay/a=b"};
  const std::string printed = run_vow(arguments).out;
  EXPECT_THAT(printed, AllOf(HasSubstr(R"(cluster.initial = ["127.0.0.1:7401", "[::1]:1"])"),
                             HasSubstr("weighted"), HasSubstr(R"(services.pay.url = "https://pay/a=b")")));
  arguments.emplace_back("--origin");
  const CliResult reloaded = run_vow({"config", "print", "--config", file(run_vow(arguments).out)});
  EXPECT_EQ(reloaded.out, printed) << reloaded.err;
}

TEST_F(Serve, IgnoresTheEndpointsVariable) {
  EXPECT_THAT(run_vow({"serve", "--dev"}, {{"VOW_ENDPOINTS", "a,b"}}).served, SizeIs(1));
}

TEST_F(Serve, ConfigValidateStartsNothing) {
  const CliResult good = run_vow({"config", "validate", file("client.threads = 3\n")});
  EXPECT_EQ(good.exit, Exit::ok);
  EXPECT_THAT(good.out, HasSubstr("is valid (settings: 1)"));
  const CliResult bad = run_vow({"config", "validate", file("client.threads = 300\n")});
  EXPECT_EQ(bad.exit, Exit::error);
  EXPECT_THAT(bad.err, HasSubstr("1 to 64"));
}

TEST(Completion, ListsSubcommandsAndFlags) {
  const std::string script = run_vow({"completion", "bash"}).out;
  EXPECT_THAT(script,
              AllOf(HasSubstr("'tx') words='list show watch retry rollback force-branch"),
                    HasSubstr("'outbox') words='list drop"), HasSubstr("'agent') words='"),
                    HasSubstr("'cluster add') words='"), HasSubstr("complete -o default -F _vow vow")));
  EXPECT_THAT(run_vow({"completion", "zsh"}).out, StartsWith("#compdef vow\n"));
  EXPECT_THAT(run_vow({"completion", "fish"}).err, HasSubstr("bash or zsh"));
}

}  // namespace
}  // namespace vow::cli
