// Behaviour that depends on the real timeouts of Seata's client, and therefore takes long.
#include "tests/server/seata/cluster.h"

namespace vow::seata_client {
namespace {

class SeataTimeouts : public ::testing::Test, protected Application {
 protected:
  SeataTimeouts() : Application(3) {}

  // Returns the longest time in which the initiator received nothing during `duration`.
  Clock::duration longest_silence(Clock::duration duration) {
    Clock::duration longest{};
    const auto end = Clock::now() + duration;
    for (auto start = Clock::now(); start < end; start = Clock::now()) {
      const std::size_t before = initiator_->heartbeats();
      initiator_->read_until([&] { return initiator_->heartbeats() > before; },
                             std::chrono::ceil<Client::Timeout>(end - start));
      longest = std::max(longest, Clock::now() - start);
    }
    return longest;
  }
};

// The client drops a connection on which it has received nothing for 15 s, and sends no heartbeat in this sequence.
TEST_F(SeataTimeouts, SlowCommitOnASilentConnectionKeepsGettingHeartbeats) {
  const std::string xid = begin_with(reservation);
  EXPECT_LT(longest_silence(8s), 6s);
  const std::int32_t request = initiator_->send(body::commit(xid));
  const Message command = participant_->next_command();
  EXPECT_LT(longest_silence(9s), 6s);
  participant_->confirm(command);
  EXPECT_EQ(initiator_->await(request).status, global_status::committed);
}

TEST_F(SeataTimeouts, SilentParticipantDelaysTheResponseBy10SecondsAndIsRetriedAfter15) {
  const std::string xid = begin_with(reservation);
  const auto start = Clock::now();
  EXPECT_EQ(initiator_->commit(xid), global_status::committed);
  EXPECT_GT(Clock::now() - start, 9s);
  EXPECT_LT(Clock::now() - start, 14s);

  const Message unanswered = participant_->next_command();
  EXPECT_EQ(participant_->next_command().branch, unanswered.branch);
  EXPECT_GT(Clock::now() - start, 14s);
}

TEST_F(SeataTimeouts, WatchWithoutAChangeEndsWith304BeforeTheClientGivesUp) {
  http::RawClient watcher(cluster_.metadata_port(node_));
  watcher.send(http::request_text("POST", "/metadata/v1/watch", "default=1000"));
  EXPECT_FALSE(watcher.take(1, 20s));
  EXPECT_EQ(watcher.take(12, 9s), "HTTP/1.1 304");
}

}  // namespace
}  // namespace vow::seata_client
