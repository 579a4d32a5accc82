// Tests of HttpStepSender against an in-process HTTP server.
#include "coordinator/server/http_step_sender.h"

#include <future>

#include <Poco/StreamCopier.h>
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/support/http_service.h"
#include "tests/support/scripted_coordinator.h"

namespace vow::server {
namespace {

using sagas::Answer;
using Kind = sagas::Answer::Kind;
using ::testing::HasSubstr;
using namespace Poco::Net;

// Responds to "/409" with that status and echoes the method, idempotency key and body. "/slow" takes a
// second.
void answer(HTTPServerRequest& request, HTTPServerResponse& response) {
  std::string body;
  Poco::StreamCopier::copyToString(request.stream(), body);
  const std::string path = request.getURI().substr(1);
  if (path == "slow") std::this_thread::sleep_for(std::chrono::seconds(1));
  response.setStatus(static_cast<HTTPResponse::HTTPStatus>(path == "slow" ? 200 : std::stoi(path)));
  response.send() << request.getMethod() << ' ' << request.get("idempotency-key", "-") << ' ' << body;
}

class StepRequestsTest : public ::testing::Test {
 protected:
  StepRequestsTest() { loop_.start(); }
  std::future<Answer> send(const std::string& call, std::string body = "7") {
    const auto promise = std::make_shared<std::promise<Answer>>();
    requests_->call({.call = call, .headers = {{"idempotency-key", "k"}}, .body = std::move(body)},
                    [promise](Answer answer) { promise->set_value(std::move(answer)); });
    return promise->get_future();
  }
  [[nodiscard]] std::string url(const std::string& path) const {
    return fmt::format("http://127.0.0.1:{}/{}", server_.port(), path);
  }
  void allow(StepRequests::Options options) { requests_ = std::make_unique<StepRequests>(options, loop_); }

  vow::testing::HttpService server_{answer};
  vow::testing::ScriptedCoordinator coordinator_;
  vow::testing::ThreadLoop loop_{coordinator_};
  std::unique_ptr<StepRequests> requests_ =
      std::make_unique<StepRequests>(StepRequests::Options{.hosts = {"127.0.0.1"}}, loop_);
};

TEST_F(StepRequestsTest, MapsStatusCodesToResults) {
  const auto is = [&](const std::string& call, Kind kind, const std::string& text) {
    const Answer answer = send(call).get();
    EXPECT_EQ(answer.kind, kind) << call;
    EXPECT_EQ(answer.text, text);
  };
  is("POST " + url("200"), Kind::done, "POST k 7");
  is("PUT " + url("201"), Kind::done, "PUT k 7");
  is("GET " + url("200"), Kind::done, "GET k ");
  is("DELETE " + url("409"), Kind::refused, "DELETE k 7");
  is("POST " + url("202"), Kind::not_yet, "");
  is("POST " + url("425"), Kind::not_yet, "");
  is("POST " + url("500"), Kind::error, "HTTP status 500: POST k 7");
  is("POST " + url("302"), Kind::error, "HTTP status 302: POST k 7");
}

TEST_F(StepRequestsTest, EnforcesHostAllowlist) {
  allow({.hosts = {"flights", fmt::format("127.0.0.1:{}", server_.port())}});
  EXPECT_EQ(send("POST " + url("200")).get().kind, Kind::done);
  for (const std::string other :
       {"http://127.0.0.1:1/", "http://localhost:7480/v1", "http://flights@169.254.169.254/",
        "http://127.0.0.1.example/", "http://[::1]/"}) {
    const Answer answer = send("POST " + other).get();
    EXPECT_EQ(answer.kind, Kind::error) << other;
    EXPECT_THAT(answer.text, HasSubstr("is not allowed for saga steps: add it to sagas.http_hosts"));
  }
}

TEST_F(StepRequestsTest, ReportsTimeoutAndConnectFailure) {
  allow({.hosts = {"127.0.0.1"}, .timeout = std::chrono::milliseconds(100)});
  EXPECT_THAT(send("POST " + url("slow")).get().text, HasSubstr("timed out"));
  EXPECT_THAT(send("POST http://127.0.0.1:1/").get().text, HasSubstr("127.0.0.1:1: Failed to connect"));
}

TEST_F(StepRequestsTest, SendsConcurrently) {
  std::vector<std::future<Answer>> all;
  for (int i = 0; i < 500; ++i) all.push_back(send("POST " + url("200"), std::to_string(i)));
  for (int i = 0; i < 500; ++i)
    EXPECT_EQ(all[static_cast<std::size_t>(i)].get().text, fmt::format("POST k {}", i));
}

TEST_F(StepRequestsTest, CancelsRequestsOnDestruction) {
  const auto never = send("POST " + url("slow"));
  requests_.reset();
  EXPECT_EQ(never.wait_for(std::chrono::seconds(0)), std::future_status::ready) << "the waiter is released";
}

}  // namespace
}  // namespace vow::server
