// Allowed networks, access keys, certificates and the ownership of transactions (docs/operate/security/seata.md).
#include "tests/server/seata/cluster.h"
#include "tests/support/certificates.h"

namespace vow::seata_client {
namespace {

std::int64_t timestamp_ms(std::chrono::minutes offset = 0min) {
  const auto time = std::chrono::system_clock::now().time_since_epoch() + offset;
  return std::chrono::duration_cast<std::chrono::milliseconds>(time).count();
}

// Expects that `intruder` cannot commit the open transaction of `owner`.
void expect_owned(const std::string& xid, Client& owner, Client& intruder) {
  EXPECT_EQ(intruder.commit(xid), global_status::finished);
  EXPECT_EQ(owner.status(xid), global_status::open);
}

TEST(SeataNetworks, ClientOutsideTheListIsRejectedOnBothPorts) {
  const Cluster cluster(1, {"--seata.allow=10.0.0.0/8,127.0.0.2/31"});
  Client client(cluster.port(0));
  client.send(body::register_participant("orders", "orders-db"));
  EXPECT_TRUE(client.is_closed(5s));
  EXPECT_EQ(client.unclaimed_responses(), 0u);
  EXPECT_TRUE(cluster.logs(0, "not in seata.allow"));
  EXPECT_NE(http::call(cluster.metadata_port(0), "GET", "/metadata/v1/cluster?group=default").status, 200);
}

TEST(SeataNetworks, ClientInsideTheListIsAccepted) {
  const Cluster cluster(1, {"--seata.allow=10.0.0.0/8,127.0.0.0/31"});
  EXPECT_TRUE(cluster.initiator(0)->call(body::begin()).ok);
  EXPECT_EQ(http::call(cluster.metadata_port(0), "GET", "/metadata/v1/cluster?group=default").status, 200);
}

// The parameter is the number of nodes: with three, the principal must reach the leader through a follower.
class SeataAccessKeys : public ::testing::TestWithParam<std::size_t> {
 protected:
  std::string write_keys(const std::string& lines) {
    const std::string path = directory_.path() + "/keys";
    testing::Authority::write(path, lines);
    return path;
  }
  std::unique_ptr<Client> sign_in(const std::string& access_key) {
    auto client = std::make_unique<Client>(port_);
    client->register_initiator("orders", signed_extra(access_key, access_key + "-secret", timestamp_ms()));
    return client;
  }
  [[nodiscard]] bool is_accepted(const std::string& extra) const {
    Client client(port_);
    if (client.call(body::register_initiator("orders", extra)).ok) return true;
    EXPECT_TRUE(client.is_closed(5s));
    return false;
  }

  const testing::TemporaryDirectory directory_;
  const Cluster cluster_{GetParam(),
                         {"--seata.access_keys_file=" +
                          write_keys("# Services\norders=orders-secret\nbilling=billing-secret\n")}};
  const std::uint16_t port_ = cluster_.port(cluster_.follower());
};
INSTANTIATE_TEST_SUITE_P(Nodes, SeataAccessKeys, ::testing::Values(1, 3),
                         ::testing::PrintToStringParamName());

TEST_P(SeataAccessKeys, RegistrationNeedsARecentSignatureOfAKnownKey) {
  EXPECT_TRUE(is_accepted(signed_extra("orders", "orders-secret", timestamp_ms(-5min))));
  EXPECT_FALSE(is_accepted(""));
  EXPECT_FALSE(is_accepted("ak=orders\n"));
  EXPECT_FALSE(is_accepted(signed_extra("orders", "billing-secret", timestamp_ms())));
  EXPECT_FALSE(is_accepted(signed_extra("stranger", "", timestamp_ms())));
  EXPECT_FALSE(is_accepted(signed_extra("orders", "orders-secret", timestamp_ms(-20min))));
  EXPECT_FALSE(is_accepted(signed_extra("orders", "orders-secret", timestamp_ms(20min))));

  const std::int64_t now = timestamp_ms();
  const auto with_timestamp = [&](const std::string& timestamp) {
    return fmt::format("ak=orders\ndigest={}\ntimestamp={}\nauthVersion=V4\nvgroup=default\nip=127.0.0.1\n",
                       signature("orders-secret", now), timestamp);
  };
  EXPECT_TRUE(is_accepted(with_timestamp(std::to_string(now))));
  EXPECT_FALSE(is_accepted(with_timestamp(std::to_string(now + 1))));
  EXPECT_FALSE(is_accepted(with_timestamp("-9223372036854775808")));
  EXPECT_THAT(cluster_.log(cluster_.follower()), ::testing::Not(HasSubstr("orders-secret")));
}

TEST_P(SeataAccessKeys, OnlyTheKeyThatBeganATransactionMayCommitIt) {
  const auto owner = sign_in("orders");
  const std::string xid = owner->begin();
  expect_owned(xid, *owner, *sign_in("billing"));

  // Participants send no credentials.
  const auto participant = cluster_.participant(cluster_.follower());
  participant->add_branch(xid, account_row);
  EXPECT_EQ(participant->call(body::rollback(xid)).type, message_type::commit_result);
  expect_owned(xid, *owner, *participant);
  EXPECT_FALSE(participant->call(body::begin()).ok);

  EXPECT_EQ(sign_in("orders")->commit(xid), global_status::committed);
  EXPECT_EQ(participant->next_command().type, message_type::commit_branch);
}

TEST_P(SeataAccessKeys, CalledServiceRollsBackWithItsOwnKey) {
  const auto owner = sign_in("orders");
  const std::string xid = owner->begin();
  EXPECT_EQ(sign_in("billing")->rollback(xid), global_status::rolled_back);
  EXPECT_EQ(owner->commit(xid), global_status::timeout_rolled_back);
  EXPECT_EQ(cluster_.show(xid)->getValue<std::string>("message"), "requested by key:billing");
}

TEST_P(SeataAccessKeys, NativeTransactionIsOutOfReach) {
  const std::string xid = cluster_.call("POST", "/v1/transactions", R"({"timeout_s":60})").member("xid");
  EXPECT_FALSE(sign_in("billing")->call(body::rollback(xid)).ok);
  EXPECT_THAT(cluster_.participant(cluster_.follower())->call(body::register_branch(xid, account_row)).error,
              HasSubstr("option `registered`"));
  EXPECT_EQ(cluster_.call("POST", "/v1/transactions/" + xid + "/commit", R"({"preparations":[]})")
                .member("verdict"),
            "nothing_to_commit");
}

TEST_P(SeataAccessKeys, RequestBehindARejectedRegistrationIsNotExecuted) {
  const auto owner = sign_in("orders");
  const std::string xid = owner->begin();
  const std::string forged =
      body::register_initiator("orders", signed_extra("orders", "guess", timestamp_ms()));
  Client intruder(port_);
  intruder.send_bytes(encode({.id = 1, .body = forged}) + encode({.id = 2, .body = body::rollback(xid)}));
  EXPECT_TRUE(intruder.is_closed(5s));
  EXPECT_EQ(owner->commit(xid), global_status::committed);
}

TEST_P(SeataAccessKeys, ChangedFileAppliesWithoutARestart) {
  write_keys("shipping=shipping-secret\n");
  EXPECT_TRUE(eventually(
      [&] { return is_accepted(signed_extra("shipping", "shipping-secret", timestamp_ms())); }, 50ms));
  EXPECT_FALSE(is_accepted(signed_extra("orders", "orders-secret", timestamp_ms())));
}

class SeataCertificates : public ::testing::Test {
 protected:
  std::shared_ptr<tls::Context> add_principal(const std::string& name) {
    return credentials_.add_principal(name, cluster_.processes().client_port(cluster_.leader()));
  }
  // The follower may apply a grant later than the leader.
  std::unique_ptr<Client> sign_in(const tls::Context& certificate) {
    std::unique_ptr<Client> client;
    EXPECT_TRUE(eventually(
        [&] {
          client = std::make_unique<Client>(port_, &certificate);
          return client->call(body::register_initiator("orders")).ok && client->call(body::begin()).ok;
        },
        20ms));
    return client;
  }
  // Returns false if the connection, the registration or the request is rejected.
  [[nodiscard]] bool can_begin(const tls::Context* context) const {
    Client client(port_, context);
    const auto succeeds = [&](const std::string& request) {
      return client.try_await(client.send(request), 5s).value_or(Message()).ok;
    };
    return succeeds(body::register_initiator("orders")) && succeeds(body::begin());
  }

  bench::Credentials credentials_;
  Cluster cluster_{3, {"--seata.tls=true", "--seata.allow=10.0.0.0/8"}, &credentials_};
  const std::uint16_t port_ = cluster_.port(cluster_.follower());
};

TEST_F(SeataCertificates, CertificateIsThePrincipalOnTheLeader) {
  const auto orders = add_principal("orders");
  const auto billing = add_principal("billing");
  const auto owner = sign_in(*orders);
  const std::string xid = owner->begin();
  expect_owned(xid, *owner, *sign_in(*billing));

  Client participant(port_, billing.get());
  participant.register_participant("billing", reservation.resource);
  participant.add_branch(xid, reservation);
  const std::int32_t request = owner->send(body::commit(xid));
  participant.confirm(participant.next_command());
  EXPECT_EQ(owner->await(request).status, global_status::committed);
}

TEST_F(SeataCertificates, ClientNeedsATrustedCertificateWithAGrant) {
  const auto granted = add_principal("orders");
  EXPECT_TRUE(eventually([&] { return can_begin(granted.get()); }, 20ms));
  EXPECT_FALSE(can_begin(nullptr));
  EXPECT_FALSE(can_begin(credentials_.no_certificate().get()));
  EXPECT_FALSE(can_begin(credentials_.certificate("no-grant").get()));
  EXPECT_FALSE(can_begin(bench::Credentials().certificate("orders").get()));
}

TEST(SeataInASecureCluster, PlainClientOfAnAllowedNetworkCommitsThroughAFollower) {
  bench::Credentials credentials;
  const Cluster cluster(3, {"--seata.allow=127.0.0.0/8"}, &credentials);
  const auto initiator = cluster.initiator(cluster.follower());
  const auto participant = cluster.participant(cluster.follower());
  const std::string xid = initiator->begin();
  participant->add_branch(xid, account_row);
  EXPECT_EQ(initiator->commit(xid), global_status::committed);
  EXPECT_EQ(participant->next_command().xid, xid);
}

}  // namespace
}  // namespace vow::seata_client
