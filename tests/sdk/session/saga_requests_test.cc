// The errors of starts and signals tell whether an attempt may have taken effect.
#include <atomic>
#include <stop_token>

#include <gmock/gmock.h>

#include "tests/common/rpc/served.h"

#include "vow/client.h"

namespace vow::sdk {
namespace {

class SagaRequests : public ::testing::Test {
 protected:
  SagaRequests() {
    server_.coordinator.on_open_session = [](const auto&) {
      return services::OpenSessionResponse{
          txn::session_number(Term(2), 5), 7, 3, Term(2), 1'700'000'000'000, 30'000, 3'600};
    };
    server_.coordinator.on_poll = [](const auto&, const auto&) {};
  }
  // The client requests `stop_` once it has received the error "last attempt".
  client_options start() {
    server_.start();
    client_options options;
    options.endpoints = {"127.0.0.1:" + std::to_string(server_.port)};
    options.log = [this](log_level, std::string_view line) {
      if (line.find("last attempt") != std::string_view::npos) stop_.request_stop();
    };
    return options;
  }
  // Starts a saga whose first attempt fails with `first`, and whose further attempts are rejected.
  void start_saga_after(services::Code first) {
    server_.coordinator.on_start_saga = [this, first] {
      const int attempt = ++attempts_;
      return services::reject(attempt == 1 ? first : services::Code::overloaded,
                              attempt < 5 ? "earlier attempt" : "last attempt");
    };
    client app(start());
    (void)app.start_saga("trip", "1", {.key = "t-17", .stop = stop_.get_token()});
  }

  std::atomic<int> attempts_{0};
  std::stop_source stop_;
  rpc::TestServer server_;
};

TEST_F(SagaRequests, RejectedStartBacksOffAndIsUnavailable) {
  const auto start_time = std::chrono::steady_clock::now();
  EXPECT_THROW(start_saga_after(services::Code::not_ready), unavailable);
  EXPECT_GE(std::chrono::steady_clock::now() - start_time, std::chrono::milliseconds(25 + 50 + 100 + 200));
}

TEST_F(SagaRequests, AmbiguousStartNamesItsKey) {
  EXPECT_THAT([&] { start_saga_after(services::Code::unknown); },
              ::testing::ThrowsMessage<outcome_unknown>(::testing::HasSubstr("'t-17'")));
}

TEST_F(SagaRequests, FinishedSagaAfterAnAmbiguousSignalIsUnknown) {
  server_.coordinator.on_signal_saga = [this]() -> Result<wire::SignalResponse, services::Error> {
    const int attempt = ++attempts_;
    if (attempt == 1) return services::reject(services::Code::unknown, "lost");
    if (attempt == 3) return services::reject(services::Code::not_ready, "no effect");
    wire::SignalResponse response;
    response.result = wire::SignalResult::saga_finished;
    return response;
  };
  client app(start());
  const saga_key trip{.name = "trip", .key = "t-17"};
  EXPECT_THROW((void)app.signal_saga(trip, "approval"), outcome_unknown);
  EXPECT_EQ(app.signal_saga(trip, "approval"), signal_result::saga_finished);
}

}  // namespace
}  // namespace vow::sdk
