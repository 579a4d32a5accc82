// Tests commands from a newer coordinator that this SDK does not recognize.
#include <gtest/gtest.h>

#include "tests/common/rpc/served.h"
#include "tests/sdk/client/fake_resource.h"

namespace vow::sdk {
namespace {

TEST(NewerCoordinator, RejectsUnknownCommand) {
  const auto unknown = static_cast<txn::Action>(9);
  rpc::TestServer server;
  bool has_resources = false;  // accessed only on the event loop, like command_sent
  bool command_sent = false;
  server.coordinator.on_open_session = [&](const services::OpenSessionRequest& request) {
    has_resources = !request.resources.empty();
    command_sent = false;  // a command sent on an abandoned session is lost
    return services::OpenSessionResponse{.session = txn::session_number(Term(2), 5),
                                         .cluster_id = 7,
                                         .incarnation = 3,
                                         .term = Term(2),
                                         .clock_ms = 1'700'000'000'000,
                                         .expires_after_ms = 30'000,
                                         .max_timeout_s = 3'600};
  };
  server.coordinator.on_poll = [&](const auto&, const services::PollCallback& done) {
    if (!has_resources || std::exchange(command_sent, true)) return;  // leave the poll pending
    const txn::Preparation prepared{*txn::BranchName::parse("a"), txn::Nonce(9)};
    const txn::Preparation shared{*txn::BranchName::parse("b"), {}};
    done(services::PollResponse{.clock_ms = 1'700'000'000'000,
                                .term = Term(2),
                                .commands = {{unknown, rpc::sample_xid(), prepared, "stock-db", 1},
                                             {unknown, rpc::sample_xid(), shared, "stock-db", 1}}});
  };
  server.start();
  std::atomic<int> rejections = 0;
  FakeStore store(FakeStore::Ages::actual);
  const std::string name = preparation{to_string(rpc::sample_xid()), "a", 9}.name();
  store.prepare(name, {{"thing", 1}});
  {
    client_options options;
    options.endpoints = {"127.0.0.1:" + std::to_string(server.port)};
    options.log = [&](log_level, std::string_view line) {
      if (line.find("unsupported command (action 9)") != std::string_view::npos) ++rejections;
    };
    client process(options);
    const FakeResource stock(process, "stock-db", store);
    EXPECT_TRUE(eventually([&] { return rejections >= 2; }));
  }
  EXPECT_EQ(store.prepared(), 1u) << "the branch must stay prepared";
}

}  // namespace
}  // namespace vow::sdk
