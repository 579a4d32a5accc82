// Malformed, oversized and excessive input. After each attack, another application must still connect and commit, and the
// node must have stayed within its memory budget.
#include <algorithm>

#include "common/base/random.h"
#include "tests/common/rpc/raw_socket.h"
#include "tests/server/seata/cluster.h"

namespace vow::seata_client {
namespace {

constexpr std::size_t mebibyte = std::size_t{1} << 20;

std::string many_rows(std::size_t count) {
  std::string rows = "stock:0";
  for (std::size_t key = 1; key < count; ++key) rows += fmt::format(",{}", key);
  return rows;
}

// Returns false if the node has closed the connection or stopped reading from it.
bool push(rpc::RawSocket& socket, std::string_view bytes) {
  while (!bytes.empty()) {
    pollfd writable{.fd = socket.descriptor(), .events = POLLOUT, .revents = 0};
    const std::size_t sent = ::poll(&writable, 1, 100) == 1 ? socket.send_some(bytes) : 0;
    if (sent == 0) return false;
    bytes.remove_prefix(sent);
  }
  return true;
}

class SeataHostile : public ::testing::Test, protected Application {
 protected:
  explicit SeataHostile(std::size_t nodes = 1, const std::string& budget = "512MiB")
      : Application(nodes, {"--memory.budget=" + budget}) {}

  void TearDown() override {
    const std::string xid = begin_with(account_row);
    participant_ = cluster_.participant(node_);
    participant_->add_branch(xid, reservation);
    EXPECT_EQ(commit(xid), global_status::committed);
    // No attack fills the state, which has two thirds of the budget.
    for (const std::size_t node : {node_, cluster_.leader()})
      EXPECT_LT(cluster_.processes().peak_resident_bytes(node), 256 * mebibyte);
  }

  // Returns a registered connection from another host, which need not read its responses.
  rpc::RawSocket& add_silent_client() {
    rpc::RawSocket& socket =
        sockets_.emplace_back(rpc::RawSocket::connect_from_other_host(cluster_.port(node_)));
    socket.send(encode({.body = body::register_participant("hostile", "hostile-db")}));
    (void)socket.receive();
    return socket;
  }
  [[nodiscard]] bool closes_connection(const std::string& bytes) const {
    const auto client = cluster_.participant(node_, "hostile");
    client->send_bytes(bytes);
    return client->is_closed(5s);
  }

  std::vector<rpc::RawSocket> sockets_;
};

class SeataHostileOnFollower : public SeataHostile {
 protected:
  SeataHostileOnFollower() : SeataHostile(3) {}
};

// The smallest budget admits no frame of 8 MiB.
class SeataLargeFrames : public SeataHostile {
 protected:
  SeataLargeFrames() : SeataHostile(3, "4GiB") {}
};

TEST_F(SeataHostile, MalformedFramesCloseTheConnection) {
  const std::string valid = encode({.body = body::begin()});
  const auto patched = [&](std::size_t offset, const std::string& bytes) {
    return std::string(valid).replace(offset, bytes.size(), bytes);
  };
  const std::string huge = big_endian(0xffffffff, 4);
  const std::map<std::string, std::string> frames{
      {"magic number", patched(0, "GE")},
      {"length below the header's", patched(3, big_endian(15, 4))},
      {"length above 8 MiB", patched(3, big_endian((8 << 20) + 1, 4))},
      {"negative length", patched(3, huge)},
      {"short header", patched(7, big_endian(15, 2))},
      {"header beyond the frame", patched(7, big_endian(0xffff, 2))},
      {"kind", patched(9, big_endian(9, 1))},
      {"no body", encode({})},
      {"message type", encode({.body = big_endian(999, 2)})},
      {"truncated string", encode({.body = body::commit("xid").substr(0, 6)})},
      {"lock keys beyond the frame",
       encode({.body = big_endian(11, 2) + sized("xid") + big_endian(0, 1) + sized("orders-db") + huge})},
      {"batch without its messages", encode({.body = big_endian(59, 2) + sized(big_endian(0xffff, 2), 4)})},
      {"batch with too few ids", encode({.body = body::batch({body::begin(), body::begin()}, {1})})},
      {"batch of 4,097", encode({.body = body::batch(std::vector<std::string>(4'097, body::status("")))})},
      {"nested batch", encode({.body = body::batch({body::batch({body::begin()})})})},
  };
  for (const auto& [name, frame] : frames) EXPECT_TRUE(closes_connection(frame)) << name;
}

TEST_F(SeataHostile, RequestBeforeRegistrationClosesTheConnection) {
  Client client(cluster_.port(node_));
  client.send(body::begin());
  EXPECT_TRUE(client.is_closed(5s));
  EXPECT_EQ(cluster_.count("open"), 0u);
}

TEST_F(SeataHostile, MutatedRequestsHarmOnlyTheirSender) {
  const std::string xid = initiator_->begin();
  const std::string branch =
      body::register_branch(xid, {.resource = "hostile-db", .rows = "a:1,2;b:3", .data = "{}"});
  const std::vector<std::string> requests{
      body::begin(),
      branch,
      body::lock_query(xid, {.resource = "hostile-db", .rows = "a:1"}),
      body::report(xid, 1, branch_status::failed, "{}"),
      body::register_participant("hostile", "a,b"),
      body::batch({branch, body::status(xid)}, {1, 2}),
      body::phase_two_result({.type = message_type::commit_branch, .xid = xid}, branch_status::committed)};
  Random random(1);
  for (int i = 0; i < 500; ++i) {
    std::string request = requests[random.below(requests.size())];
    request[random.below(request.size())] = static_cast<char>(random.below(256));
    const auto client = cluster_.participant(node_, "hostile", "hostile-db");
    (void)client->try_await(client->send(request), 10ms);
  }
}

// A follower must not forward a request that exceeds the frame limit of the leader's client port.
TEST_F(SeataLargeFrames, OversizedFieldsFailOnlyTheirRequest) {
  const std::string xid = initiator_->begin();
  const std::int64_t largest =
      participant_->add_branch(xid, {.rows = many_rows(50'000), .data = std::string(64 << 10, 'x')});
  EXPECT_FALSE(participant_->is_free("stock:49999"));

  const std::map<std::string, std::string> requests{
      {"50,001 rows", body::register_branch(xid, {.rows = many_rows(50'001)})},
      {"a million rows", body::register_branch(xid, {.rows = many_rows(1'000'000)})},
      {"query of a million rows", body::lock_query("", {.rows = many_rows(1'000'000)})},
      {"data above 64 KiB", body::register_branch(xid, {.data = std::string((64 << 10) + 1, 'x')})},
      {"7 MiB of data", body::register_branch(xid, {.data = std::string(7 * mebibyte, 'x')})},
      {"report of 7 MiB", body::report(xid, largest, 1, std::string(7 * mebibyte, 'x'))},
      {"resource", body::register_branch(xid, {.resource = std::string(513, 'x')})},
      {"xid", body::register_branch(std::string(32'767, 'x'), reservation)},
  };
  for (const auto& [name, request] : requests) {
    const Message response = participant_->call(request);
    EXPECT_FALSE(response.ok || response.is_free) << name;
  }
  EXPECT_EQ(commit(xid), global_status::committed);
}

// Hashing the table name again for each key would take the listener's thread for minutes.
TEST_F(SeataLargeFrames, LongTableNameWithManyKeysIsCheap) {
  const std::string rows = std::string(7 * mebibyte, 't') + many_rows(50'000);
  const double cpu_seconds = cluster_.processes().cpu_seconds(node_);
  participant_->call(body::lock_query("", {.rows = rows}));
  EXPECT_LT(cluster_.processes().cpu_seconds(node_) - cpu_seconds, 1.0);
}

TEST_F(SeataHostile, IncompleteFramesStayWithinTheBudget) {
  const std::string frame = encode({.body = std::string(8 * mebibyte - header_bytes, 'x')});
  for (int i = 0; i < 60; ++i) push(add_silent_client(), std::string_view(frame).substr(0, frame.size() - 1));
}

TEST_F(SeataHostileOnFollower, UnreadResponsesToHugeBatchesStayWithinTheBudget) {
  constexpr std::size_t count = 4'096;
  const std::vector<std::string> requests(count, body::lock_query("", account_row));
  const std::string with_ids = encode({.body = body::batch(requests, std::vector<std::int32_t>(count, 1))});
  const std::string without_ids = encode({.body = body::batch(requests)});
  for (int i = 0; i < 20; ++i) {
    rpc::RawSocket& socket = add_silent_client();
    for (int round = 0; round < 10 && push(socket, i % 2 == 0 ? with_ids : without_ids);) ++round;
  }
}

TEST_F(SeataHostile, UnreadHeartbeatsStayWithinTheBudget) {
  std::string heartbeats;
  while (heartbeats.size() < mebibyte) heartbeats += encode({.kind = Kind::heartbeat});
  rpc::RawSocket& socket = add_silent_client();
  for (int round = 0; round < 300 && push(socket, heartbeats);) ++round;
}

TEST_F(SeataHostile, EndlessResourceRegistrationsAreLimited) {
  const auto client = cluster_.participant(node_, "hostile");
  const auto is_accepted = [&](int round) {
    std::string resources = "hostile-db";
    for (int i = 0; i < 100; ++i) resources += fmt::format(",{:x>400}-{}", round, i);
    const std::int32_t request = client->send(body::register_participant("hostile", resources));
    return client->try_await(request, Client::default_timeout).value_or(Message()).ok;
  };
  int round = 0;
  while (round < 200 && is_accepted(round)) ++round;
  EXPECT_LT(round, 200);
}

// Each connection stays within its own limit. Shorter lists fill the capacity that longer ones have left.
TEST_F(SeataHostile, ResourcesOfManyConnectionsShareTheQuotaOfTheirHost) {
  int next = 0;
  for (const int count : {100, 10, 1}) {
    for (int connection = 0; connection < 18; ++connection) {
      rpc::RawSocket& socket = add_silent_client();
      for (int round = 0; round < 9; ++round) {
        std::string resources = "hostile-db";
        for (int i = 0; i < count; ++i) resources += fmt::format(",{:x>500}", ++next);
        if (!socket.send(encode({.body = body::register_participant("hostile", resources)})) ||
            !socket.receive())
          break;
      }
    }
  }
}

// The smallest budget has about 3,200 names, of which a host gets three eighths. Each resource takes two.
TEST_F(SeataHostile, ApplicationsOfOneHostShareItsQuotaOfNames) {
  for (int application = 0; application < 12; ++application) {
    std::string resources = "hostile-db";
    for (int i = 0; i < 100; ++i) resources += fmt::format(",{}-{}", application, i);
    rpc::RawSocket& socket =
        sockets_.emplace_back(rpc::RawSocket::connect_from_other_host(cluster_.port(node_)));
    socket.send(encode({.body = body::register_participant(std::to_string(application), resources)}));
    (void)socket.receive();
  }
  EXPECT_TRUE(cluster_.logs(node_, R"(host "127.0.0.2")"));
}

// The commands together exceed the output that the node may buffer for a host.
TEST_F(SeataHostile, BacklogOfLargeCommandsReachesAParticipantThatReadsLate) {
  const std::string xid = initiator_->begin();
  const Branch large{.mode = Mode::tcc, .resource = reservation.resource, .data = std::string(64 << 10, 'x')};
  for (int i = 0; i < 128; ++i) participant_->add_branch(xid, large);
  const std::int32_t request = initiator_->send(body::commit(xid));
  EXPECT_FALSE(initiator_->try_await(request, quiet_period));
  EXPECT_EQ(serve_until(request).status, global_status::committed);
  EXPECT_GE(confirmed_.size(), 128u);
}

TEST_F(SeataHostile, FloodOfBeginsExhaustsOnlyItsOwnQuota) {
  const auto client = cluster_.initiator(node_, "hostile");
  const std::string begin = body::begin(3'600'000, std::string(512, 'x'));
  bool is_rejected = false;
  std::size_t accepted = 0;
  while (!is_rejected && accepted < 300'000) {
    std::vector<std::int32_t> requests(200);
    for (std::int32_t& request : requests) request = client->send(begin);
    for (const std::int32_t request : requests) {
      if (client->await(request).ok) {
        ++accepted;
      } else {
        is_rejected = true;
      }
    }
  }
  EXPECT_TRUE(is_rejected);
  EXPECT_GT(accepted, 1'000u);

  // These clients send no heartbeats, and on a busy machine the flood outlasts the timeout of idle connections.
  initiator_ = cluster_.initiator(node_);
  participant_ = cluster_.participant(node_);
}

}  // namespace
}  // namespace vow::seata_client
