// Strangers and greedy principals on the listeners of a real node.
#include <deque>

#include "tests/api/access/fixture.h"
#include "tests/common/rpc/frames.h"

namespace vow::api {
namespace {

using ::testing::HasSubstr;

class ListenerQuota : public AccessTest {
 protected:
  ListenerQuota()
      : AccessTest([](server::ServeConfig& config) {
          config.client.max_connections = config.http.max_connections = 16;
          config.memory.shares.calls = 8u << 20;
        }) {}

  const std::string roles_ = R"("roles":["initiator","participant","viewer"],"serves":["*"])";
  const Credentials greedy_ = add_principal("greedy", roles_), modest_ = add_certificate("modest", roles_);
};

TEST_F(ListenerQuota, ThriftConnections) {
  std::vector<std::unique_ptr<ThriftClient>> held;
  for (int i = 0; i < 8; ++i)
    ASSERT_TRUE(held.emplace_back(connect(greedy_))->client.show_caller({}, call_timeout).ok()) << i;
  EXPECT_THAT(connect(greedy_)->client.show_caller({}, call_timeout).error().message(),
              HasSubstr("token:greedy has reached its quota of connections (client.max_connections)"));
  EXPECT_TRUE(connect(modest_)->client.show_caller({}, call_timeout).ok());
  EXPECT_THAT(request(admin_, "GET", "/metrics").body,
              HasSubstr(R"(vow_overloaded_total{limit="client.max_connections"})"));
  held.clear();
  EXPECT_TRUE(eventually([&] { return connect(greedy_)->client.show_caller({}, call_timeout).ok(); }));
}

TEST_F(ListenerQuota, HttpConnectionsAndWaitingCalls) {
  std::vector<std::string> polls;
  for (int i = 0; i < 9; ++i)
    polls.push_back("/v1/sessions/" + post(greedy_, "/v1/sessions", R"({"process":"p"})").member("session") +
                    "/poll");
  std::deque<http::RawClient> held;
  for (std::size_t i = 0; i < 8; ++i) {
    ASSERT_TRUE(eventually([&] {
      if (held.size() == i) held.emplace_back(http_port(), *anonymous_tls_);
      held[i].send(http::request_text("GET", "/v1/caller", "", authorization(greedy_)));
      return held[i].read().status == 200;
    }));
  }
  EXPECT_THAT(request(greedy_, "GET", "/v1/caller").error(),
              HasSubstr("quota of connections (http.max_connections)"));

  // Waiting calls may take 12 connections, and one principal half of those.
  for (std::size_t i = 0; i < 8; ++i)
    held[i].send(http::request_text("POST", polls[i], "", authorization(greedy_)));
  EXPECT_TRUE(eventually([&] { return std::ranges::count_if(held, &http::RawClient::has_data) == 2; }));
  const std::string session = post(modest_, "/v1/sessions", R"({"process":"p"})").member("session");
  EXPECT_EQ(post(modest_, "/v1/sessions/" + session + "/poll", R"({"wait_ms":1})").status, 200);
}

TEST_F(ListenerQuota, StrangersUseNoneOfTheConnections) {
  std::deque<http::RawClient> strangers;
  for (int i = 0; i < 20; ++i) {
    strangers.emplace_back(cluster_.leader_port(), *anonymous_tls_).send(rpc::ping_frame(i));
    strangers.emplace_back(http_port(), *anonymous_tls_).send("GET /livez HTTP/1.1\r\nHo");
  }
  EXPECT_TRUE(connect(modest_)->client.show_caller({}, call_timeout).ok());
  EXPECT_EQ(request(modest_, "GET", "/v1/caller").status, 200);
}

TEST_F(ListenerQuota, StrangersAreDisconnectedAfterTheirAllowance) {
  for (const Credentials& stranger : {Credentials(), add_certificate("no-role", "")}) {
    const auto thrift = connect(stranger);
    for (int i = 0; i < 128; ++i) ASSERT_TRUE(thrift->client.ping({}, call_timeout).ok()) << i;
    EXPECT_TRUE(!thrift->client.ping({}, call_timeout).ok() || thrift->channel.stats().connects > 1);
  }
  http::RawClient probe(http_port(), *anonymous_tls_);
  int responses = 0;
  while (responses < 200 && probe.send(http::request_text("GET", "/livez")) && probe.read().status != 0)
    ++responses;
  EXPECT_EQ(responses, 128);
}

TEST_F(ListenerQuota, OnlyPrincipalsMaySendLargeBatches) {
  const std::vector<wire::Vote> votes(300);
  EXPECT_TRUE(connect(greedy_)->client.votes(votes, call_timeout).ok());
  EXPECT_FALSE(connect({})->client.votes(votes, call_timeout).ok());
}

TEST_F(ListenerQuota, OnlyPrincipalsMaySendLargeRequests) {
  wire::OpenSessionRequest open;
  open.process = "p";
  open.steps.assign(300, std::string(900, 'x'));
  const std::string body = R"({"process":"p"})" + std::string(300'000, ' ');
  for (const Credentials& caller : {greedy_, modest_}) {
    EXPECT_TRUE(connect(caller)->client.open_session(open, call_timeout).ok());
    EXPECT_EQ(post(caller, "/v1/sessions", body).status, 200);
  }
  EXPECT_EQ(connect({})->client.open_session(open, call_timeout).error().server_error(), nullptr);
  http::RawClient stranger(http_port(), *anonymous_tls_);
  stranger.send(http::request_text("POST", "/v1/sessions", body).substr(0, 200'000));
  EXPECT_EQ(stranger.read().status, 401);
}

}  // namespace
}  // namespace vow::api
