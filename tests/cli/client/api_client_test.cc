// Endpoint failover and at-most-once delivery of mutating requests.
#include "cli/client/api_client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/client/addresses.h"
#include "tests/cli/scripted_node.h"
#include "tests/support/free_ports.h"

namespace vow::cli {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr const char* read_path = "/v1/cluster/versions";
constexpr const char* read_response = R"({"cluster_version":1,"members":[]})";
constexpr const char* change_path = "/v1/cluster/transfer-leadership";

Client make_client(const std::string& endpoints,
                   std::chrono::milliseconds timeout = std::chrono::milliseconds(20'000)) {
  Client::Options options{*parse_node_addresses(endpoints), std::chrono::milliseconds(2'000), timeout};
  for (NodeAddress& address : options.endpoints) address.protocol = NodeAddress::Protocol::http;
  return Client(options);
}

// Returns an address with no listener.
std::string dead_address() { return "127.0.0.1:" + std::to_string(testing::free_port()); }

wire::TransferLeadershipRequest body() {
  wire::TransferLeadershipRequest request;
  request.node = "7";
  request.operator_name = "ann";
  request.reason = "a test";
  return request;
}

// Returns the CommandFailed that `call` throws.
template <class Call>
CommandFailed expect_failure(const Call& call) {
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
  node.set_response("GET", read_path, read_response);
  const auto reply =
      make_client(dead_address() + "," + node.address()).call("cannot query", calls::show_versions);
  EXPECT_EQ(reply->cluster_version, 1);
  EXPECT_EQ(to_string(reply.node), node.address());
}

TEST(Client, FailsIfNoNodeIsReachable) {
  const std::string endpoints = dead_address();
  const CommandFailed failed =
      expect_failure([&] { return make_client(endpoints).call("cannot query", calls::show_versions); });
  EXPECT_EQ(failed.exit(), Exit::error);
  EXPECT_EQ(failed.diagnostic().code, "VOW-4001");
  EXPECT_THAT(failed.what(), HasSubstr("cannot query"));
  EXPECT_THAT(failed.what(), HasSubstr(endpoints));
}

TEST(Client, SkipsNodeThatCannotReachLeader) {
  ScriptedNode follower;
  ScriptedNode leader;
  leader.set_response("POST", change_path, R"({"x":"1"})");
  follower.set_response("POST", change_path, R"({"code":"not_leader","message":"no"})", 421);
  const auto reply = make_client(follower.address() + "," + leader.address())
                         .call("cannot change", calls::transfer_leadership, body());
  EXPECT_EQ(to_string(reply.node), leader.address());
  EXPECT_EQ(leader.requests().at(0).body, R"({"node":"7","operator_name":"ann","reason":"a test"})");
  const CommandFailed failed = expect_failure([&] {
    return make_client(follower.address()).call("cannot change", calls::transfer_leadership, body());
  });
  EXPECT_EQ(failed.diagnostic().code, "VOW-3001");
}

TEST(Client, RecognizesAPortThatRequiresTls) {
  ScriptedNode node;
  node.set_response("GET", read_path, "any text", 400);
  const CommandFailed failed =
      expect_failure([&] { return make_client(node.address()).call("cannot query", calls::show_versions); });
  EXPECT_EQ(failed.diagnostic().cause, "the node requires TLS");
}

TEST(Client, SkipsNodeThatIsNotReady) {
  ScriptedNode starting;
  ScriptedNode node;
  starting.set_response("POST", change_path, R"({"code":"not_ready","message":"no leader"})", 503);
  node.set_response("POST", change_path, "{}");
  EXPECT_EQ(to_string(make_client(starting.address() + "," + node.address())
                          .call("cannot", calls::transfer_leadership, body())
                          .node),
            node.address());
  const CommandFailed failed = expect_failure([&] {
    return make_client(starting.address()).call("cannot change", calls::transfer_leadership, body());
  });
  EXPECT_EQ(failed.diagnostic().cause, "no leader");
  EXPECT_EQ(failed.diagnostic().code, "VOW-3002");
  EXPECT_EQ(failed.exit(), Exit::error);
}

TEST(Client, DoesNotRetryRejectedRequest) {
  ScriptedNode node;
  ScriptedNode other;
  node.set_response("POST", change_path, R"({"code":"invalid","message":"no such branch"})", 400);
  const CommandFailed failed = expect_failure([&] {
    return make_client(node.address() + "," + other.address())
        .call("cannot change", calls::transfer_leadership, body());
  });
  EXPECT_EQ(failed.diagnostic().cause, "no such branch");
  EXPECT_EQ(failed.diagnostic().code, "VOW-3004");
  EXPECT_THAT(other.requests(), IsEmpty());
}

TEST(Client, ReportsAnUnknownOutcomeAsUnknown) {
  ScriptedNode node;
  node.set_response("POST", change_path, R"({"code":"unknown","message":"leadership lost"})", 500);
  EXPECT_EQ(expect_failure([&] {
              return make_client(node.address()).call("cannot", calls::transfer_leadership, body());
            }).exit(),
            Exit::unknown);
}

TEST(Client, DoesNotResendMutationAfterLostResponse) {
  ScriptedNode node;
  ScriptedNode other;
  node.drop_connection_on("POST", change_path);
  other.set_response("POST", change_path, "{}");
  const CommandFailed failed = expect_failure([&] {
    return make_client(node.address() + "," + other.address())
        .call("cannot change", calls::transfer_leadership, body());
  });
  EXPECT_EQ(failed.exit(), Exit::unknown);
  EXPECT_EQ(failed.diagnostic().code, "VOW-4003");
  EXPECT_THAT(node.requests(), SizeIs(1));
  EXPECT_THAT(other.requests(), IsEmpty());
}

TEST(Client, RetriesQueryAfterLostResponse) {
  ScriptedNode node;
  ScriptedNode other;
  node.drop_connection_on("GET", read_path);
  other.set_response("GET", read_path, read_response);
  EXPECT_EQ(to_string(make_client(node.address() + "," + other.address())
                          .call("cannot query", calls::show_versions)
                          .node),
            other.address());
}

TEST(Client, TimesOut) {
  // Accepts connections but never responds.
  Poco::Net::ServerSocket silent(Poco::Net::SocketAddress("127.0.0.1", 0));
  const CommandFailed failed = expect_failure([&] {
    return make_client(silent.address().toString(), std::chrono::milliseconds(50))
        .call("cannot", calls::transfer_leadership, body());
  });
  EXPECT_EQ(failed.exit(), Exit::unknown);
}

TEST(Client, ReportsNonJsonResponse) {
  ScriptedNode node;
  node.set_response("GET", read_path, "<html>");
  EXPECT_EQ(
      expect_failure([&] { return make_client(node.address()).call("cannot query", calls::show_versions); })
          .diagnostic()
          .code,
      "VOW-4004");
  node.set_response("GET", read_path, "<html>", 502);
  EXPECT_THAT(
      expect_failure([&] { return make_client(node.address()).call("cannot query", calls::show_versions); })
          .diagnostic()
          .cause,
      HasSubstr("502"));
}

TEST(Client, HasLeaderCallForwarded) {
  ScriptedNode follower;
  follower.set_response("GET", read_path, read_response);
  (void)make_client(follower.address()).call_leader("cannot query", calls::show_versions);
  ASSERT_THAT(follower.requests(), SizeIs(1));
  EXPECT_EQ(follower.requests()[0].member, "leader");
}

TEST(Client, EscapesPathParameters) {
  ScriptedNode node;
  wire::ShowSagaRequest request;
  request.saga = "a/b?c d&e";
  expect_failure([&] { return make_client(node.address()).call("cannot query", calls::show_saga, request); });
  EXPECT_EQ(node.requests().at(0).path, "/v1/sagas/a%2Fb%3Fc%20d%26e");
}

TEST(Client, RejectsAResponseOfTheWrongShape) {
  ScriptedNode node;
  for (const char* response :
       {"", "[]", R"({"cluster_version":"1","members":[]})", R"({"cluster_version":1.5,"members":[]})",
        R"({"cluster_version":1,"members":{}})", R"({"cluster_version":1})"}) {
    node.set_response("GET", read_path, response);
    EXPECT_EQ(
        expect_failure([&] { return make_client(node.address()).call("cannot query", calls::show_versions); })
            .diagnostic()
            .code,
        "VOW-4004")
        << response;
  }
}

TEST(Client, DoesNotResendMutationAfterProxyError) {
  ScriptedNode proxy;
  ScriptedNode other;
  for (const int status : {502, 503, 504}) {
    proxy.set_response("POST", change_path, R"({"message":"upstream failed"})", status);
    const CommandFailed failed = expect_failure([&] {
      return make_client(proxy.address() + "," + other.address())
          .call("cannot", calls::transfer_leadership, body());
    });
    EXPECT_EQ(failed.exit(), Exit::unknown) << status;
    EXPECT_THAT(failed.diagnostic().remedy, HasSubstr("may have taken effect"));
  }
  EXPECT_THAT(other.requests(), IsEmpty());
}

TEST(AdvertisedAddress, LoopbackIsAcceptedOnlyFromThisMachine) {
  for (const char* advertised : {"127.0.0.1:7480", "[::1]:7480", "localhost:7480"}) {
    EXPECT_TRUE(parse_advertised(advertised, "127.0.0.1").ok()) << advertised;
    const auto remote = parse_advertised(advertised, "192.0.2.1");
    ASSERT_FALSE(remote.ok()) << advertised;
    EXPECT_THAT(remote.error(), HasSubstr("loopback"));
  }
  EXPECT_EQ(to_string(*parse_advertised("node-b:7480", "192.0.2.1")), "node-b:7480");
  EXPECT_EQ(to_string(*parse_advertised("0.0.0.0:7480", "192.0.2.1")), "192.0.2.1:7480");
}

}  // namespace
}  // namespace vow::cli
