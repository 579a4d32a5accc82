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

class Relay {
 public:
  // Behaviour of one connection.
  struct Way {
    std::uint16_t port = 0;  // destination port
    // Number of response bytes to deliver before the connection is closed or, with `hang`, goes silent.
    std::size_t answer_bytes = std::numeric_limits<std::size_t>::max();
    bool falls_silent = false;
  };
  // Returns the route for a connection. Connections are numbered from 0.
  using Choose = std::function<Way(int nth)>;

  // Given a caller's port, returns a predicate that is true while the connection is stalled, as in a
  // partition.
  using Stalls = std::function<std::function<bool()>(std::uint16_t caller)>;

  explicit Relay(Choose choose, Stalls stalls = {})
      : choose_(std::move(choose)),
        stalls_(std::move(stalls)),
        server_(new Factory(*this), threads_, socket_, new Poco::Net::TCPServerParams) {
    server_.start();
  }
  ~Relay() {
    stopping_ = true;
    server_.stop();
    threads_.joinAll();
  }
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

  [[nodiscard]] std::uint16_t port() const { return socket_.address().port(); }
  // Closes all current connections and waits until they are closed.
  void cut() {
    const int made = connections_;
    ++cuts_;
    for (int ended = ended_; ended < made; ended = ended_) ended_.wait(ended);
  }
  // Returns the number of accepted connections.
  [[nodiscard]] int connections() const { return connections_; }
  // Returns the number of connections on which the service responded, whether or not the response was
  // delivered.
  [[nodiscard]] int answered() const { return answered_; }

 private:
  using Socket = Poco::Net::StreamSocket;

  class Connection final : public Poco::Net::TCPServerConnection {
   public:
    Connection(const Socket& from, Relay& of) : TCPServerConnection(from), of_(of) {}
    void run() override { of_.pass(socket()); }

   private:
    Relay& of_;
  };
  class Factory final : public Poco::Net::TCPServerConnectionFactory {
   public:
    explicit Factory(Relay& of) : of_(of) {}
    Poco::Net::TCPServerConnection* createConnection(const Socket& from) override {
      return new Connection(from, of_);
    }

   private:
    Relay& of_;
  };

  void pass(Socket& caller) {
    const int cuts = cuts_;
    const Way way = choose_(connections_++);
    try {
      Socket service(Poco::Net::SocketAddress("127.0.0.1", way.port));
      service.setNoDelay(true);
      const auto is_stalled = stalls_ ? stalls_(caller.peerAddress().port()) : nullptr;
      std::size_t answer_left = way.answer_bytes;
      bool has_answer = false;
      do {
        while (is_stalled && is_stalled() && !stopping_) Poco::Thread::sleep(5);
      } while (!stopping_ && cuts == cuts_ &&
               pass_once(caller, service, answer_left, has_answer, way.falls_silent));
      service.close();
    } catch (const Poco::Exception&) {  // either side disconnected
    }
    caller.close();
    ++ended_;
    ended_.notify_all();
  }

  // Forwards the available bytes. Returns false when the connection should be closed.
  bool pass_once(Socket& caller, Socket& service, std::size_t& answer_left, bool& has_answer,
                 bool falls_silent) {
    Poco::Net::Socket::SocketList readable{caller, service}, none, failed;
    if (Poco::Net::Socket::select(readable, none, failed, Poco::Timespan(0, 10'000)) == 0) return true;
    for (const Poco::Net::Socket& from : readable) {
      const bool is_answer = from == service;
      char bytes[1 << 12];
      const int got = Socket(from).receiveBytes(bytes, sizeof bytes);
      if (got <= 0) return false;
      if (is_answer && !std::exchange(has_answer, true)) ++answered_;
      const auto size = static_cast<std::size_t>(got);
      const std::size_t passed = is_answer ? std::min(size, answer_left) : size;
      if (passed > 0) (is_answer ? caller : service).sendBytes(bytes, static_cast<int>(passed));
      if (passed < size && !falls_silent) return false;
      if (is_answer) answer_left -= passed;
    }
    return true;
  }

  const Choose choose_;
  const Stalls stalls_;
  std::atomic<bool> stopping_{false};
  std::atomic<int> cuts_{0};
  std::atomic<int> ended_{0};
  std::atomic<int> connections_{0};
  std::atomic<int> answered_{0};
  Poco::ThreadPool threads_{2, 32};
  const Poco::Net::ServerSocket socket_ = loopback_socket();
  Poco::Net::TCPServer server_;
};

}  // namespace vow::testing
