// Tests commands from a newer coordinator that this SDK does not recognize.
#include <gtest/gtest.h>

#include "tests/common/rpc/served.h"
#include "tests/sdk/client/fake_resource.h"

namespace vow::sdk {
namespace {

TEST(NewerCoordinator, RejectsUnknownCommand) {
  const auto unknown = static_cast<txn::Action>(9);
  rpc::Served served;
  bool serves = false;  // accessed only on the event loop, like command_sent
  bool is_asked = false;
  served.coordinator.on_open_session = [&](const services::OpenSession& request) {
    serves = !request.serves.empty();
    is_asked = false;  // a command sent on an abandoned session is lost
    return services::SessionOpened{.session = txn::session_number(Term(2), 5),
                                   .cell = 7,
                                   .incarnation = 3,
                                   .term = Term(2),
                                   .clock_ms = 1'700'000'000'000,
                                   .expires_after_ms = 30'000,
                                   .timeout_s_max = 3'600};
  };
  served.coordinator.on_poll = [&](const auto&, const services::PollDone& done) {
    if (!serves || std::exchange(is_asked, true)) return;  // leave the poll pending
    const txn::Preparation prepared{*txn::BranchName::from("a"), txn::Nonce(9)};
    const txn::Preparation shared{*txn::BranchName::from("b"), {}};
    done(services::Polled{.clock_ms = 1'700'000'000'000,
                          .term = Term(2),
                          .commands = {{unknown, rpc::some_xid(), prepared, "stock-db", 1},
                                       {unknown, rpc::some_xid(), shared, "stock-db", 1}}});
  };
  served.start();
  std::atomic<int> refusals = 0;
  Shelf shelf(Shelf::Ages::as_they_are);
  const std::string name = preparation{to_string(rpc::some_xid()), "a", 9}.name();
  shelf.prepare(name, {{"thing", 1}});
  {
    client_options options;
    options.coordinators = {"127.0.0.1:" + std::to_string(served.port)};
    options.log = [&](log_level, std::string_view line) {
      if (line.find("unsupported command (action 9)") != std::string_view::npos) ++refusals;
    };
    client process(options);
    const ShelfResource stock(process, "stock-db", shelf);
    EXPECT_TRUE(eventually([&] { return refusals >= 2; }));
  }
  EXPECT_EQ(shelf.prepared(), 1u) << "the branch must stay prepared";
}

}  // namespace
}  // namespace vow::sdk
