#include "examples/order-payment/demo/response_gate.h"

#include <array>
#include <chrono>

#include <Poco/Exception.h>
#include <Poco/Net/SocketAddress.h>
#include <Poco/Timespan.h>

namespace vow::demo {
namespace {

using Poco::Net::SocketAddress;
using Poco::Net::StreamSocket;

constexpr int poll_mode = Poco::Net::Socket::SELECT_READ;
const Poco::Timespan poll_interval(0, 100'000);

// Forwards one chunk. Returns false if `from` was closed.
bool forward_chunk(StreamSocket& from, StreamSocket& to) {
  std::array<char, std::size_t{16} * 1024> bytes{};
  const int size = from.receiveBytes(bytes.data(), static_cast<int>(bytes.size()));
  for (int sent = 0; sent < size;) sent += to.sendBytes(bytes.data() + sent, size - sent);
  return size > 0;
}

}  // namespace

ResponseGate::ResponseGate(std::uint16_t target_port)
    : target_port_(target_port), listener_(SocketAddress("127.0.0.1", 0)), port_(listener_.address().port()) {
  accept_thread_ = std::thread([this] { accept(); });
}

ResponseGate::~ResponseGate() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  accept_thread_.join();
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&] { return connections_ == 0; });
}

void ResponseGate::hold() {
  const std::lock_guard lock(mutex_);
  holding_ = true;
}

void ResponseGate::release() {
  const std::lock_guard lock(mutex_);
  holding_ = false;
  changed_.notify_all();
}

bool ResponseGate::wait_for_response() {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, std::chrono::seconds(10), [&] { return held_ > 0; });
}

void ResponseGate::wait_while_held() {
  std::unique_lock lock(mutex_);
  if (!holding_) return;
  ++held_;
  changed_.notify_all();
  changed_.wait(lock, [&] { return !holding_ || stopping_; });
  --held_;
}

void ResponseGate::accept() {
  while (true) {
    const bool is_pending = listener_.poll(poll_interval, poll_mode);
    const std::lock_guard lock(mutex_);
    if (stopping_) return;
    if (!is_pending) continue;

    ++connections_;
    std::thread([this, from = listener_.acceptConnection()] {
      serve(from);
      const std::lock_guard guard(mutex_);
      --connections_;
      changed_.notify_all();
    }).detach();
  }
}

// Relays one connection. Requests and responses are assumed to alternate, as in HTTP/1.1.
void ResponseGate::serve(StreamSocket from) {
  try {
    StreamSocket to(SocketAddress("127.0.0.1", target_port_));
    // A message may arrive in several chunks, and Nagle's algorithm would delay all but the first.
    from.setNoDelay(true);
    to.setNoDelay(true);

    while (true) {
      if (from.poll(Poco::Timespan(0, 1'000), poll_mode)) {
        if (!forward_chunk(from, to)) return;
      }
      if (to.poll(Poco::Timespan(0, 1'000), poll_mode)) {
        if (to.available() > 0) wait_while_held();  // the end of an idle connection is no response
        if (!forward_chunk(to, from)) return;
      }

      const std::lock_guard lock(mutex_);
      if (stopping_) return;
    }
  } catch (const Poco::Exception&) {  // one side disconnected; returning closes the other
  }
}

}  // namespace vow::demo
