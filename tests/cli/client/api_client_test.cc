// Endpoint failover, leader redirection, and at-most-once delivery of mutating requests.
#include "coordinator/cli/client/api_client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/cli/scripted_node.h"
#include "tests/support/free_ports.h"

namespace vow::cli {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr const char* read_path = "/v1/cluster/versions";
constexpr const char* read_response = R"({"records":1,"members":[]})";
constexpr const char* change_path = "/v1/cluster/transfer";

Client client_of(const std::string& at,
                 std::chrono::milliseconds timeout = std::chrono::milliseconds(20'000)) {
  Client::Options options{*parse_node_addresses(at), std::chrono::milliseconds(2'000), timeout};
  for (NodeAddress& address : options.endpoints) address.protocol = NodeAddress::Protocol::http;
  return Client(options);
}

// Returns an address with no listener.
std::string dead_address() { return "127.0.0.1:" + std::to_string(testing::free_port()); }

wire::ChangeMember body() {
  wire::ChangeMember request;
  request.node = "7";
  request.who = "ann";
  request.why = "a test";
  return request;
}

std::string follower_view(const std::string& leader_http) {
  wire::Cluster cluster;
  cluster.node = cluster.members.emplace_back().node = "3";
  cluster.leader = cluster.members.emplace_back().node = "7";
  cluster.members.back().http = leader_http;
  return api::to_json(cluster);
}

// Returns the CommandFailed that `call` throws.
template <class Call>
CommandFailed failure_of(const Call& call) {
  try {
    static_cast<void>(call());
  } catch (const CommandFailed& failed) {
    return failed;
  }
  ADD_FAILURE() << "expected CommandFailed";
  return CommandFailed({});
}

TEST(Client, TriesEndpointsInOrder) {
  ScriptedNode node;
  node.answer("GET", read_path, read_response);
  const auto answered =
      client_of(dead_address() + "," + node.address()).call("cannot query", calls::show_versions);
  EXPECT_EQ(answered->records, 1);
  EXPECT_EQ(to_string(answered.node), node.address());
}

TEST(Client, FailsIfNoNodeIsReachable) {
  const std::string at = dead_address();
  const CommandFailed failed =
      failure_of([&] { return client_of(at).call("cannot query", calls::show_versions); });
  EXPECT_EQ(failed.exit(), Exit::error);
  EXPECT_EQ(failed.complaint().code, "VOW-4001");
  EXPECT_THAT(failed.what(), HasSubstr("cannot query"));
  EXPECT_THAT(failed.what(), HasSubstr(at));
}

TEST(Client, FollowsRedirectToLeader) {
  ScriptedNode follower;
  ScriptedNode leader;
  leader.answer("POST", change_path, R"({"x":"1"})");
  follower.answer("POST", change_path,
                  R"({"code":"ask_leader","message":"","leader_http":")" + leader.address() + R"("})", 421);
  const auto answered =
      client_of(follower.address()).call("cannot change", calls::transfer_leadership, body());
  EXPECT_EQ(to_string(answered.node), leader.address());
  EXPECT_EQ(leader.asked().at(0).body, R"({"node":"7","operator_name":"ann","reason":"a test"})");
}

TEST(Client, FollowsAtMostTwoRedirects) {
  ScriptedNode node;
  node.answer("GET", read_path,
              R"({"code":"ask_leader","message":"no","leader_http":")" + node.address() + R"("})", 421);
  const CommandFailed failed =
      failure_of([&] { return client_of(node.address()).call("cannot query", calls::show_versions); });
  EXPECT_EQ(failed.complaint().code, "VOW-3001");
  EXPECT_THAT(node.asked(), SizeIs(3));
}

TEST(Client, SkipsNodeThatIsNotReady) {
  ScriptedNode starting;
  ScriptedNode node;
  starting.answer("POST", change_path, R"({"code":"not_ready","message":"no leader"})", 503);
  node.answer("POST", change_path, "{}");
  EXPECT_EQ(to_string(client_of(starting.address() + "," + node.address())
                          .call("cannot", calls::transfer_leadership, body())
                          .node),
            node.address());
  const CommandFailed failed = failure_of([&] {
    return client_of(starting.address()).call("cannot change", calls::transfer_leadership, body());
  });
  EXPECT_EQ(failed.complaint().why, "no leader");
  EXPECT_EQ(failed.complaint().code, "VOW-3002");
  EXPECT_EQ(failed.exit(), Exit::error);
}

TEST(Client, DoesNotRetryRejectedRequest) {
  ScriptedNode node;
  ScriptedNode other;
  node.answer("POST", change_path, R"({"code":"invalid","message":"no such branch"})", 400);
  const CommandFailed failed = failure_of([&] {
    return client_of(node.address() + "," + other.address())
        .call("cannot change", calls::transfer_leadership, body());
  });
  EXPECT_EQ(failed.complaint().why, "no such branch");
  EXPECT_EQ(failed.complaint().code, "VOW-3004");
  EXPECT_THAT(other.asked(), IsEmpty());
}

TEST(Client, ReportsAnUnknownOutcomeAsUnknown) {
  ScriptedNode node;
  node.answer("POST", change_path, R"({"code":"unknown","message":"leadership lost"})", 500);
  EXPECT_EQ(failure_of([&] {
              return client_of(node.address()).call("cannot", calls::transfer_leadership, body());
            }).exit(),
            Exit::unknown);
}

TEST(Client, DoesNotResendMutationAfterLostResponse) {
  ScriptedNode node;
  ScriptedNode other;
  node.hang_up_on("POST", change_path);
  other.answer("POST", change_path, "{}");
  const CommandFailed failed = failure_of([&] {
    return client_of(node.address() + "," + other.address())
        .call("cannot change", calls::transfer_leadership, body());
  });
  EXPECT_EQ(failed.exit(), Exit::unknown);
  EXPECT_EQ(failed.complaint().code, "VOW-4003");
  EXPECT_THAT(node.asked(), SizeIs(1));
  EXPECT_THAT(other.asked(), IsEmpty());
}

TEST(Client, RetriesQueryAfterLostResponse) {
  ScriptedNode node;
  ScriptedNode other;
  node.hang_up_on("GET", read_path);
  other.answer("GET", read_path, read_response);
  EXPECT_EQ(
      to_string(
          client_of(node.address() + "," + other.address()).call("cannot query", calls::show_versions).node),
      other.address());
}

TEST(Client, TimesOut) {
  // Accepts connections but never responds.
  Poco::Net::ServerSocket silent(Poco::Net::SocketAddress("127.0.0.1", 0));
  const CommandFailed failed = failure_of([&] {
    return client_of(silent.address().toString(), std::chrono::milliseconds(50))
        .call("cannot", calls::transfer_leadership, body());
  });
  EXPECT_EQ(failed.exit(), Exit::unknown);
}

TEST(Client, ReportsNonJsonResponse) {
  ScriptedNode node;
  node.answer("GET", read_path, "<html>");
  EXPECT_EQ(failure_of([&] { return client_of(node.address()).call("cannot query", calls::show_versions); })
                .complaint()
                .code,
            "VOW-4004");
  node.answer("GET", read_path, "<html>", 502);
  EXPECT_THAT(failure_of([&] { return client_of(node.address()).call("cannot query", calls::show_versions); })
                  .complaint()
                  .why,
              HasSubstr("502"));
}

TEST(Client, PrefersLeaderNamedByFollower) {
  ScriptedNode leader;
  ScriptedNode follower;
  leader.answer("GET", read_path, read_response);
  follower.answer("GET", read_path, read_response);
  follower.answer("GET", "/v1/cluster", follower_view(leader.address()));
  EXPECT_EQ(to_string(client_of(follower.address()).call_leader("cannot query", calls::show_versions).node),
            leader.address());
}

TEST(Client, FallsBackToFollowerIfLeaderIsDown) {
  ScriptedNode follower;
  follower.answer("GET", read_path, read_response);
  follower.answer("GET", "/v1/cluster", follower_view(dead_address()));
  EXPECT_EQ(to_string(client_of(follower.address()).call_leader("cannot query", calls::show_versions).node),
            follower.address());
}

TEST(Client, EscapesPathParameters) {
  ScriptedNode node;
  wire::Saga request;
  request.saga = "a/b?c d&e";
  failure_of([&] { return client_of(node.address()).call("cannot query", calls::show_saga, request); });
  EXPECT_EQ(node.asked().at(0).path, "/v1/sagas/a%2Fb%3Fc%20d%26e");
}

TEST(Client, RejectsAResponseOfTheWrongShape) {
  ScriptedNode node;
  for (const char* response : {"", "[]", R"({"records":"1","members":[]})", R"({"records":1.5,"members":[]})",
                               R"({"records":1,"members":{}})", R"({"records":1})"}) {
    node.answer("GET", read_path, response);
    EXPECT_EQ(failure_of([&] { return client_of(node.address()).call("cannot query", calls::show_versions); })
                  .complaint()
                  .code,
              "VOW-4004")
        << response;
  }
}

TEST(Client, GivesNoRemedyForProxyError) {
  ScriptedNode node;
  node.answer("POST", change_path, R"({"message":"gateway timeout"})", 504);
  EXPECT_THAT(
      failure_of([&] { return client_of(node.address()).call("cannot", calls::transfer_leadership, body()); })
          .complaint()
          .todo,
      IsEmpty());
}

}  // namespace
}  // namespace vow::cli
