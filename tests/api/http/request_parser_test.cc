// Parsing must not depend on how the input is fragmented.
#include "coordinator/api/http/request_parser.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace vow::http {
namespace {

using ::testing::ElementsAre;

constexpr std::size_t max_body = 100;
const std::string three_requests =
    "POST /a HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc"
    "GET /b HTTP/1.1\r\nHost: x\r\n\r\n"
    "POST /c HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nde\r\n1;x=y\r\nf\r\n0\r\n\r\n";

std::vector<std::string> parse_all(RequestParser& reader) {
  std::vector<std::string> all;
  while (const auto incoming = reader.next())
    all.push_back(incoming->request ? incoming->request->target + " " + incoming->request->body : "refused");
  return all;
}

TEST(RequestParser, ParsesPipelinedRequests) {
  RequestParser reader(max_body);
  reader.feed(three_requests);
  EXPECT_THAT(parse_all(reader), ElementsAre("/a abc", "/b ", "/c def"));
  EXPECT_FALSE(reader.has_begun());
}

TEST(RequestParser, ReassemblesFragments) {
  for (std::size_t size = 1; size < three_requests.size(); ++size) {
    RequestParser reader(max_body);
    std::vector<std::string> all;
    for (std::size_t offset = 0; offset < three_requests.size(); offset += size) {
      reader.feed(std::string_view(three_requests).substr(offset, size));
      for (std::string& item : parse_all(reader)) all.push_back(std::move(item));
    }
    EXPECT_THAT(all, ElementsAre("/a abc", "/b ", "/c def")) << "pieces of " << size;
  }
}

TEST(RequestParser, KeepsHeaderValuesUnchanged) {
  RequestParser reader(max_body);
  reader.feed("GET /a HTTP/1.1\r\nReferer: http://a/b?q=?\r\nX-Word: =?utf-8?Q?5?=\r\n\r\n");
  const auto result = reader.next();
  ASSERT_TRUE(result && result->request);
  EXPECT_EQ(result->request->header("referer"), "http://a/b?q=?");
  EXPECT_EQ(result->request->header("x-word"), "=?utf-8?Q?5?=");
}

TEST(RequestParser, BoundsEndlessHeadersAndChunkLines) {
  const std::string header = "X: " + std::string(1'000, 'v') + "\r\n";
  for (const auto& [start, piece] : std::vector<std::pair<std::string, std::string>>{
           {"GET /a HTTP/1.1\r\n", header},
           {"POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1;", std::string(1'000, 'x')},
           {"POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n", header}}) {
    RequestParser reader(max_body);
    reader.feed(start);
    std::optional<ParseResult> result;
    for (int i = 0; i < 70 && !(result = reader.next()); ++i) reader.feed(piece);
    EXPECT_TRUE(result && !result->request) << start;
  }
}

TEST(RequestParser, SendsContinueOnce) {
  RequestParser reader(max_body);
  reader.feed("POST /a HTTP/1.1\r\nContent-Length: 3\r\nExpect: 100-continue\r\n\r\n");
  EXPECT_FALSE(reader.next());
  EXPECT_TRUE(reader.wants_continue());
  EXPECT_FALSE(reader.wants_continue());
}

TEST(RequestParser, RejectsOversizedBodyEarly) {
  for (const char* body : {"Content-Length: 101\r\n\r\n", "Transfer-Encoding: chunked\r\n\r\n65\r\n",
                           "Transfer-Encoding: chunked\r\n\r\nffffffffffffffff\r\n"}) {
    RequestParser reader(max_body);
    reader.feed(std::string("POST /a HTTP/1.1\r\n") + body);
    const auto result = reader.next();
    ASSERT_TRUE(result && !result->request) << body;
    EXPECT_EQ(result->error.status, 413) << body;
  }
}

TEST(RequestParser, RejectsAmbiguousHeaders) {
  for (const char* lines : {"Host: x\n\nGET /b HTTP/1.1", "X: a\r\rContent-Length: 60", "no header",
                            " folded: x", "Content-Length: =?utf-8?Q?5?="}) {
    RequestParser reader(max_body);
    reader.feed(std::string("GET /a HTTP/1.1\r\nHost: x\r\n") + lines + "\r\n\r\n");
    const auto result = reader.next();
    ASSERT_TRUE(result && !result->request) << lines;
    EXPECT_EQ(result->error.status, 400) << lines;
  }
}

TEST(RequestParser, RejectsMalformedChunks) {
  for (const char* chunks : {"x\r\n", "-1\r\n", "2\r\nabc\r\n0\r\n\r\n", "2\r\nabXY0\r\n\r\n", " 2\r\nab\r\n",
                             "0\r\nX: y\r\n\r\n"}) {
    RequestParser reader(max_body);
    reader.feed(std::string("POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n") + chunks);
    const auto result = reader.next();
    ASSERT_TRUE(result && !result->request) << chunks;
    EXPECT_EQ(result->error.status, 400) << chunks;
  }
}

}  // namespace
}  // namespace vow::http
