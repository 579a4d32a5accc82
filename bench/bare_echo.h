// A plain libevent echo server and clients for length-prefixed frames: the baseline for RPC benchmarks.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>

#include "common/net/socket.h"

namespace vow::bench {

// An event loop on a dedicated thread.
class EchoThread {
 public:
  EchoThread();
  ~EchoThread();
  EchoThread(const EchoThread&) = delete;
  EchoThread& operator=(const EchoThread&) = delete;
  // Schedules `task` on the loop's thread.
  void post(std::function<void(event_base*)> task);

 private:
  event_base* base_;
  std::thread thread_;
};

// A server that echoes every frame.
class EchoServer {
 public:
  explicit EchoServer(std::size_t threads);
  ~EchoServer();
  [[nodiscard]] std::uint16_t port() const;

 private:
  net::Socket listener_;
  std::vector<std::unique_ptr<EchoThread>> threads_;
  std::thread accept_thread_;
};

// A client that keeps a fixed number of frames in flight on one connection.
class EchoPipeline {
 public:
  EchoPipeline(std::uint16_t port, std::string frame);
  void start(std::size_t in_flight, std::function<void()> on_response);
  // Waits until no frames are in flight.
  void stop();

 private:
  static void on_readable(bufferevent* events, void* pipeline);

  const std::string frame_;
  std::function<void()> on_response_;
  std::atomic<bool> stopping_{false};
  std::atomic<std::size_t> outstanding_{0};
  bufferevent* events_ = nullptr;
  EchoThread thread_;
};

// A blocking client that sends one frame at a time.
class EchoClient {
 public:
  EchoClient(std::uint16_t port, std::string frame);
  void call();

 private:
  const std::string frame_;
  net::Socket socket_;
};

}  // namespace vow::bench
