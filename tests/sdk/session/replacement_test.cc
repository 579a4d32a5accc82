// Tests that a replaced session is closed. If it expired instead, the leader would roll back its transactions.
#include <atomic>
#include <mutex>
#include <vector>

#include <gmock/gmock.h>

#include "tests/common/rpc/served.h"
#include "tests/support/eventually.h"

#include "vow/client.h"

namespace vow::sdk {
namespace {

// The first poll of each test fails, which makes the client open a second session.
class SessionReplacement : public ::testing::Test {
 protected:
  // Runs a client from its start to its shutdown. Its first session has term 2.
  void run_client(Term second_term) {
    server_.coordinator.on_open_session = [this, second_term](const auto&) {
      const std::uint32_t index = ++sessions_;
      const Term term = index == 1 ? Term(2) : second_term;
      return services::OpenSessionResponse{
          txn::session_number(term, index), 7, 3, term, 1'700'000'000'000, 30'000, 3'600};
    };
    server_.coordinator.on_poll = [this](const auto&, const services::PollCallback& done) {
      if (++polls_ == 1) done(services::reject(services::Code::not_ready, "injected"));
    };
    server_.coordinator.on_close_session = [this](txn::SessionNumber session) {
      const std::lock_guard lock(mutex_);
      closed_.push_back(txn::session_index(session));
    };
    server_.start();

    client_options options;
    options.endpoints = {"127.0.0.1:" + std::to_string(server_.port)};
    options.call_timeout = std::chrono::seconds(60);
    const client app(options);
    EXPECT_TRUE(eventually([&] { return polls_ == 2; }));
  }
  // Returns the closed sessions, once the shutdown has closed the second.
  std::vector<std::uint64_t> closed() {
    EXPECT_TRUE(eventually([&] {
      const std::lock_guard lock(mutex_);
      return !closed_.empty() && closed_.back() == 2;
    }));
    const std::lock_guard lock(mutex_);
    return closed_;
  }

  std::atomic<std::uint32_t> sessions_{0};
  std::atomic<int> polls_{0};
  std::mutex mutex_;
  std::vector<std::uint64_t> closed_;  // guarded by mutex_
  rpc::TestServer server_;
};

TEST_F(SessionReplacement, ClosesTheOldSessionThroughTheNewOne) {
  run_client(/*second_term=*/Term(2));
  EXPECT_THAT(closed(), ::testing::ElementsAre(1u, 2u));
}

TEST_F(SessionReplacement, DoesNotCloseASessionOfAnEarlierTerm) {
  run_client(/*second_term=*/Term(3));
  EXPECT_THAT(closed(), ::testing::ElementsAre(2u));
}

}  // namespace
}  // namespace vow::sdk
