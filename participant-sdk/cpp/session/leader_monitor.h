// Detects that the node at the other end of a channel has gone silent and that another node leads.
//
//               heartbeat is late               a leader with a higher term responds
//    healthy ─────────────────────▶ searching ──────────────────────────────────────▶ replaced
//       ▲                               │
//       └───────────────────────────────┘
//               heartbeat arrives
//
//    healthy     sends heartbeats
//    searching   also queries the other members, in parallel
//    replaced    the channel is closed, which fails its calls, and successor() is set
//
// Silence alone never closes the channel. A higher term proves that the session has ended, however slow its
// leader is. The monitor runs on the I/O loop, in real time.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "common/rpc/channel.h"
#include "common/rpc/client.h"

namespace vow::sdk {

// Thread-safe.
class LeaderMonitor {
 public:
  struct Options {
    std::string address;                 // the monitored node
    std::vector<std::string> endpoints;  // the configured members
    std::uint32_t cluster_id = 0;        // 0 accepts any cluster
    // Returns the options for a connection to a member. `attempt` counts from 1.
    std::function<rpc::ChannelOptions(const std::string& address, std::uint32_t attempt)> channel_to;
  };

  // Sends nothing if no endpoint can lead to another member. `channel` must outlive the monitor.
  LeaderMonitor(net::EventLoop& loop, rpc::Channel& channel, Options options);
  // Closes the channel.
  ~LeaderMonitor();
  LeaderMonitor(const LeaderMonitor&) = delete;
  LeaderMonitor& operator=(const LeaderMonitor&) = delete;

  // Sets the cluster and the term of the session on the channel. Until then, any leader replaces a silent
  // node.
  void set_session(std::uint32_t cluster_id, std::int64_t term);
  // Returns the address of the leader that has replaced the node, or an empty string.
  [[nodiscard]] std::string successor() const;

 private:
  enum class State : std::uint8_t { healthy, searching, replaced };
  struct Member {
    std::string address;
    std::uint32_t attempts = 0;
    bool is_querying = false;
    bool has_responded = false;  // to the last query
    // Last, so that it cancels the query while the other members exist.
    std::unique_ptr<rpc::Channel> channel{};
  };

  void on_timer();
  void send_heartbeat();
  void search();
  void query(Member& member);
  void on_cluster_info(const Member& member, const wire::ClusterInfo& info);
  void close_channel();
  // Returns whether the channel has carried other calls since the last heartbeat was sent.
  [[nodiscard]] bool has_new_calls() const;

  net::EventLoop& loop_;
  rpc::Channel& channel_;
  Options options_;
  std::atomic<std::uint32_t> cluster_id_;
  std::atomic<std::int64_t> term_{0};
  mutable std::mutex mutex_;  // guards `successor_`
  std::string successor_;

  // Confined to the loop.
  State state_ = State::healthy;
  bool awaits_heartbeat_ = false;
  bool is_active_ = false;      // other calls preceded the last heartbeat
  std::uint64_t calls_ = 0;     // on the channel, up to and including the last heartbeat
  std::uint32_t searches_ = 0;  // since the last response to a heartbeat
  std::list<Member> members_;   // empty unless searching
  net::Event timer_;
};

}  // namespace vow::sdk
