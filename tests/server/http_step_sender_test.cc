// Tests of HttpStepSender against an in-process HTTP server.
#include "coordinator/server/http_step_sender.h"

#include <future>
#include <string_view>

#include <Poco/Net/StreamSocket.h>
#include <Poco/StreamCopier.h>
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>

#include "tests/support/http_service.h"
#include "tests/support/scripted_coordinator.h"

namespace vow::server {
namespace {

using sagas::AttemptResult;
using Kind = sagas::AttemptResult::Kind;
using ::testing::HasSubstr;
using ::testing::Not;
using namespace Poco::Net;

// Responds to "/409" with that status and echoes the method, idempotency key and body. "/slow" takes a
// second.
void handle_request(HTTPServerRequest& request, HTTPServerResponse& response) {
  std::string body;
  Poco::StreamCopier::copyToString(request.stream(), body);
  const std::string path = request.getURI().substr(1);
  if (path == "slow") std::this_thread::sleep_for(std::chrono::seconds(1));
  response.setStatus(static_cast<HTTPResponse::HTTPStatus>(path == "slow" ? 200 : std::stoi(path)));
  response.set("location", "/200");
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
  void allow(const HttpStepSender::Options& options) {
    sender_ = std::make_unique<HttpStepSender>(options, loop_);
  }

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

TEST_F(HttpStepSenderTest, RejectsDisguisedHostsWithoutEchoingSecrets) {
  for (const char* host : {"127.0.0.1:secret@127.0.0.1", "0x7f.1", "127.0.0.%31", "127.0.0.1 secret"}) {
    const std::string error =
        send(fmt::format("POST http://{}:{}/200?secret", host, server_.port())).get().text;
    EXPECT_THAT(error, HasSubstr("is not allowed")) << host;
    EXPECT_THAT(error, Not(HasSubstr("secret")));
  }
}

TEST_F(HttpStepSenderTest, AbortsEndlessResponses) {
  const std::string chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
  const struct {
    std::string start, repeated;
    Kind kind;
  } responses[] = {{chunked + "0\r\n", "trailer: x\r\n", Kind::error},
                   {chunked + "1;", "extension", Kind::error},
                   {"HTTP/1.1 200 OK\r\n", "header: x\r\n", Kind::error},
                   {"", "HTTP/1.1 103 Early Hints\r\n\r\n", Kind::error},
                   {chunked, "4\r\nbody\r\n", Kind::completed},
                   {"HTTP/1.1 409 Conflict\r\n\r\n", "body", Kind::refused}};
  for (const auto& [start, repeated, kind] : responses) {
    ServerSocket listener = vow::testing::loopback_socket();
    auto pending = send(fmt::format("POST http://{}/", listener.address().toString()));
    StreamSocket socket = listener.acceptConnection();
    std::string block;
    while (block.size() < 10'000) block += repeated;
    constexpr int max_blocks = 5'000;  // far more than the socket buffers hold
    int blocks = 0;
    for (std::string_view bytes = start; blocks < max_blocks; bytes = block, ++blocks) {
      if (::send(socket.impl()->sockfd(), bytes.data(), bytes.size(), MSG_NOSIGNAL) < 0) break;
    }
    socket.close();
    EXPECT_LT(blocks, max_blocks) << repeated;
    const AttemptResult result = pending.get();
    EXPECT_EQ(result.kind, kind) << repeated;
    EXPECT_THAT(result.text, ::testing::MatchesRegex(kind == Kind::error ? ".* are too large" : ""))
        << repeated;
  }
}

TEST_F(HttpStepSenderTest, LimitsRequestsInFlight) {
  allow({.hosts = {"127.0.0.1"}, .max_connections = 2});
  const ServerSocket silent = vow::testing::loopback_socket();
  const std::string call = fmt::format("POST http://{}/", silent.address().toString());
  const auto first = send(call), second = send(call);
  EXPECT_EQ(send("POST " + url("200")).get().text, "too many concurrent requests");
}

TEST_F(HttpStepSenderTest, ClosesIdleConnectionAtConnectionLimit) {
  allow({.hosts = {"127.0.0.1"}, .max_connections = 1});
  ServerSocket listener = vow::testing::loopback_socket();
  auto pending = send(fmt::format("GET http://{}/", listener.address().toString()));
  StreamSocket idle = listener.acceptConnection();
  idle.setReceiveTimeout(Poco::Timespan(10, 0));
  char buffer[1'000];
  ASSERT_GT(idle.receiveBytes(buffer, sizeof buffer), 0);
  const std::string response = "HTTP/1.1 204 No Content\r\n\r\n";
  idle.sendBytes(response.data(), static_cast<int>(response.size()));
  EXPECT_EQ(pending.get().kind, Kind::completed);
  EXPECT_EQ(send("POST " + url("200")).get().kind, Kind::completed);
  EXPECT_EQ(idle.receiveBytes(buffer, sizeof buffer), 0);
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
