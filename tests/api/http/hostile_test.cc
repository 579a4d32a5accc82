// For any input, the server responds with an error or closes the connection, and keeps serving other clients.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/api/http/test_server.h"

namespace vow::http {
namespace {

using ::testing::AnyOf;
using ::testing::Eq;
using ::testing::HasSubstr;

constexpr std::chrono::milliseconds response_timeout{10'000};

Options short_read_timeout() {
  Options options = test_options();
  options.read_timeout_ms = 2'000;
  return options;
}

// Sends `bytes` followed by EOF and returns the response.
Reply send_raw(const TestServer& server, std::string_view bytes) {
  RawClient wire(server.port());
  wire.send(bytes);
  wire.finish();
  return wire.read();
}

TEST(Hostile, RejectsNonHttpInput) {
  TestServer server(short_read_timeout());
  const std::vector<std::string> garbage{
      "\r\n",
      std::string(4, '\0'),
      "\x16\x03\x01\x02\x01\x01\xfc\x03\x03",  // TLS ClientHello
      "GET\r\n\r\n",
      "GET /livez\r\n\r\n",
      "GET /livez HTTP/9.9\r\n\r\n",
      "GET livez HTTP/1.1\r\n\r\n",
      "GET http://elsewhere/livez HTTP/1.1\r\n\r\n",
      "GET /livez HTTP/1.1\r\n: no name\r\n\r\n",
      "GET /livez HTTP/1.1\r\nContent-Length : 5\r\n\r\n",
      std::string(70'000, 'G') + " /livez HTTP/1.1\r\n\r\n",
      "GET /" + std::string(70'000, 'x') + " HTTP/1.1\r\n\r\n",
      "GET /livez HTTP/1.1\r\n" + std::string(70'000, 'n') + ": v\r\n\r\n",
      "GET /livez HTTP/1.1\r\nX: " + std::string(70'000, 'v') + "\r\n\r\n",
  };
  for (const std::string& bytes : garbage) {
    EXPECT_THAT(send_raw(server, bytes).status, AnyOf(Eq(0), Eq(400))) << bytes.substr(0, 50);
  }
  std::string many_headers = "GET /livez HTTP/1.1\r\n";
  for (int i = 0; i < 1000; ++i) many_headers += "H" + std::to_string(i) + ": v\r\n";
  EXPECT_THAT(send_raw(server, many_headers + "\r\n").status, AnyOf(Eq(0), Eq(400)));
  EXPECT_EQ(server.get("/livez").status, 200);
}

TEST(Hostile, RejectsAmbiguousFraming) {
  TestServer server(short_read_timeout());
  const std::string post = "POST /v1/transactions HTTP/1.1\r\nHost: x\r\n";
  const std::vector<std::pair<std::string, std::string>> cases{
      {"Content-Length: 5\r\nContent-Length: 6\r\n\r\n", "Content-Length"},
      {"Content-Length: 5\r\nContent-Length: 5\r\n\r\n", "Content-Length"},
      {"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n", "Transfer-Encoding"},
      {"Transfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n", "Content-Length"},
      {"Transfer-Encoding: gzip, chunked\r\n\r\n", "Transfer-Encoding: expected chunked"},
      {"Transfer-Encoding: xchunked\r\n\r\n", "Transfer-Encoding: expected chunked"},
      {"Content-Length: -5\r\n\r\n", "Content-Length"},
      {"Content-Length: +5\r\n\r\n", "Content-Length"},
      {"Content-Length: 0x5\r\n\r\n", "Content-Length"},
      {"Transfer-Encoding: chunked\r\nTransfer-Encoding: x\r\n\r\n", "Transfer-Encoding"},
      {"Content-Length: 99999999999999999999\r\n\r\n", ""},
  };
  for (const auto& [headers, message] : cases) {
    RawClient wire(server.port());
    // The pipelined second request must not be served.
    wire.send(post + headers + "{}   " + request_text("GET", "/livez"));
    const Reply reply = wire.read();
    EXPECT_EQ(reply.status, 400) << headers;
    EXPECT_THAT(reply.error(), HasSubstr(message));
    EXPECT_EQ(wire.read().status, 0) << headers;
  }
}

TEST(Hostile, RejectsTruncatedBody) {
  TestServer server(short_read_timeout());
  const Reply reply =
      send_raw(server, "POST /v1/transactions HTTP/1.1\r\nContent-Length: 20\r\n\r\n{\"timeout_s\":1}");
  EXPECT_EQ(reply.status, 400);
  EXPECT_EQ(reply.error(), "invalid: the body ended after 15 bytes, but Content-Length is 20");
}

TEST(Hostile, RejectsInvalidJson) {
  TestServer server(short_read_timeout());
  const std::vector<std::string> bodies{
      "{",
      "}",
      "[",
      "nonsense",
      "null",
      "3",
      "\"x\"",
      "{\"timeout_s\":1",
      "{\"timeout_s\":1}}",
      "{\"timeout_s\":1} 2",
      "{'timeout_s':1}",
      "{timeout_s:1}",
      "{\"timeout_s\":1,}",
      "{\"timeout_s\":01}",
      "{\"timeout_s\":+1}",
      "{\"timeout_s\":0x1}",
      "{\"timeout_s\":1e999}",
      "{\"timeout_s\":-1e999}",
      "{\"timeout_s\":NaN}",
      "{\"timeout_s\":Infinity}",
      "{\"timeout_s\":" + std::string(100'000, '9') + "}",
      "{\"timeout_s\":1." + std::string(400, '1') + "}",
      "{\"timeout_s\":\"\xff\xfe\"}",
      "{\"timeout_s\xc0\xaf\":1}",
      "{\"timeout_s\":\"\xed\xa0\x80\"}",
      "{\"timeout_s\":\"\\ud800\"}",
      "{\"timeout_s\":\"\\u12\"}",
      "{\"timeout_s\":\"\\",
      "/**/{\"timeout_s\":1}",
      "\xef\xbb\xbf{\"timeout_s\":1}",
      std::string(1'000'000, '['),
      "{\"timeout_s\":" + std::string(500'000, '[') + std::string(500'000, ']') + "}",
      std::string(100'000, '{'),
      std::string("{\"timeout_s\":1") + '\0' + "}",
      std::string(1, '\0'),
      "{\"timeout_s\":{\"timeout_s\":{\"timeout_s\":1}}}",
      "{\"\":1}",
  };
  for (const std::string& body : bodies) {
    const Reply reply = server.post("/v1/transactions", body);
    EXPECT_EQ(reply.status, 400) << body.substr(0, 60);
    EXPECT_EQ(reply.member("code"), "invalid");
    EXPECT_GT(reply.member("message").size(), 20u);
    EXPECT_LT(reply.body.size(), 1000u) << "the error quotes too much input";
  }
}

TEST(Hostile, RejectsOversizedLists) {
  TestServer server(short_read_timeout());
  std::string list;
  for (int i = 0; i < 10'001; ++i) list += std::string(i == 0 ? "" : ",") + R"({"branch":"a","nonce":1})";
  const Reply reply = server.post(transaction("/commit"), "{\"preparations\":[" + list + "]}");
  EXPECT_EQ(reply.status, 400);
  EXPECT_EQ(reply.error(),
            "invalid: preparations: expected a list of at most 10000 elements, got 10001 elements");
}

TEST(Hostile, EscapesTargetsInErrors) {
  TestServer server(short_read_timeout());
  for (const std::string_view target :
       {"/%00", "/%ff%fe", "/a%0d%0aX:%20y", "/%22%5c", "/v1/transactions/%2e%2e/outcome",
        "/v1/transactions?state=%00%22%0a", "/?%=%", "/%", "/%4", "/v1?a&&b&=c"}) {
    const Reply reply = server.get(target);
    EXPECT_THAT(reply.status, AnyOf(Eq(400), Eq(404))) << target;
    EXPECT_EQ(reply.headers.count("x"), 0u);
    EXPECT_FALSE(reply.member("message").empty());  // valid JSON, hence valid UTF-8
  }
}

// Valid requests with bytes changed, removed or duplicated.
TEST(Hostile, SurvivesMutatedRequests) {
  TestServer server(short_read_timeout());
  Random random(20'240'601);
  const std::vector<std::string> valid{
      request_text("POST", transaction("/votes"),
                   R"({"branch":"a","nonce":1,"resource":"db","vote_kind":"prepared","session":3})"),
      request_text("POST", "/v1/sessions", R"({"process":"p","resources":[{"resource":"a","weight":3}]})"),
      request_text("GET", transaction("/outcome?branch=a&nonce=5")),
      "POST /v1/transactions HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n5\r\n{\"tim\r\nb\r\neout_s\": "
      "1}\r\n0\r\n\r\n",
  };
  std::map<int, int> statuses;
  for (int round = 0; round < 3000; ++round) {
    std::string bytes = valid[random.below(valid.size())];
    for (std::uint64_t mutations = random.between(1, 4); mutations > 0; --mutations) {
      const std::size_t at = random.below(bytes.size());
      switch (random.below(4)) {
        case 0:
          bytes[at] = static_cast<char>(random.below(256));
          break;
        case 1:
          bytes.erase(at, random.between(1, 8));
          break;
        case 2:
          bytes.insert(at, bytes.substr(at, random.between(1, 8)));
          break;
        default:
          bytes.insert(at, 1, "\0\"{}[],:%\r\n\\0"[random.below(12)]);
          break;
      }
    }
    ++statuses[send_raw(server, bytes).status];
  }
  EXPECT_GT(statuses[200], 0);
  EXPECT_GT(statuses[400], 1000);
  EXPECT_EQ(statuses[500], 0);
  EXPECT_EQ(server.get("/livez").status, 200);
}

TEST(Hostile, ReleasesAbortedConnections) {
  TestServer server(short_read_timeout());
  const std::string valid = request_text("POST", "/v1/transactions", R"({"timeout_s":1})");
  for (std::size_t cut = 0; cut <= valid.size(); ++cut) {
    RawClient wire(server.port());
    wire.send(valid.substr(0, cut));
  }
  // Only the /metrics request itself may remain.
  const auto is_drained = [](const std::string& metrics) {
    return metrics.find("vow_http_connections 1\n") != std::string::npos &&
           metrics.find("vow_http_requests_in_progress 1\n") != std::string::npos;
  };
  const auto deadline = std::chrono::steady_clock::now() + response_timeout;
  std::string metrics = server.get("/metrics").body;
  while (!is_drained(metrics) && std::chrono::steady_clock::now() < deadline)
    metrics = server.get("/metrics").body;
  EXPECT_THAT(metrics, HasSubstr("vow_http_connections 1\n"));
}

}  // namespace
}  // namespace vow::http
