#include "common/net/dialer.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <system_error>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "common/net/clock.h"

namespace vow::net {

Dialer::Dialer(EventLoop& loop, DialOptions options, Done done)
    : loop_(loop),
      options_(std::move(options)),
      done_(std::move(done)),
      deadline_ms_(steady_ms() + options_.timeout_ms),
      timer_(loop, [this] {
        if (addresses_.empty()) {
          on_resolved(Failure{fmt::format("cannot resolve host {}: timed out after {} ms",
                                          options_.endpoint.host, options_.timeout_ms)});
        } else {
          on_connect_result(ETIMEDOUT);
        }
      }) {
  timer_.enable_after(options_.timeout_ms);

  // The result is always posted, so that `done` never runs within this constructor.
  const auto report = [this, lookup = std::weak_ptr(lookup_),
                       mailbox = loop.mailbox()](const ResolveResult& result) {
    mailbox->post([this, lookup, result] {
      if (!lookup.expired()) on_resolved(result);
    });
  };
  if (is_ip_address(options_.endpoint.host)) {
    report(resolve(options_.endpoint));
    return;
  }

  // A lookup cannot be cancelled, so its thread may outlive the dialer and the loop.
  try {
    std::thread([report, dial = options_] { report(dial.resolve_name(dial.endpoint)); }).detach();
  } catch (const std::system_error& error) {
    report(Failure{fmt::format("cannot resolve host {}: {}", options_.endpoint.host, error.what())});
  }
}

void Dialer::on_resolved(const ResolveResult& addresses) {
  lookup_.reset();
  if (!addresses) {
    finish(Failure{DialError{.message = addresses.error(), .is_unresolved = true}});
    return;
  }

  addresses_ = *addresses;
  try_next_address();
}

std::uint64_t Dialer::remaining_ms() const { return deadline_ms_ - std::min(deadline_ms_, steady_ms()); }

void Dialer::try_next_address() {
  timer_.enable_after(remaining_ms() / (addresses_.size() - attempts_));
  const SocketAddress& to = addresses_[(options_.first_address + attempts_) % addresses_.size()];
  ++attempts_;

  socket_ = Socket(::socket(to.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket_.is_open()) {
    on_connect_result(errno);
    return;
  }
  const int result = ::connect(socket_.get(), reinterpret_cast<const sockaddr*>(&to.storage), to.size);
  if (result != 0 && errno != EINPROGRESS) {
    on_connect_result(errno);
    return;
  }

  // The socket becomes writable when the attempt ends, whether or not it succeeded.
  connected_ = Event(loop_, socket_.get(), EV_WRITE, [this] {
    int error = 0;
    socklen_t size = sizeof error;
    if (::getsockopt(socket_.get(), SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
    on_connect_result(error);
  });
  connected_.enable();
}

void Dialer::on_connect_result(int error) {
  connected_.disable();
  if (error == 0) {
    on_connected();
    return;
  }

  is_refused_ = is_refused_ && error == ECONNREFUSED;
  if (attempts_ < addresses_.size()) {
    try_next_address();
    return;
  }

  const std::string cause =
      error == ETIMEDOUT ? fmt::format("timed out after {} ms", options_.timeout_ms) : std::strerror(error);
  finish(Failure{
      DialError{fmt::format("cannot connect to {}: {}", to_string(options_.endpoint), cause), is_refused_}});
}

void Dialer::on_connected() {
  timer_.disable();
  set_connection_options(socket_);
  Transport transport{.socket = std::move(socket_), .peer = {.address = to_string(options_.endpoint)}};
  if (!options_.tls) {
    finish(std::move(transport));
    return;
  }

  const auto on_handshake = [this](Result<Transport, std::string> result) {
    if (result) {
      finish(*std::move(result));
    } else {
      finish(Failure{DialError{
          fmt::format("TLS handshake with {} failed: {}", to_string(options_.endpoint), result.error())}});
    }
  };
  const Handshake::Options options{
      .host = options_.endpoint.host, .requires_node = options_.requires_node, .timeout_ms = remaining_ms()};
  handshake_.emplace(loop_, *options_.tls, std::move(transport), options, on_handshake);
}

void Dialer::finish(Result<Transport, DialError> result) {
  timer_.disable();

  // The callback may destroy this dialer, so it must not run from a member.
  const Done done = std::exchange(done_, nullptr);
  done(std::move(result));
}

}  // namespace vow::net
