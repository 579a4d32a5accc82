// A connection to a member of a cluster, and the one session that is opened through it.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/rpc/channel.h"
#include "common/rpc/client.h"
#include "participant-sdk/cpp/session/leader_monitor.h"
#include "participant-sdk/cpp/session/xid_generator.h"
#include "participant-sdk/cpp/support/runtime.h"

namespace vow::sdk {

// The kind of session that a client opens (docs/protocol.md, "Dead processes"). The leader sends an agent only the
// commits and rollbacks of prepared branches.
enum class SessionKind : std::uint8_t { service, agent };

// What a process tells the leader when it opens a session. The leader sends it commands only for these names.
struct Announcement {
  std::vector<std::string> resources;
  std::vector<std::string> steps;
  std::vector<std::string> sagas;
};

// Must not be destroyed on the I/O thread, since callbacks that run there may hold a plain pointer.
struct Connection {
  Connection(net::EventLoop& io_loop, const rpc::ChannelOptions& options, LeaderMonitor::Options monitoring,
             Probe* probe)
      : address(monitoring.address),
        gate(probe == nullptr ? nullptr : probe->intercept(channel)),
        channel(io_loop, options),
        monitor(io_loop, channel, std::move(monitoring)) {}
  ~Connection() {
    if (gate) gate->close();
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  [[nodiscard]] rpc::Client client() {
    return rpc::Client(gate ? *gate : static_cast<rpc::Caller&>(channel));
  }
  [[nodiscard]] std::int64_t session() const { return opened.session; }

  // Closes the session, and waits briefly for the response. The leader would otherwise assign commands to it
  // until it expires. Returns whether the member has responded.
  bool close_session() {
    wire::CloseSessionRequest request;
    request.session = session();
    const auto closed = client().close_session(request, std::chrono::milliseconds(200));
    return closed.ok() || closed.error().failure() == nullptr;
  }

  const std::string address;
  wire::OpenSessionResponse opened;         // set once the session is open
  std::optional<XidGenerator> xids;         // set once the session is open and valid
  const std::unique_ptr<Interceptor> gate;  // null except in tests
  rpc::Channel channel;
  LeaderMonitor monitor;  // Last, so that it cancels the channel's calls while the other members exist.
};

}  // namespace vow::sdk
