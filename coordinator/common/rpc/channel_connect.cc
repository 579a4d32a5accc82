// Name resolution and connection setup for Channel::Link.
#include <cerrno>
#include <cstring>
#include <memory>

#include <event2/dns.h>
#include <event2/util.h>
#include <fmt/format.h>
#include <netdb.h>
#include <sys/socket.h>

#include "coordinator/common/net/clock.h"
#include "coordinator/common/rpc/channel_link.h"

namespace vow::rpc {

// A pending DNS lookup. It may outlive the link.
struct Channel::Link::Lookup {
  Link* link = nullptr;

  static void on_result(int error, evutil_addrinfo* found, void* self) {
    const std::unique_ptr<Lookup> owned(static_cast<Lookup*>(self));
    if (owned->link != nullptr) {
      owned->link->lookup_ = nullptr;
      owned->link->on_resolved(error == 0 ? found : nullptr, error == 0 ? "" : evutil_gai_strerror(error));
    }
    if (found != nullptr) evutil_freeaddrinfo(found);
  }
};

void Channel::Link::resolve() {
  connect_deadline_ms_ = net::coarse_ms() + options_.connect_timeout_ms;
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_protocol = IPPROTO_TCP;
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  const std::string port = std::to_string(options_.port);
  addrinfo* found = nullptr;
  if (::getaddrinfo(options_.host.c_str(), port.c_str(), &hints, &found) == 0) {
    const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned(found, ::freeaddrinfo);
    return on_resolved(found, {});
  }
  if (lookup_ != nullptr) return;  // reuse the lookup of the previous attempt
  hints.ai_flags = 0;
  lookup_ = new Lookup{this};
  evdns_getaddrinfo(reactor_.resolver(), options_.host.c_str(), port.c_str(), &hints, Lookup::on_result,
                    lookup_);
}

void Channel::Link::on_resolved(const addrinfo* found, const std::string& reason) {
  if (connect_deadline_ms_ == 0) return;  // the attempt has timed out
  if (found == nullptr) return fail(fmt::format("cannot resolve host {}: {}", options_.host, reason));
  std::size_t count = 0;
  for (const addrinfo* entry = found; entry != nullptr; entry = entry->ai_next) ++count;
  // Successive attempts rotate through the addresses.
  const addrinfo* chosen = found;
  for (std::size_t i = (options_.first_address + failures_) % count; i > 0; --i) chosen = chosen->ai_next;
  connect(*chosen);
}

void Channel::Link::connect(const addrinfo& to) {
  socket_ = net::Socket(::socket(to.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket_.is_open()) return fail(fmt::format("cannot create a socket: {}", std::strerror(errno)));
  net::set_connection_options(socket_);
  readable_ = net::Event(reactor_.base(), socket_.get(), EV_READ | EV_PERSIST, [this] { on_readable(); });
  writable_ = net::Event(reactor_.base(), socket_.get(), EV_WRITE | EV_PERSIST, [this] { on_writable(); });
  if (::connect(socket_.get(), to.ai_addr, to.ai_addrlen) == 0 || errno == EINPROGRESS)
    return writable_.enable();
  fail(fmt::format("cannot connect to {}: {}", target_name(), std::strerror(errno)));
}

void Channel::Link::on_connected() {
  int error = 0;
  socklen_t size = sizeof error;
  ::getsockopt(socket_.get(), SOL_SOCKET, SO_ERROR, &error, &size);
  if (error != 0) return fail(fmt::format("cannot connect to {}: {}", target_name(), std::strerror(error)));
  connect_deadline_ms_ = 0;
  {
    const std::lock_guard lock(mutex_);
    state_ = State::up;
    ++stats_.connects;
  }
  readable_.enable();
  send();
}

void Channel::Link::close() {
  {
    const std::lock_guard lock(mutex_);
    state_ = State::closed;
  }
  if (lookup_ != nullptr) lookup_->link = nullptr;
  lookup_ = nullptr;
  if (!staged_.empty()) enqueue_staged();
  fail("the channel was closed");
  reactor_.cancel(*this);
  readable_ = net::Event();
  writable_ = net::Event();
  timer_ = net::Event();
}

}  // namespace vow::rpc
