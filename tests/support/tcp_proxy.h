// A TCP proxy for fault injection. It can drop responses and route each connection to a different service
// instance.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <utility>

#include <Poco/Exception.h>
#include <Poco/Net/ServerSocket.h>
#include <Poco/Net/StreamSocket.h>
#include <Poco/Net/TCPServer.h>
#include <Poco/Net/TCPServerConnection.h>
#include <Poco/Net/TCPServerConnectionFactory.h>
#include <Poco/ThreadPool.h>

#include "tests/support/http_service.h"

namespace vow::testing {

class TcpProxy {
 public:
  // Behaviour of one connection.
  struct Route {
    std::uint16_t port = 0;  // destination port
    // Number of response bytes to deliver before the connection is closed or, with `hang`, goes silent.
    std::size_t response_bytes = std::numeric_limits<std::size_t>::max();
    bool hang = false;
  };
  // Returns the route for a connection. Connections are numbered from 0.
  using Router = std::function<Route(int index)>;

  // Given a caller's port, returns a predicate that is true while the connection is stalled, as in a
  // partition.
  using StallPolicy = std::function<std::function<bool()>(std::uint16_t caller)>;

  explicit TcpProxy(Router router, StallPolicy stall_policy = {})
      : router_(std::move(router)),
        stall_policy_(std::move(stall_policy)),
        server_(new Factory(*this), threads_, socket_, new Poco::Net::TCPServerParams) {
    server_.start();
  }
  ~TcpProxy() {
    stopping_ = true;
    server_.stop();
    threads_.joinAll();
  }
  TcpProxy(const TcpProxy&) = delete;
  TcpProxy& operator=(const TcpProxy&) = delete;

  [[nodiscard]] std::uint16_t port() const { return socket_.address().port(); }
  // Discards all further responses, while requests still arrive.
  void drop_responses() { is_dropping_ = true; }
  // Closes all current connections and waits until they are closed.
  void disconnect_all() {
    const int accepted = connections_;
    ++generation_;
    for (int closed = closed_; closed < accepted; closed = closed_) closed_.wait(closed);
  }
  // Returns the number of accepted connections.
  [[nodiscard]] int connections() const { return connections_; }
  // Returns the number of connections on which the service responded, whether or not the response was
  // delivered.
  [[nodiscard]] int responses() const { return responses_; }

 private:
  using Socket = Poco::Net::StreamSocket;

  class Connection final : public Poco::Net::TCPServerConnection {
   public:
    Connection(const Socket& from, TcpProxy& proxy) : TCPServerConnection(from), proxy_(proxy) {}
    void run() override { proxy_.forward(socket()); }

   private:
    TcpProxy& proxy_;
  };
  class Factory final : public Poco::Net::TCPServerConnectionFactory {
   public:
    explicit Factory(TcpProxy& proxy) : proxy_(proxy) {}
    Poco::Net::TCPServerConnection* createConnection(const Socket& from) override {
      return new Connection(from, proxy_);
    }

   private:
    TcpProxy& proxy_;
  };

  void forward(Socket& caller) {
    const int generation = generation_;
    const Route route = router_(connections_++);
    try {
      Socket service(Poco::Net::SocketAddress("127.0.0.1", route.port));
      service.setNoDelay(true);
      const auto is_stalled = stall_policy_ ? stall_policy_(caller.peerAddress().port()) : nullptr;
      std::size_t remaining = route.response_bytes;
      bool has_response = false;
      do {
        while (is_stalled && is_stalled() && !stopping_) Poco::Thread::sleep(5);
      } while (!stopping_ && generation == generation_ &&
               forward_once(caller, service, remaining, has_response, route.hang));
      service.close();
    } catch (const Poco::Exception&) {  // either side disconnected
    }
    caller.close();
    ++closed_;
    closed_.notify_all();
  }

  // Forwards the available bytes. Returns false when the connection should be closed.
  bool forward_once(Socket& caller, Socket& service, std::size_t& remaining, bool& has_response, bool hang) {
    Poco::Net::Socket::SocketList readable{caller, service}, none, failed;
    if (Poco::Net::Socket::select(readable, none, failed, Poco::Timespan(0, 10'000)) == 0) return true;
    for (const Poco::Net::Socket& from : readable) {
      const bool is_response = from == service;
      char bytes[1 << 12];
      const int received = Socket(from).receiveBytes(bytes, sizeof bytes);
      if (received <= 0) return false;
      if (is_response && !std::exchange(has_response, true)) ++responses_;
      if (is_response && is_dropping_) continue;
      const auto size = static_cast<std::size_t>(received);
      const std::size_t forwarded = is_response ? std::min(size, remaining) : size;
      if (forwarded > 0) (is_response ? caller : service).sendBytes(bytes, static_cast<int>(forwarded));
      if (forwarded < size && !hang) return false;
      if (is_response) remaining -= forwarded;
    }
    return true;
  }

  const Router router_;
  const StallPolicy stall_policy_;
  std::atomic<bool> stopping_{false};
  std::atomic<bool> is_dropping_{false};
  std::atomic<int> generation_{0};
  std::atomic<int> closed_{0};
  std::atomic<int> connections_{0};
  std::atomic<int> responses_{0};
  Poco::ThreadPool threads_{2, 32};
  const Poco::Net::ServerSocket socket_ = loopback_socket();
  Poco::Net::TCPServer server_;
};

}  // namespace vow::testing
