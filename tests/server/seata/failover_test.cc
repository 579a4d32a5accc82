// Leader changes while a client stays connected to a follower.
#include <array>
#include <atomic>
#include <csignal>
#include <deque>

#include "tests/server/seata/cluster.h"
#include "tests/support/tcp_proxy.h"

namespace vow::seata_client {
namespace {

// Each node advertises a proxy as its client address, so that forwarded calls pass through the proxy.
class ClientPortProxies {
 protected:
  ClientPortProxies() {
    for (std::atomic<std::uint16_t>& target : targets_)
      proxies_.emplace_back([&target](int) { return testing::TcpProxy::Route{.port = target}; });
  }

  std::array<std::atomic<std::uint16_t>, 3> targets_{};
  std::deque<testing::TcpProxy> proxies_;
};

// Kills the leader after it has applied a record, and before the follower gets the response.
class SeataLostResponse : public ::testing::Test, protected ClientPortProxies, protected Application {
 protected:
  SeataLostResponse()
      : Application(3, {}, [this](std::size_t node) {
          return std::vector<std::string>{
              fmt::format("--client.advertise=127.0.0.1:{}", proxies_[node].port())};
        }) {
    for (std::size_t node = 0; node < targets_.size(); ++node)
      targets_[node] = cluster_.processes().client_port(node);
  }

  // Returns the id of the frame.
  std::int32_t send_and_kill_leader(Client& client, const std::string& request,
                                    const std::function<bool()>& is_applied) {
    const std::size_t leader = cluster_.leader();
    proxies_[leader].drop_responses();
    const std::int32_t id = client.send(request);
    EXPECT_TRUE(eventually(is_applied, 5ms));
    EXPECT_FALSE(client.try_await(id, 0ms)) << "the response bypassed the proxy";
    cluster_.processes().kill(leader);
    return id;
  }
  [[nodiscard]] std::size_t branches(const std::string& xid) const {
    return cluster_.show(xid)->getArray("branches")->size();
  }
  // Expects that the transaction commits, and that phase two concerns only this branch.
  void expect_commit(std::int32_t request, std::int64_t branch) {
    EXPECT_EQ(serve_until(request).status, global_status::committed);
    EXPECT_FALSE(confirmed_.empty());
    for (const Message& command : confirmed_) {
      EXPECT_EQ(command.type, message_type::commit_branch);
      EXPECT_EQ(command.branch, branch);
    }
    EXPECT_TRUE(eventually([&] { return cluster_.count("committing") == 0; }, 10ms));
  }
};

TEST_F(SeataLostResponse, ToSagaAnnotationKeepsItsModeAndOrderInTheRollback) {
  const std::string xid = initiator_->begin();
  const std::int64_t first = participant_->add_branch(xid, booking);
  const std::int64_t second = participant_->add_branch(xid, reservation);
  const std::int32_t registration = send_and_kill_leader(*participant_, body::register_branch(xid, booking),
                                                         [&] { return branches(xid) == 3; });
  const std::int64_t third = participant_->await(registration).branch;

  const std::int32_t request = initiator_->send(body::rollback(xid));
  for (const auto& [id, branch] :
       {std::pair(third, booking), std::pair(second, reservation), std::pair(first, booking)}) {
    const Message command = participant_->next_command();
    EXPECT_EQ(command.type, message_type::rollback_branch);
    EXPECT_EQ(command.branch, id);
    EXPECT_EQ(command.mode, branch.mode);
    EXPECT_EQ(command.data, branch.data);
    participant_->confirm(command);
  }
  EXPECT_EQ(initiator_->await(request).status, global_status::rolled_back);
}

TEST_F(SeataLostResponse, ToOpen) {
  EXPECT_EQ(commit(initiator_->begin()), global_status::committed);  // establishes the forwarding connection
  const std::int32_t request =
      send_and_kill_leader(*initiator_, body::begin(), [&] { return cluster_.count("open") > 0; });
  const Message begun = initiator_->await(request);
  ASSERT_TRUE(begun.ok) << begun.error;
  const std::int64_t branch = participant_->add_branch(begun.xid, reservation);
  expect_commit(initiator_->send(body::commit(begun.xid)), branch);
}

TEST_F(SeataLostResponse, ToRegister) {
  const std::string xid = initiator_->begin();
  EXPECT_EQ(commit(begin_with(reservation)),
            global_status::committed);  // establishes the participant's session
  confirmed_.clear();
  const std::int32_t request = send_and_kill_leader(*participant_, body::register_branch(xid, reservation),
                                                    [&] { return branches(xid) > 0; });
  const Message registered = participant_->await(request);
  ASSERT_TRUE(registered.ok) << registered.error;
  EXPECT_EQ(branches(xid), 1u);
  expect_commit(initiator_->send(body::commit(xid)), registered.branch);
}

TEST_F(SeataLostResponse, ToUpdateBranch) {
  const std::string xid = initiator_->begin();
  const std::int64_t branch = participant_->add_branch(xid, reservation);
  const std::string data(10'000, 'x');  // larger than all other records together
  const std::size_t leader = cluster_.leader();
  const auto applied_bytes = [&] {
    return cluster_.processes().metric(leader, "vow_record_bytes_applied_total");
  };
  const std::int32_t request = send_and_kill_leader(*participant_, body::report(xid, branch, 1, data),
                                                    [&] { return applied_bytes() > 10'000; });
  EXPECT_TRUE(participant_->await(request).ok);
  expect_commit(initiator_->send(body::commit(xid)), branch);
  EXPECT_EQ(confirmed_.at(0).data, data);
}

TEST_F(SeataLostResponse, ToConclude) {
  const std::string xid = initiator_->begin();
  const std::int64_t branch = participant_->add_branch(xid, reservation);
  expect_commit(
      send_and_kill_leader(*initiator_, body::commit(xid), [&] { return cluster_.count("committing") > 0; }),
      branch);
}

TEST_F(SeataLostResponse, ToFinish) {
  const std::string xid = begin_with(reservation);
  const std::int32_t request = initiator_->send(body::commit(xid));
  const Message command = participant_->next_command();
  const std::size_t leader = cluster_.leader();
  proxies_[leader].drop_responses();
  participant_->confirm(command);
  ASSERT_TRUE(eventually([&] { return cluster_.count("committing") == 0; }, 5ms));
  cluster_.processes().kill(leader);
  EXPECT_EQ(initiator_->await(request).status, global_status::committed);
}

class SeataFailover : public ::testing::Test, protected Application {
 protected:
  SeataFailover() : Application(3) {}

  void kill_leader() { cluster_.processes().kill(cluster_.leader()); }
};

TEST_F(SeataFailover, OpenTransactionKeepsItsRowsAndCommits) {
  const std::string xid = begin_with(account_row);
  kill_leader();
  EXPECT_FALSE(participant_->is_free(account_row.rows));
  participant_->add_branch(xid, reservation);
  EXPECT_EQ(commit(xid), global_status::committed);
  EXPECT_TRUE(participant_->is_free(account_row.rows));
}

TEST_F(SeataFailover, CommitAfterARollbackOrTimeoutStillFails) {
  const std::string rolled_back = begin_with(reservation);
  EXPECT_EQ(rollback(rolled_back), global_status::rolled_back);
  const std::string expired = begin_with(account_row, 2'000);
  kill_leader();

  EXPECT_EQ(commit(rolled_back), global_status::timeout_rolled_back);
  ASSERT_TRUE(reaches(expired, global_status::timeout_rolled_back));
  EXPECT_EQ(commit(expired), global_status::timeout_rolled_back);
}

TEST_F(SeataFailover, IdleParticipantGetsPhaseTwoFromTheNewLeaderUnderNewFrameIds) {
  const std::string xid = initiator_->begin();
  participant_->add_branch(xid, account_row);
  participant_->add_branch(xid, account_row);
  initiator_->send(body::rollback(xid));
  const Message last_branch = participant_->next_command();
  participant_->confirm(last_branch);
  const Message first_branch = participant_->next_command();
  kill_leader();

  // The new leader repeats the whole sequence. The late response must not confirm its first command.
  const Message repeated = participant_->next_command();
  EXPECT_EQ(repeated.branch, last_branch.branch);
  EXPECT_NE(repeated.id, last_branch.id);
  EXPECT_NE(repeated.id, first_branch.id);
  participant_->confirm(first_branch);
  EXPECT_FALSE(participant_->try_next_command(quiet_period));
  participant_->confirm(repeated);
  EXPECT_TRUE(reaches(xid, global_status::rolled_back));
}

TEST_F(SeataFailover, CallsLeaveALeaderThatHangs) {
  const std::string xid = begin_with(reservation);
  cluster_.processes().signal(cluster_.leader(), SIGSTOP);
  const auto start = Clock::now();
  EXPECT_EQ(commit(xid), global_status::committed);
  EXPECT_FALSE(confirmed_.empty());
  EXPECT_LT(Clock::now() - start, 9s);
}

TEST_F(SeataFailover, ConnectionSurvivesGainingAndLosingTheLeadership) {
  const std::size_t first_leader = cluster_.leader();
  for (const std::size_t next_leader : {node_, first_leader}) {
    const std::string xid = begin_with(reservation);
    cluster_.transfer_leadership(next_leader);
    confirmed_.clear();
    EXPECT_EQ(commit(xid), global_status::committed);
    EXPECT_FALSE(confirmed_.empty());
  }
}

TEST_F(SeataFailover, StoppingNodeRespondsToPendingRequests) {
  const std::int32_t request = initiator_->send(body::commit(begin_with(reservation)));
  const Message command = participant_->next_command();
  cluster_.processes().signal(node_, SIGTERM);
  ASSERT_TRUE(cluster_.logs(node_, "shutting down"));
  EXPECT_FALSE(initiator_->is_closed(quiet_period));
  participant_->confirm(command);
  EXPECT_EQ(initiator_->await(request).status, global_status::committed);
  EXPECT_TRUE(initiator_->is_closed());
}

TEST_F(SeataFailover, DeposedLeaderDoesNotReportALockedRowAsFree) {
  const std::size_t deposed = cluster_.leader();
  const auto reader = cluster_.participant(deposed);
  EXPECT_TRUE(reader->is_free(account_row.rows));
  cluster_.processes().signal(deposed, SIGSTOP);
  begin_with(account_row);

  const std::int32_t query = reader->send(body::lock_query("", account_row));
  cluster_.processes().signal(deposed, SIGCONT);
  const Message response = reader->await(query);
  EXPECT_TRUE(response.ok) << response.error;
  EXPECT_FALSE(response.is_free);
}

class SeataNoQuorum : public ::testing::Test, protected Application {
 protected:
  SeataNoQuorum() : Application(3, {"--seata.leader_timeout=3s"}) {}
};

// The client would take nearly any response to its commit for success.
TEST_F(SeataNoQuorum, CommitGetsNoResponseAndTheNodeRejectsClientsUntilALeaderReturns) {
  const std::string xid = begin_with(account_row);
  for (const std::size_t offset : {1u, 2u}) cluster_.processes().kill((node_ + offset) % 3);
  initiator_->send(body::commit(xid));
  EXPECT_TRUE(initiator_->is_closed());
  EXPECT_EQ(initiator_->unclaimed_responses(), 0u);
  EXPECT_TRUE(participant_->is_closed());
  const auto is_accepted = [&] {
    return Client(cluster_.port(node_)).call(body::register_initiator("orders")).ok;
  };
  EXPECT_FALSE(is_accepted());

  cluster_.processes().start((node_ + 1) % 3);
  ASSERT_TRUE(eventually(is_accepted, 50ms));
  EXPECT_EQ(cluster_.initiator(node_)->commit(xid), global_status::committed);
}

}  // namespace
}  // namespace vow::seata_client
