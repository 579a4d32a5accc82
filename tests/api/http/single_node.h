// A real single-voter node with one unresponsive learner, for testing the cluster view.
#pragma once

#include <deque>

#include "coordinator/node/node.h"
#include "tests/node/journal_machine.h"

namespace vow::http {

class SingleNode {
 public:
  static constexpr NodeId self{18'000'000'000'000'000'001u};
  static constexpr NodeId learner{43};

  SingleNode() {
    while (!node_.raft().status().ready) {
      node_.tick();
      settle();
    }
  }

  [[nodiscard]] const node::Node& node() const { return node_; }
  // Makes the node a follower of `leader` in a later term.
  void follow(NodeId leader) {
    const Term term = node_.raft().term().next();
    node_.receive(node::PeerMessage(
        raft::Message{.from = learner, .to = self, .term = term, .body = raft::HeartbeatReply{}}));
    node_.receive(node::PeerMessage(
        raft::Message{.from = leader, .to = self, .term = term, .body = raft::Heartbeat{}}));
    settle();
  }

 private:
  struct NullTransport final : node::Transport {
    void send(node::PeerMessage) override {}
  };
  struct InstantDisk final : node::Disk {
    void submit(node::LogJob job) override { written.push_back(job.seq); }
    void submit(node::SnapshotJob) override {}
    void retry_log() override {}
    std::deque<raft::PersistSeq> written;
  };
  static node::Options options() {
    node::Options options;
    options.raft.self = self;
    return options;
  }
  static raft::RecoveredState restored() {
    raft::RecoveredState restored;
    restored.configuration = {.voters = {self}, .learners = {learner}};
    return restored;
  }
  void settle() {
    for (;;) {
      node_.process();
      if (disk_.written.empty()) return;
      node_.disk_event(node::LogWritten{disk_.written.back()});
      disk_.written.clear();
    }
  }

  NullTransport transport_;
  InstantDisk disk_;
  node::JournalMachine machine_;
  node::Node node_{options(), restored(), {transport_, disk_, machine_}, Random(1)};
};

}  // namespace vow::http
