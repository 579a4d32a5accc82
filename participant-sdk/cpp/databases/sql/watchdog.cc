#include "participant-sdk/cpp/databases/sql/watchdog.h"

#include <algorithm>
#include <cerrno>
#include <stdexcept>
#include <system_error>

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

namespace vow::sql {
namespace {

constexpr std::size_t max_abandoned_attempts = 256;

// Ignores errors, because a Unix socket has no TCP options.
void enable_keepalive(int descriptor) {
  const auto set = [&](int level, int option, int value) {
    (void)::setsockopt(descriptor, level, option, &value, sizeof(value));
  };
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, 2);          // seconds
  set(IPPROTO_TCP, TCP_KEEPINTVL, 1);         // seconds
  set(IPPROTO_TCP, TCP_USER_TIMEOUT, 5'000);  // milliseconds
}

}  // namespace

Watchdog::Socket::Socket(Watchdog& watchdog, int descriptor)
    : watchdog_(watchdog),
      descriptor_(::fcntl(descriptor, F_DUPFD_CLOEXEC, 0)),
      generation_(watchdog.generation_) {
  if (descriptor < 0) return;
  if (descriptor_ < 0) throw std::system_error(errno, std::generic_category(), "cannot duplicate the socket");
  enable_keepalive(descriptor_);

  const std::lock_guard lock(watchdog_.mutex_);
  watchdog_.sockets_.insert(this);
}

Watchdog::Socket::~Socket() {
  if (descriptor_ < 0) return;
  const std::lock_guard lock(watchdog_.mutex_);
  watchdog_.sockets_.erase(this);
  ::close(descriptor_);
}

void Watchdog::Socket::shut_down() {
  if (!is_shut_down_.exchange(true)) (void)::shutdown(descriptor_, SHUT_RDWR);
}

void Watchdog::shut_down_overdue() {
  const Instant now = std::chrono::steady_clock::now();
  const std::lock_guard lock(mutex_);
  for (Socket* const socket : sockets_) {
    if (socket->deadline_.load() <= now) socket->shut_down();
  }

  // Close the connections that have arrived too late.
  abandoned_.remove_if([](const Attempt& attempt) {
    return attempt.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  });
}

void Watchdog::shut_down_outdated() {
  const std::lock_guard lock(mutex_);
  for (Socket* const socket : sockets_) {
    if (!socket->is_current()) socket->shut_down();
  }
}

std::unique_ptr<connection> Watchdog::connect(const connect_function& connect, Instant deadline) {
  {
    const std::lock_guard lock(mutex_);
    if (abandoned_.size() >= max_abandoned_attempts) {
      throw std::runtime_error(
          "too many earlier attempts have not returned; set a timeout in the connect function");
    }
  }

  Attempt attempt = std::async(std::launch::async, std::cref(connect));
  const Instant timeout = std::chrono::steady_clock::now() + request_timeout;
  if (attempt.wait_until(std::min(deadline, timeout)) == std::future_status::ready) return attempt.get();

  const std::lock_guard lock(mutex_);
  abandoned_.push_back(std::move(attempt));
  throw std::runtime_error(deadline < timeout ? "the server did not respond in time"
                                              : "the server did not respond within 5 s");
}

}  // namespace vow::sql
