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

using sagas::AttemptResult;
using Kind = sagas::AttemptResult::Kind;
using ::testing::HasSubstr;
using namespace Poco::Net;

// Responds to "/409" with that status and echoes the method, idempotency key and body. "/slow" takes a
// second.
void handle_request(HTTPServerRequest& request, HTTPServerResponse& response) {
  std::string body;
  Poco::StreamCopier::copyToString(request.stream(), body);
  const std::string path = request.getURI().substr(1);
  if (path == "slow") std::this_thread::sleep_for(std::chrono::seconds(1));
  response.setStatus(static_cast<HTTPResponse::HTTPStatus>(path == "slow" ? 200 : std::stoi(path)));
  response.send() << request.getMethod() << ' ' << request.get("idempotency-key", "-") << ' ' << body;
}

class HttpStepSenderTest : public ::testing::Test {
 protected:
  HttpStepSenderTest() { loop_.start(); }
  std::future<AttemptResult> send(const std::string& call, std::string body = "7") {
    const auto promise = std::make_shared<std::promise<AttemptResult>>();
    sender_->call({.call = call, .headers = {{"idempotency-key", "k"}}, .body = std::move(body)},
                  [promise](AttemptResult result) { promise->set_value(std::move(result)); });
    return promise->get_future();
  }
  [[nodiscard]] std::string url(const std::string& path) const {
    return fmt::format("http://127.0.0.1:{}/{}", server_.port(), path);
  }
  void allow(HttpStepSender::Options options) { sender_ = std::make_unique<HttpStepSender>(options, loop_); }

  vow::testing::HttpService server_{handle_request};
  vow::testing::ScriptedCoordinator coordinator_;
  vow::testing::ThreadLoop loop_{coordinator_};
  std::unique_ptr<HttpStepSender> sender_ =
      std::make_unique<HttpStepSender>(HttpStepSender::Options{.hosts = {"127.0.0.1"}}, loop_);
};

TEST_F(HttpStepSenderTest, MapsStatusCodesToResults) {
  const auto expect_result = [&](const std::string& call, Kind kind, const std::string& text) {
    const AttemptResult result = send(call).get();
    EXPECT_EQ(result.kind, kind) << call;
    EXPECT_EQ(result.text, text);
  };
  expect_result("POST " + url("200"), Kind::completed, "POST k 7");
  expect_result("PUT " + url("201"), Kind::completed, "PUT k 7");
  expect_result("GET " + url("200"), Kind::completed, "GET k ");
  expect_result("DELETE " + url("409"), Kind::refused, "DELETE k 7");
  expect_result("POST " + url("202"), Kind::pending, "");
  expect_result("POST " + url("425"), Kind::pending, "");
  expect_result("POST " + url("500"), Kind::error, "HTTP status 500: POST k 7");
  expect_result("POST " + url("302"), Kind::error, "HTTP status 302: POST k 7");
}

TEST_F(HttpStepSenderTest, EnforcesHostAllowlist) {
  allow({.hosts = {"flights", fmt::format("127.0.0.1:{}", server_.port())}});
  EXPECT_EQ(send("POST " + url("200")).get().kind, Kind::completed);
  for (const std::string other :
       {"http://127.0.0.1:1/", "http://localhost:7480/v1", "http://flights@169.254.169.254/",
        "http://127.0.0.1.example/", "http://[::1]/"}) {
    const AttemptResult result = send("POST " + other).get();
    EXPECT_EQ(result.kind, Kind::error) << other;
    EXPECT_THAT(result.text, HasSubstr("is not allowed for saga steps: add it to sagas.allowed_hosts"));
  }
}

TEST_F(HttpStepSenderTest, ReportsTimeoutAndConnectFailure) {
  allow({.hosts = {"127.0.0.1"}, .timeout = std::chrono::milliseconds(100)});
  EXPECT_THAT(send("POST " + url("slow")).get().text, HasSubstr("timed out"));
  EXPECT_THAT(send("POST http://127.0.0.1:1/").get().text, HasSubstr("127.0.0.1:1: Failed to connect"));
}

TEST_F(HttpStepSenderTest, SendsConcurrently) {
  std::vector<std::future<AttemptResult>> results;
  for (int i = 0; i < 500; ++i) results.push_back(send("POST " + url("200"), std::to_string(i)));
  for (int i = 0; i < 500; ++i)
    EXPECT_EQ(results[static_cast<std::size_t>(i)].get().text, fmt::format("POST k {}", i));
}

TEST_F(HttpStepSenderTest, CancelsRequestsOnDestruction) {
  const auto pending = send("POST " + url("slow"));
  sender_.reset();
  EXPECT_EQ(pending.wait_for(std::chrono::seconds(0)), std::future_status::ready) << "the waiter is released";
}

}  // namespace
}  // namespace vow::server
