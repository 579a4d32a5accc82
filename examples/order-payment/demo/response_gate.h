// A TCP proxy that can hold back responses. It lets the demo inject a failure at an exact moment: after a
// service has done its work, and before its caller finds out.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <thread>

#include <Poco/Net/ServerSocket.h>
#include <Poco/Net/StreamSocket.h>

namespace vow::demo {

class ResponseGate {
 public:
  // Listens on an ephemeral port and forwards connections to `target_port` on loopback.
  explicit ResponseGate(std::uint16_t target_port);
  ~ResponseGate();
  ResponseGate(const ResponseGate&) = delete;
  ResponseGate& operator=(const ResponseGate&) = delete;

  [[nodiscard]] std::uint16_t port() const { return port_; }

  // Holds back all responses until release() is called.
  void hold();
  void release();
  // Waits until a response is being held. Returns false after ten seconds.
  [[nodiscard]] bool wait_for_response();

 private:
  void accept();
  void serve(Poco::Net::StreamSocket from);
  void wait_while_held();

  const std::uint16_t target_port_;
  Poco::Net::ServerSocket listener_;
  const std::uint16_t port_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  bool holding_ = false;
  bool stopping_ = false;
  int held_ = 0;
  int connections_ = 0;  // one thread per connection
  std::thread accept_thread_;
};

}  // namespace vow::demo
