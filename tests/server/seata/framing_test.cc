// Frames, batches and heartbeats, and the variants of the protocol that the listener rejects.
#include "tests/server/seata/cluster.h"

namespace vow::seata_client {
namespace {

class SeataFraming : public ::testing::Test, protected Application {
 protected:
  // A heartbeat is thus always a response.
  SeataFraming() : Application(1, {"--seata.heartbeat_interval=1h"}) {}
};

TEST_F(SeataFraming, RespondsToAHeartbeatBeforeRegistration) {
  Client client(cluster_.port(node_));
  client.send("", Kind::heartbeat);
  EXPECT_TRUE(client.read_until([&] { return client.heartbeats() == 1; }));
}

// The test client rejects any version but 1.
TEST_F(SeataFraming, SkipsHeaderPairsAndRespondsToVersion2InVersion1) {
  Client client(cluster_.port(node_));
  EXPECT_TRUE(client.await(client.send_frame({.body = body::register_initiator("orders"), .version = 2})).ok);
  EXPECT_TRUE(
      client.await(client.send_frame({.body = body::begin(), .header_pairs = sized("key") + sized("value")}))
          .ok);
}

TEST_F(SeataFraming, FrameBoundariesNeedNotMatchWrites) {
  const std::string frames =
      encode({.id = -5, .body = body::begin()}) + encode({.id = 0, .body = body::begin()});
  for (const std::size_t split : {1u, 6u, 16u, 20u, 40u}) {
    initiator_->send_bytes(frames.substr(0, split));
    EXPECT_FALSE(initiator_->try_await(0, 20ms));
    initiator_->send_bytes(frames.substr(split));
    EXPECT_TRUE(initiator_->await(-5).ok);
    EXPECT_TRUE(initiator_->await(0).ok);
  }
}

TEST_F(SeataFraming, BatchWithIdsGetsOneResponseForEach) {
  const std::string xid = initiator_->begin();
  initiator_->send(body::batch({body::begin(), body::status(xid), body::commit("foreign")}, {103, 101, 102}),
                   Kind::one_way);
  EXPECT_EQ(initiator_->await(103).type, message_type::begun);
  EXPECT_EQ(initiator_->await(101).status, global_status::open);
  EXPECT_EQ(initiator_->await(102).status, global_status::finished);
  EXPECT_EQ(initiator_->unclaimed_responses(), 0u);
}

TEST_F(SeataFraming, BatchWithoutIdsGetsItsResponsesInOrder) {
  // The second response is ready first, because it needs no record.
  const Message results = initiator_->await(
      initiator_->send(body::batch({body::begin(), body::commit("foreign")}), Kind::one_way));
  EXPECT_EQ(results.type, message_type::ordered_results);
  ASSERT_EQ(results.parts.size(), 2u);
  EXPECT_EQ(results.parts[0].type, message_type::begun);
  EXPECT_EQ(results.parts[1].type, message_type::rollback_result) << "the commit has failed";
}

TEST_F(SeataFraming, RejectsTheSagaStateMachine) {
  const Message begun = initiator_->call(body::begin(60'000, "$Saga_checkout"));
  EXPECT_FALSE(begun.ok);
  EXPECT_THAT(begun.error, HasSubstr("saga state machine"));
  EXPECT_TRUE(cluster_.logs(node_, "saga state machine"));
  EXPECT_EQ(cluster_.count("open"), 0u);

  // A state machine can also run within another transaction.
  const std::string xid = initiator_->begin();
  const Message branch = participant_->call(body::register_branch(xid, {.mode = Mode::state_machine}));
  EXPECT_THAT(branch.error, HasSubstr("saga state machine"));
  EXPECT_FALSE(initiator_->call(body::report_saga(xid)).ok);
  EXPECT_EQ(initiator_->status(xid), global_status::open);
}

struct UnsupportedClient {
  std::string name;
  std::string first_bytes;
  std::string logged;
};

class SeataUnsupported : public ::testing::TestWithParam<UnsupportedClient> {};

INSTANTIATE_TEST_SUITE_P(
    Clients, SeataUnsupported,
    ::testing::Values(
        UnsupportedClient{"Codec", encode({.body = "protobuf", .codec = 2}), "transport.serialization=seata"},
        UnsupportedClient{"Compression", encode({.body = "gzip", .compressor = 1}),
                          "transport.compressor=none"},
        UnsupportedClient{"Grpc", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "transport.protocol=seata"},
        UnsupportedClient{"Version0", encode({.body = body::register_initiator("orders"), .version = 0}),
                          "version 0"}),
    [](const auto& test) { return test.param.name; });

TEST_P(SeataUnsupported, IsDisconnectedAndTheLogNamesTheSetting) {
  const Cluster cluster(1);
  Client client(cluster.port(0));
  client.send_bytes(GetParam().first_bytes);
  EXPECT_TRUE(client.is_closed(5s));
  EXPECT_TRUE(cluster.logs(0, GetParam().logged));
}

}  // namespace
}  // namespace vow::seata_client
