// Bootstrap, scaling and the loss of volumes, as an orchestrator performs them: without node ids.
#include <vow/client.h>

#include "coordinator/cluster/discovery/peer_query.h"
#include "tests/sdk/support/error_text.h"
#include "tests/server/membership_nodes.h"

namespace vow::server {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using Membership = MembershipNodes;

TEST_F(Membership, EmptyNodesAreLiveAndWaitForAnAdmin) {
  for (const std::size_t node : {0, 1}) start(node, peers(3));
  await_readyz(0, "503 ", "waiting for " + peer(2) + " to respond");
  EXPECT_THAT(run({"init", "--timeout", "1ms"}, admin_).err,
              AllOf(HasSubstr(peer(2)), HasSubstr("VOW-1019")));
  start(2, peers(3));
  for (const std::size_t node : {0, 1, 2}) {
    EXPECT_THAT(await_readyz(node, "503 ", "vow cluster init"),
                ::testing::ContainsRegex("node [0-9]+ has no cluster"));
    EXPECT_EQ(get(node, "/livez"), "200 ok\n");
  }
  EXPECT_THAT(run({"init"}, authority_.client("intruder")).err,
              AllOf(HasSubstr("auth.admins"), HasSubstr("VOW-3009")));
  EXPECT_THAT(run({"init"}, {.ca_file = authority_.ca_file()}).err, HasSubstr("VOW-3008"));
  EXPECT_THAT(run({"members"}, admin_).err, HasSubstr("vow cluster init"));
  EXPECT_THAT(run({"members"}, admin_).err, HasSubstr("vow backup restore"));

  const std::string first = administer({"init", "--reason", "first start"});
  for (const std::size_t node : {0, 1, 2}) await_readyz(node, "200 ", "is a voter");
  EXPECT_THAT(administer({"init"}), ::testing::StartsWith(first.substr(0, first.find('\n'))));
  EXPECT_TRUE(audits("cert:intruder.*init_cluster.*forbidden"));
  EXPECT_TRUE(audits("cert:admin.*init_cluster.*first start"));
}

TEST_F(Membership, ScalesFromThreeToFiveAndBackWithRetainedVolumes) {
  bootstrap(3);
  administer({"members", "set", "--voters", peers(5), "--wait", "20s"});
  for (const std::size_t node : {3, 4}) start(node, peers(5));
  for (const std::size_t node : {3, 4}) await_readyz(node, "200 ", "is a voter");

  stop(4);
  administer({"members", "set", "--voters", peers(3), "--wait", "20s"});
  await_readyz(3, "503 ", "VOW-1016");
  stop(3);
  stop(2);
  administer({"members", "set", "--voters", peers(5)});  // commits with two of three voters
  for (const std::size_t node : {2, 3, 4}) start(node, peers(5));
  for (const std::size_t node : {3, 4}) {
    await_readyz(node, "503 ", "delete its data directory");
    wipe(node);
    start(node, peers(5));
  }
  for (const std::size_t node : {2, 3, 4}) await_readyz(node, "200 ", "is a voter");
}

TEST_F(Membership, ReplacesOneLostVolumeButNeverBootstrapsAfterMore) {
  bootstrap(3);
  client_options options;
  options.endpoints = {client_address(0), client_address(1), client_address(2)};
  options.ca_file = admin_.ca_file;
  options.cert_file = admin_.cert_file;
  options.key_file = admin_.key_file;
  const auto begin_error = [](client& sdk) {
    return thrown_text([&] { return sdk.begin("probe", {.timeout = std::chrono::seconds(1)}); });
  };
  const auto allow_sessions = [&] {
    EXPECT_TRUE(eventually([&] {
      return cli::run_vow({"grant", "set", "cert:admin", "--role", "initiator", "--endpoints", url(0),
                           "--ca-file", admin_.ca_file, "--cert-file", admin_.cert_file, "--key-file",
                           admin_.key_file})
                 .exit == cli::Exit::ok;
    }));
  };
  allow_sessions();
  client running(options);
  EXPECT_TRUE(eventually([&] { return begin_error(running).empty(); }));

  wipe(2);
  start(2, peers(3));
  await_readyz(2, "200 ", "is a voter");
  EXPECT_TRUE(logs("membership: replacing the silent node"));
  EXPECT_TRUE(eventually([&] { return administer({"status"}).find("Pending") == std::string::npos; }));

  for (const std::size_t node : {0, 1}) wipe(node);
  for (const std::size_t node : {0, 1}) start(node, peers(3));
  await_readyz(2, "503 ", "vow backup restore");
  await_readyz(0, "503 ", "the cluster has no leader");
  EXPECT_THAT(run({"init", "--timeout", "1ms"}, admin_).err, HasSubstr("waiting to join cluster"));

  wipe(2);
  start(2, peers(3));
  for (const std::size_t node : {0, 1, 2}) await_readyz(node, "503 ", "vow cluster init");
  const std::string output = administer({"init"});
  allow_sessions();
  EXPECT_TRUE(eventually([&] { return begin_error(running).find("VOW-1018") != std::string::npos; }))
      << begin_error(running);
  options.cluster_id = static_cast<std::uint32_t>(std::stoul(output.substr(output.find(' '))));
  client repinned(options);
  EXPECT_TRUE(eventually([&] { return begin_error(repinned).empty(); }));
  options.cluster_id ^= 1;
  client mispinned(options);
  EXPECT_TRUE(eventually([&] { return begin_error(mispinned).find("VOW-1018") != std::string::npos; }));
}

TEST_F(Membership, RejectsAndLogsUndeclaredAddressesAndWrongCertificates) {
  bootstrap(1);
  start(1, peer(0));
  await_readyz(1, "503 ", peer(1) + " is not a declared member");
  EXPECT_TRUE(logs("at " + peer(1) + " to join: " + peer(1) + " is not a declared member"));

  administer({"members", "set", "--voters", peer(0), "--standbys",
              peer(1) + ",other.example:1,127.0.0.2:1,localhost:1"});
  const auto join = [&](const std::string& address, const tls::Options& files) {
    return discovery::request_join(peer(0), NodeId(77), address, 5'000, vow::testing::load_tls(files));
  };
  for (const std::string host : {"other.example", "127.0.0.2"}) {
    EXPECT_THAT(join(host + ":1", node_files_), HasSubstr("not valid for " + host));
    EXPECT_TRUE(logs("to join: the node's certificate is not valid for " + host));
  }
  EXPECT_NE(join("localhost:1", authority_.issue({.name = "client", .hosts = {"localhost"}})), "");
  EXPECT_TRUE(audits("tls_handshake.*does not belong to a node"));
  await_readyz(1, "200 ", "is a standby");
  EXPECT_THAT(log(), Not(HasSubstr("admitting node 77")));
  EXPECT_TRUE(eventually([&] { return join("localhost:1", node_files_).empty(); }));
}

TEST_F(Membership, WithoutTlsAnAdminConfirmsEachNode) {
  has_tls_ = false;
  bootstrap(1);
  administer({"members", "set", "--voters", peers(2)});
  start(1, peers(2));
  const std::string command = "`vow cluster add ";
  const std::string response = await_readyz(1, "503 ", command);
  const std::string node =
      std::to_string(std::stoull(response.substr(response.find(command) + command.size())));
  EXPECT_THAT(run({"add", node, "--peer", peer(2), "--reason", "scale"}, admin_).err,
              HasSubstr("not a declared member"));
  administer({"add", node, "--peer", peer(1), "--reason", "scale"});
  await_readyz(1, "200 ", "is a voter");
}

TEST_F(Membership, ReportsNamesThatDoNotResolve) {
  const std::string cause = "cannot resolve host missing.invalid";
  start(1, peer(1) + ",missing.invalid:7401");
  await_readyz(1, "503 ", cause);
  bootstrap(1);
  administer({"members", "set", "--voters", peer(0), "--standbys", "missing.invalid:7401"});
  administer({"add", "77", "--peer", "missing.invalid:7401", "--reason", "test"});
  EXPECT_TRUE(logs("no connection to node 77 at missing.invalid:7401: " + cause));
  EXPECT_TRUE(eventually([&] { return get(0, "/v1/status").find(cause) != std::string::npos; }, interval));
}

}  // namespace
}  // namespace vow::server
