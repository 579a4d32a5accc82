// A cluster of Raft cores under manual control. Messages are delivered and writes become durable only when
// the script says so. All output of the cores is recorded in a trace.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/raft/raft.h"

namespace vow::raft {

class ScriptWorld {
 public:
  // Starts the initial members with a shared configuration and each joiner with an empty one. All nodes use
  // `options`, apart from their ID and version.
  void start(const Membership& members, const std::set<NodeId>& joiners, const Options& options);

  void tick(NodeId id, std::uint32_t times);
  // Ticks until the node campaigns.
  void time_out(NodeId id);
  void propose(NodeId id, const std::string& command);
  void read(NodeId id, ReadId read);
  void change_membership(NodeId id, const Membership& target);
  void finalize(NodeId id);
  void transfer(NodeId id, NodeId to);
  void set_writable(NodeId id, bool writable);
  // While the disk is stalled, writes neither complete nor fail.
  void set_disk_stalled(NodeId id, bool stalled);
  void set_max_log_bytes(NodeId id, std::size_t bytes) { nodes_.at(id).raft->set_max_log_bytes(bytes); }

  // Completes up to `count` of the node's oldest pending writes.
  void persist(NodeId id, std::size_t count);
  // Stops the node and discards its state that is not durable.
  void crash(NodeId id);
  void restart(NodeId id);
  // Restarts the node with support for records up to `version`.
  void upgrade(NodeId id, std::uint32_t version);

  enum class Action { deliver, drop, duplicate };
  // Applies `action` to the in-flight messages on a link whose text contains `substring`. 0 matches any node.
  void process_messages(NodeId from, NodeId to, Action action, const std::string& substring);
  // Persists writes and delivers messages until the cluster is idle.
  void stabilize();
  void isolate(NodeId id);
  void heal();

  // Takes a durable snapshot of all delivered entries and compacts the log up to it.
  void compact(NodeId id);
  // Delivers the latest snapshot of `from` to `to`.
  void send_snapshot(NodeId from, NodeId to);

  void show_status();
  void show_log(NodeId id);
  void show_in_flight();

  [[nodiscard]] std::string take_trace() { return std::exchange(trace_, {}); }

 private:
  // The state that survives a crash.
  struct Durable {
    HardState hard_state;
    LogPosition snapshot;
    Configuration configuration;
    LogPosition base;
    std::vector<Entry> entries;
  };
  struct Node {
    Durable durable;
    std::deque<Persist> writes;
    bool disk_stalled = false;
    std::uint32_t version = 1;
    std::unique_ptr<Raft> raft;  // null while the node is down
  };

  void drain_output(NodeId id);
  void boot(NodeId id);
  void trace_line(const std::string& line) { trace_ += line + "\n"; }
  void show_output(NodeId id, const Output& output);
  static void write(Durable& durable, const storage::LogWrite& write);

  Options options_;
  std::map<NodeId, Node> nodes_;
  std::vector<Message> in_flight_;
  std::set<NodeId> isolated_;
  std::string trace_;
};

}  // namespace vow::raft
