// Validation errors name the field and the expected value.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/api/http/test_server.h"

namespace vow::http {
namespace {

using ::testing::HasSubstr;

const std::string valid_vote = R"({"branch":"a","nonce":1,"resource":"db","vote_kind":"prepared"})";

std::string replaced(std::string body, std::string_view old_text, std::string_view new_text) {
  return body.replace(body.find(old_text), old_text.size(), new_text);
}

struct InvalidCase {
  std::string name;
  std::string method;
  std::string target;
  std::string body;
  std::string message;
};

void PrintTo(const InvalidCase& test_case, std::ostream* out) {
  *out << test_case.method << " " << test_case.target;
}

class WrongRequest : public ::testing::TestWithParam<InvalidCase> {};

TEST_P(WrongRequest, ReturnsDescriptiveError) {
  TestServer server;
  const Reply reply = call(server.port(), GetParam().method, GetParam().target, GetParam().body);
  EXPECT_EQ(reply.status, 400) << reply.body;
  EXPECT_EQ(reply.error(), "invalid: " + GetParam().message);
}

std::vector<InvalidCase> invalid_votes() {
  const std::string votes = transaction("/votes");
  const std::string nonces = "an integer from 1 to 1099511627775";
  const auto nonce = [&](std::string_view value) {
    return replaced(valid_vote, ":1,", ":" + std::string(value) + ",");
  };
  return {
      {"missing", "POST", votes, replaced(valid_vote, R"("nonce":1,)", ""),
       "nonce: expected " + nonces + ", got nothing: the field is missing"},
      {"misspelt", "POST", votes, replaced(valid_vote, "\"branch\":\"a\"", R"("branch":"a","sesion":1)"),
       "unknown field \"sesion\"; did you mean \"session\"?"},
      {"strange", "POST", votes, replaced(valid_vote, "\"branch\":\"a\"", R"("branch":"a","colour":1)"),
       "unknown field \"colour\"; expected one of: xid, branch, nonce, resource, vote_kind, session, "
       "enlistment, is_stateless, table_id, error"},
      {"stateless", "POST", votes,
       replaced(valid_vote, "\"branch\":\"a\"", R"("branch":"a","is_stateless":true)"),
       "a vote with is_stateless must have the table_id of its database"},
      {"null", "POST", votes, nonce("null"), "nonce: expected " + nonces + ", got null"},
      {"text", "POST", votes, nonce("\"7\""), "nonce: expected " + nonces + ", got \"7\""},
      {"boolean", "POST", votes, nonce("true"), "nonce: expected " + nonces + ", got true"},
      {"list", "POST", votes, nonce("[1]"), "nonce: expected " + nonces + ", got a list"},
      {"fraction", "POST", votes, nonce("1.5"),
       "nonce: expected " + nonces + ", got a number with a fraction or an exponent"},
      {"whole_fraction", "POST", votes, nonce("1.0"),
       "nonce: expected " + nonces + ", got a number with a fraction or an exponent"},
      {"exponent", "POST", votes, nonce("1e3"),
       "nonce: expected " + nonces + ", got a number with a fraction or an exponent"},
      {"zero", "POST", votes, nonce("0"), "nonce: expected " + nonces + ", got 0"},
      {"negative", "POST", votes, nonce("-1"), "nonce: expected " + nonces + ", got -1"},
      {"above_range", "POST", votes, nonce("1099511627776"),
       "nonce: expected " + nonces + ", got 1099511627776"},
      {"two_to_the_64", "POST", votes, nonce("18446744073709551617"),
       "nonce: expected " + nonces + ", got a number that is out of range"},
      {"no_choice", "POST", votes, replaced(valid_vote, "\"prepared\"", "\"yes\""),
       "vote_kind: expected one of prepared, read_only, refused, withdrawn, got \"yes\""},
      {"bad_branch", "POST", votes, replaced(valid_vote, "\"a\"", "\"A B\""),
       "branch: expected a branch name of 1 to 10 characters from a-z, 0-9, _ and -, got \"A B\""},
      {"empty_text", "POST", votes, replaced(valid_vote, "\"db\"", "\"\""),
       "resource: expected a name of 1 to 64 bytes without control characters, got \"\""},
      {"long_text", "POST", votes, replaced(valid_vote, "\"db\"", "\"" + std::string(65, 'x') + "\""),
       "resource: expected a name of 1 to 64 bytes without control characters, got \"" +
           std::string(60, 'x') + "…\""},
      {"twice", "POST", votes, replaced(valid_vote, "\"branch\":\"a\"", R"("branch":"a","branch":"b")"),
       "\"branch\": specified more than once"},
      {"bad_xid", "POST", "/v1/transactions/nonsense/votes", valid_vote,
       "xid: expected a transaction ID of 40 characters from 0-9 and a-v, got "
       "\"nonsense\""},
      {"parameter", "POST", votes + "?colour=1", valid_vote,
       "unknown field \"colour\"; expected one of: xid, branch, nonce, resource, vote_kind, session, "
       "enlistment, is_stateless, table_id, error"},
  };
}

std::vector<InvalidCase> other_invalid_requests() {
  const std::string member = R"({"node":"1","peer":"h:1","operator_name":"a","reason":"b"})";
  return {
      {"no_object", "POST", "/v1/transactions", "[1]",
       "the body is JSON, but not an object: expected {\"field\": value, …}"},
      {"no_timeout", "POST", "/v1/transactions", "",
       "timeout_s: expected an integer from 1 to 262143, got nothing: the field is missing"},
      {"within_a_list", "POST", transaction("/commit"),
       R"({"preparations":[{"branch":"a","nonce":1},{"branch":"b","nonce":-1}]})",
       "preparations[1].nonce: expected an integer from 0 to 1099511627775, got -1"},
      {"unknown_within", "POST", transaction("/commit"),
       R"({"preparations":[{"branch":"a","nonce":1,"nonse":2}]})",
       "preparations[0]: unknown field \"nonse\"; did you mean \"nonce\"?"},
      {"vote_within", "POST", transaction("/commit"),
       R"({"preparations":[],"votes":[{"xid":")" + to_string(FakeCoordinator::some_xid()) +
           R"(","branch":"a","nonce":1,"resource":"db","vote_kind":"prepared","is_stateless":true}]})",
       "votes[0]: a vote with is_stateless must have the table_id of its database"},
      {"no_list", "POST", transaction("/commit"), R"({"preparations":{}})",
       "preparations: expected a list of at most 10000 elements, got an object"},
      {"no_element", "POST", transaction("/commit"), R"({"preparations":[3]})",
       "preparations[0]: expected an object, got 3"},
      {"no_object_within", "POST", "/v1/sessions/1/reports",
       R"({"reports":[{"xid":")" + to_string(FakeCoordinator::some_xid()) +
           R"(","preparation":7,"action":"commit","completed":true}]})",
       "reports[0].preparation: expected an object, got 7"},
      {"half_a_preparation", "GET", transaction("/outcome?branch=a"), "",
       "nonce: expected both branch and nonce, or neither, got only the other"},
      {"bad_state", "GET", "/v1/transactions?state=opne", "",
       "state: expected a transaction state such as open, committing or rolled_back, got \"opne\""},
      {"bad_limit", "GET", "/v1/transactions?limit=0", "",
       "limit: expected an integer from 1 to 10000, got 0"},
      {"twice_in_query", "GET", "/v1/transactions?limit=1&limit=2", "",
       "\"limit\": specified more than once"},
      {"misspelt_parameter", "GET", "/v1/transactions?resorce=a", "",
       "unknown field \"resorce\"; did you mean \"resource\"?"},
      {"bad_boolean", "GET", "/v1/transactions?unfinished=yes", "",
       "unfinished: expected true or false, got \"yes\""},
      {"get_changes_nothing", "GET", transaction("/outcome?involved=true"), "",
       "involved: may change state, so it must be in the body of a POST request"},
      {"body_of_get", "GET", "/v1/cluster", R"({"x":1})", "unknown field \"x\"; none is expected here"},
      {"long_wait", "POST", "/v1/sessions/1/poll", R"({"wait_ms":3600001})",
       "wait_ms: expected an integer from 0 to 3600000, got 3600001"},
      {"node_as_number", "POST", "/v1/cluster/members", replaced(member, "\"1\"", "1"),
       "node: expected a node ID (a positive decimal number as a string), got 1"},
      {"node_0", "POST", "/v1/cluster/members", replaced(member, "\"1\"", "\"0\""),
       "node: expected a node ID (a positive decimal number as a string), got \"0\""},
      {"address", "POST", "/v1/cluster/members", replaced(member, "h:1", "h"),
       "peer: expected a host:port address of at most 300 bytes, got \"h\""},
      {"address_port", "POST", "/v1/cluster/members", replaced(member, "h:1", "h:65536"),
       "peer: expected a host:port address of at most 300 bytes, got \"h:65536\""},
      {"address_too_long", "POST", "/v1/cluster/members",
       replaced(member, "h:1", std::string(299, 'h') + ":1"),
       "peer: expected a host:port address of at most 300 bytes, got \"" + std::string(60, 'h') + "…\""},
      {"field_in_query", "POST", "/v1/transactions?timeout_s=1", "",
       "\"timeout_s\": must be in the body, not in the query"},
      {"percent", "GET", "/v1/transactions?state=%zz", "",
       "request target \"/v1/transactions?state=%zz\" has invalid percent-encoding"},
  };
}

std::string name_of(const ::testing::TestParamInfo<InvalidCase>& info) { return info.param.name; }
INSTANTIATE_TEST_SUITE_P(Votes, WrongRequest, ::testing::ValuesIn(invalid_votes()), name_of);
INSTANTIATE_TEST_SUITE_P(Others, WrongRequest, ::testing::ValuesIn(other_invalid_requests()), name_of);

TEST(Requests, WrongMethodListsAllowedMethods) {
  TestServer server;
  const Reply reply = server.remove("/v1/transactions");
  EXPECT_EQ(reply.status, 405);
  EXPECT_EQ(reply.headers.at("allow"), "GET, POST");
  EXPECT_EQ(reply.error(),
            "invalid: \"/v1/transactions\" does not support \"DELETE\"; allowed methods: GET, POST");
}

TEST(Requests, ServeOnlyConsoleFiles) {
  TestServer server;
  for (const std::string_view path : {"/", "/console/main.js"})
    EXPECT_EQ(server.get(path).status, 200) << path;
  for (const std::string_view path : {"/console/README.md", "/console/..%2fconsole%2fmain.js"})
    EXPECT_EQ(server.get(path).status, 404) << path;
}

TEST(Requests, UnknownPathReturns404) {
  TestServer server;
  for (const std::string_view path :
       {"/console", "//", "/v1", "/v1/", "/livez/", "/v1/transactions/", "/v2/cluster"}) {
    const Reply reply = server.get(path);
    if (path == "/v1/transactions/") {
      EXPECT_EQ(reply.status, 400) << path;  // an empty xid
      continue;
    }
    EXPECT_EQ(reply.status, 404) << path;
    EXPECT_THAT(reply.error(), HasSubstr("see /v1/openapi.json"));
  }
}

TEST(Requests, RejectInvalidSessionId) {
  TestServer server;
  for (const std::string_view session : {"-1", "x", "99999999999999999999", "1.0", "%31x"}) {
    const Reply reply = server.post("/v1/sessions/" + std::string(session) + "/poll");
    EXPECT_EQ(reply.status, 400) << session;
    EXPECT_THAT(reply.error(), HasSubstr("session: expected an integer from 0 to "));
  }
}

TEST(Requests, HeadOmitsBody) {
  TestServer server;
  RawClient wire(server.port());
  wire.send("HEAD /livez HTTP/1.1\r\nHost: x\r\n\r\n");
  const Reply head = wire.read(true);
  EXPECT_EQ(head.status, 200);
  EXPECT_EQ(head.headers.at("content-length"), "3");
  wire.send(request_text("GET", "/livez"));
  EXPECT_EQ(wire.read().body, "ok\n");
}

TEST(Requests, SupportPipelining) {
  TestServer server;
  RawClient wire(server.port());
  const std::string begin = request_text("POST", "/v1/transactions", R"({"timeout_s":1})");
  wire.send(begin + request_text("GET", "/livez") + begin);
  EXPECT_EQ(wire.read().status, 200);
  EXPECT_EQ(wire.read().body, "ok\n");
  EXPECT_EQ(wire.read().status, 200);
}

TEST(Requests, SupportChunkedEncoding) {
  TestServer server;
  RawClient wire(server.port());
  wire.send("POST /v1/transactions HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n");
  wire.send("5\r\n{\"tim\r\n");
  wire.send("b\r\neout_s\": 1}\r\n0\r\n\r\n");
  const Reply reply = wire.read();
  EXPECT_EQ(reply.status, 200) << reply.body;
  EXPECT_EQ(reply.headers.at("connection"), "Close");
}

TEST(Requests, SupportExpectContinue) {
  TestServer server;
  RawClient wire(server.port());
  wire.send(
      "POST /v1/transactions HTTP/1.1\r\nHost: x\r\nContent-Length: 15\r\nExpect: 100-continue\r\n\r\n");
  wire.send(R"({"timeout_s":1})");
  EXPECT_EQ(wire.read().status, 200);
}

TEST(Requests, CheckHostAndOrigin) {
  Options options = test_options();
  options.allowed_hosts = std::make_shared<AllowedHosts>("vow.example.com, Proxy:8443");
  options.allowed_hosts->set_node_addresses({"coordinator-1:7480", ""});
  TestServer server(options);
  const auto status_of = [&](std::string_view line, std::string_view host, std::string_view origin = "") {
    RawClient wire(server.port());
    wire.send(fmt::format("{} HTTP/1.1\r\nHost: {}\r\n{}{}{}\r\n", line, host,
                          origin.empty() ? "" : "Origin: ", origin, origin.empty() ? "" : "\r\n"));
    return wire.read().status;
  };
  for (const char* host :
       {"localhost:1", "10.1.2.3:7480", "[::1]:7480", "Coordinator-1.", "vow.example.com", "proxy"})
    EXPECT_EQ(status_of("GET /v1/cluster", host), 200) << host;
  for (const char* host :
       {"evil.example:7480", "localhost.evil.example", "127.0.0.1.evil.example", ":7480"}) {
    for (const char* line : {"GET /v1/cluster", "GET /metrics", "GET /"})
      EXPECT_EQ(status_of(line, host), 403) << host;
    EXPECT_EQ(status_of("GET /livez", host), 200);
  }
  const char* const write = "POST /v1/sessions/1/poll";
  EXPECT_EQ(status_of(write, "evil.example", "http://evil.example"), 403) << "DNS rebinding";
  for (const char* origin :
       {"http://localhost", "https://localhost", "https://vow.example.com", "https://proxy:8443"})
    EXPECT_EQ(status_of(write, "localhost", origin), 200) << origin;
  for (const char* origin :
       {"http://evil.example", "null", "http://localhost:3000", "http://10.1.2.3", "https://proxy"})
    EXPECT_EQ(status_of(write, "localhost", origin), 403) << origin;
  EXPECT_EQ(status_of("GET /v1/cluster", "localhost", "http://evil.example"), 200);
}

TEST(Requests, ValidateTraceContext) {
  const std::string ids = "4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7";
  const auto parsed = [](const std::string& parent) {
    const auto trace = trace_context({"GET", "/", {{"traceparent", parent}, {"tracestate", "a=b"}}});
    return trace.parent + trace.state;
  };
  EXPECT_EQ(parsed("00-" + ids + "-01"), "00-" + ids + "-01a=b");
  EXPECT_EQ(parsed("01-" + ids + "-01-later"), "00-" + ids + "-01a=b");
  for (const std::string& invalid :
       {std::string(), "00-" + ids, "00-" + ids + "-01-later", "ff-" + ids + "-01", "00-" + ids + "-0A",
        "00-" + std::string(32, '0') + ids.substr(32) + "-01",
        "00-" + ids.substr(0, 33) + std::string(16, '0') + "-01"})
    EXPECT_EQ(parsed(invalid), "") << invalid;
}

}  // namespace
}  // namespace vow::http
