// Tests of HttpStepSender against an in-process HTTP server.
#include "coordinator/server/http_step_sender.h"

#include <atomic>
#include <future>
#include <string_view>

#include <Poco/Net/StreamSocket.h>
#include <Poco/StreamCopier.h>
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>

#include "coordinator/api/http/loop_executor.h"
#include "tests/support/http_service.h"
#include "tests/support/scripted_coordinator.h"

namespace vow::server {
namespace {

using services::StepResponse;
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
  std::future<StepResponse> send(const std::string& call, std::string body = "7",
                                 std::uint64_t timeout_ms = 0) {
    const auto promise = std::make_shared<std::promise<StepResponse>>();
    sender_->call({.call = call,
                   .headers = {{"idempotency-key", "k"}},
                   .body = std::move(body),
                   .timeout_ms = timeout_ms},
                  [promise](StepResponse result) { promise->set_value(std::move(result)); });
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

TEST_F(HttpStepSenderTest, ReturnsResponsesWithoutFollowingRedirects) {
  const auto expect_response = [&](const std::string& method, int status, const std::string& body) {
    const StepResponse response = send(method + " " + url(std::to_string(status))).get();
    EXPECT_EQ(response.status, status) << method;
    EXPECT_EQ(response.body, body);
  };
  expect_response("POST", 200, "POST k 7");
  expect_response("PUT", 201, "PUT k 7");
  expect_response("GET", 200, "GET k ");
  expect_response("DELETE", 409, "DELETE k 7");
  expect_response("POST", 500, "POST k 7");
  expect_response("POST", 302, "POST k 7");
}

TEST_F(HttpStepSenderTest, SlowLookupDelaysNoOtherHost) {
  std::promise<void> release;
  const auto lookups = std::make_shared<std::atomic<int>>(0);
  allow({.hosts = {"slow", "fast", "gone"},
         .lookup = [lookups,
                    released = release.get_future().share()](const Endpoint& name) -> net::ResolveResult {
           if (name.host == "gone") return Failure{std::string("cannot resolve host gone")};
           if (name.host == "slow" && ++*lookups == 1) released.wait();
           return net::resolve({"127.0.0.1", 0});
         }});
  const auto call = [&](const char* host) {
    return fmt::format("POST http://{}:{}/200", host, server_.port());
  };
  auto waiting = send(call("slow"));
  EXPECT_THAT(send(call("slow"), "7", 20).get().body, HasSubstr("the lookup timed out"));
  EXPECT_EQ(send(call("fast")).get().status, 200);
  EXPECT_EQ(send(call("gone")).get().body, "cannot resolve host gone");
  release.set_value();
  EXPECT_EQ(waiting.get().status, 200);
  EXPECT_EQ(lookups->load(), 1);
}

TEST_F(HttpStepSenderTest, EnforcesHostAllowlist) {
  allow({.hosts = {"flights", fmt::format("127.0.0.1:{}", server_.port())}});
  EXPECT_EQ(send("POST " + url("200")).get().status, 200);
  for (const std::string other :
       {"http://127.0.0.1:1/", "http://localhost:7480/v1", "http://flights@169.254.169.254/",
        "http://127.0.0.1.example/", "http://[::1]/"}) {
    const StepResponse result = send("POST " + other).get();
    EXPECT_EQ(result.status, 0) << other;
    EXPECT_EQ(sender_->check_destination("POST " + other), result.body);
    EXPECT_THAT(result.body, HasSubstr("is not allowed for saga steps: add it to sagas.allowed_hosts"));
  }
}

TEST_F(HttpStepSenderTest, RejectsDisguisedHostsWithoutEchoingSecrets) {
  for (const char* host : {"127.0.0.1:secret@127.0.0.1", "0x7f.1", "127.0.0.%31", "127.0.0.1 secret"}) {
    const std::string error =
        send(fmt::format("POST http://{}:{}/200?secret", host, server_.port())).get().body;
    EXPECT_THAT(error, HasSubstr("is not allowed")) << host;
    EXPECT_THAT(error, Not(HasSubstr("secret")));
  }
}

TEST_F(HttpStepSenderTest, AbortsEndlessResponses) {
  const std::string chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
  const struct {
    std::string start, repeated;
    int status;
  } responses[] = {{chunked + "0\r\n", "trailer: x\r\n", 0},
                   {chunked + "1;", "extension", 0},
                   {"HTTP/1.1 200 OK\r\n", "header: x\r\n", 0},
                   {"", "HTTP/1.1 103 Early Hints\r\n\r\n", 0},
                   {chunked, "4\r\nbody\r\n", 200},
                   {"HTTP/1.1 409 Conflict\r\n\r\n", "body", 409}};
  for (const auto& [start, repeated, status] : responses) {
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
    const StepResponse result = pending.get();
    EXPECT_EQ(result.status, status) << repeated;
    EXPECT_EQ(result.is_too_long, status != 0) << repeated;
    EXPECT_THAT(result.body, ::testing::MatchesRegex(status == 0 ? ".* are too large" : "")) << repeated;
  }
}

TEST_F(HttpStepSenderTest, LargeResponsesShareOneBufferLimit) {
  const auto echo = [&](http::Client& limited, std::size_t bytes) {
    const auto promise = std::make_shared<std::promise<std::string>>();
    limited.send(
        {.method = "POST",
         .url = url("200"),
         .headers = {},
         .body = std::string(bytes, 'x'),
         .timeout = std::chrono::seconds(30),
         .max_response_bytes = 1u << 20},
        [promise](const auto& received) { promise->set_value(received ? "ok" : received.error().message); });
    return promise->get_future().get();
  };
  http::Client roomy({.max_buffered_bytes = 100'000}, http::on_loop(loop_));
  http::Client full({.max_buffered_bytes = 0}, http::on_loop(loop_));
  EXPECT_THAT(echo(roomy, 200'000), HasSubstr("no memory for another large response"));
  for (int i = 0; i < 2; ++i) EXPECT_EQ(echo(roomy, 90'000), "ok") << "a finished response frees its share";
  EXPECT_EQ(echo(full, 60'000), "ok") << "a small response always fits";
}

TEST_F(HttpStepSenderTest, LimitsRequestsInFlight) {
  allow({.hosts = {"127.0.0.1"}, .max_connections = 2});
  const ServerSocket silent = vow::testing::loopback_socket();
  const std::string call = fmt::format("POST http://{}/", silent.address().toString());
  const auto first = send(call), second = send(call);
  EXPECT_EQ(send("POST " + url("200")).get().body, "too many concurrent requests");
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
  EXPECT_EQ(pending.get().status, 204);
  EXPECT_EQ(send("POST " + url("200")).get().status, 200);
  EXPECT_EQ(idle.receiveBytes(buffer, sizeof buffer), 0);
}

TEST_F(HttpStepSenderTest, ReportsTimeoutAndConnectFailure) {
  allow({.hosts = {"127.0.0.1"}, .timeout = std::chrono::milliseconds(100)});
  EXPECT_THAT(send("POST " + url("slow")).get().body, HasSubstr("timed out"));
  EXPECT_THAT(send("POST http://127.0.0.1:1/").get().body, HasSubstr("127.0.0.1:1: Failed to connect"));
}

TEST_F(HttpStepSenderTest, SendsConcurrently) {
  std::vector<std::future<StepResponse>> results;
  for (int i = 0; i < 500; ++i) results.push_back(send("POST " + url("200"), std::to_string(i)));
  for (int i = 0; i < 500; ++i)
    EXPECT_EQ(results[static_cast<std::size_t>(i)].get().body, fmt::format("POST k {}", i));
}

TEST_F(HttpStepSenderTest, CancelsRequestsOnDestruction) {
  const auto pending = send("POST " + url("slow"));
  sender_.reset();
  EXPECT_EQ(pending.wait_for(std::chrono::seconds(0)), std::future_status::ready) << "the waiter is released";
}

}  // namespace
}  // namespace vow::server
