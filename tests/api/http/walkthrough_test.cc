// Runs the curl example in docs/reference/http-api.md.
#include <array>
#include <cstdio>
#include <fstream>

#include <gtest/gtest.h>

#include "tests/api/http/test_server.h"
#include "tests/support/read_file.h"
#include "tests/support/temporary_directory.h"

namespace vow::http {
namespace {

using txn::Verdict;

std::string documented_script() {
  const std::string page = read_file("docs/reference/http-api.md");
  const std::string begin = "```sh\n";
  const auto from = page.find(begin) + begin.size();
  return page.substr(from, page.find("```", from) - from);
}

struct ShellResult {
  int status = 0;
  std::string output;
};

// Runs the script with a 30 s timeout.
ShellResult run_shell(const std::string& script, std::uint16_t port) {
  const vow::testing::TemporaryDirectory directory;
  const std::string path = directory.path() + "/walkthrough.sh";
  std::ofstream(path) << "set -eu\n" << script;
  const std::string command =
      "VOW=http://127.0.0.1:" + std::to_string(port) + " timeout 30 bash '" + path + "' 2>&1";
  ShellResult result;
  FILE* pipe = ::popen(command.c_str(), "r");
  std::array<char, 4096> block{};
  while (const std::size_t size = std::fread(block.data(), 1, block.size(), pipe))
    result.output.append(block.data(), size);
  result.status = ::pclose(pipe);
  return result;
}

// Scripts the life cycle of one branch: vote, decision, command, confirmation.
void script_transaction(FakeCoordinator& coordinator) {
  struct Progress {
    std::optional<txn::Vote> vote;
    bool decided = false;
    bool confirmed = false;
  };
  auto progress = std::make_shared<Progress>();
  coordinator.on_vote = [progress](const txn::Vote& vote) {
    progress->vote = vote;
    return txn::Response{.verdict = Verdict::accepted};
  };
  coordinator.on_commit = [progress](const services::CommitRequest& commit,
                                     const services::OutcomeCallback& done) {
    progress->decided = progress->vote && commit.preparations == std::vector{progress->vote->preparation};
    done({.verdict = progress->decided ? Verdict::committed : Verdict::rolled_back, .unfinished = 1});
  };
  coordinator.on_poll = [progress](const services::PollRequest& poll, const services::PollCallback& done) {
    services::PollResponse polled{.clock_ms = 1, .term = Term(3), .commands = {}};
    if (progress->decided && poll.session == progress->vote->session) {
      polled.commands.push_back(
          {txn::Action::commit, progress->vote->xid, progress->vote->preparation, "shop-db"});
    }
    done(polled);
  };
  coordinator.on_report = [progress](txn::SessionNumber, const services::Report& report) {
    progress->confirmed =
        report.completed && report.action == txn::Action::commit && report.key == progress->vote->preparation;
  };
  coordinator.on_outcome = [progress](const auto&, const auto&, auto) {
    return txn::Response{.verdict = progress->decided ? Verdict::committed : Verdict::open,
                         .unfinished = progress->confirmed ? 0u : 1u};
  };
}

TEST(Walkthrough, DocumentedExampleCommits) {
  TestServer server;
  server.run_on_loop(script_transaction);
  const ShellResult result = run_shell(documented_script(), server.port());
  const std::string xid = to_string(FakeCoordinator::some_xid());
  EXPECT_EQ(result.status, 0) << result.output;
  EXPECT_EQ(result.output,
            "{\"verdict\":\"accepted\",\"reason\":\"none\",\"unfinished\":0}\n"
            "{\"verdict\":\"committed\",\"reason\":\"none\",\"unfinished\":1}\n"
            "{\"clock_ms\":1,\"term\":3,\"commands\":[{\"action\":\"commit\",\"xid\":\"" +
                xid +
                "\","
                "\"preparation\":{\"branch\":\"a\",\"nonce\":17},\"resource\":\"shop-db\",\"attempt\":1}],"
                "\"epoch\":0,\"drained\":false}\n"
                "{}\n"
                "{\"verdict\":\"committed\",\"reason\":\"none\",\"unfinished\":0}\n");
}

TEST(Walkthrough, FailsIfACommandFails) {
  TestServer server;
  server.run_on_loop([](FakeCoordinator& coordinator) {
    coordinator.on_open_session = [](const auto&) {
      return Failure{
          services::Error{.code = services::Error::Code::not_ready, .message = "no leader", .leader = {}}};
    };
    coordinator.on_begin = [](auto) {
      return Failure{
          services::Error{.code = services::Error::Code::not_ready, .message = "no leader", .leader = {}}};
    };
  });
  const ShellResult result = run_shell("set -o pipefail\n" + documented_script(), server.port());
  EXPECT_NE(result.status, 0);
}

}  // namespace
}  // namespace vow::http
