#include "coordinator/common/net/server.h"

#include <utility>

#include <fmt/format.h>

#include "coordinator/common/net/listener.h"

namespace vow::net {

void DropLog::write(std::string_view text) {
  const std::lock_guard lock(mutex_);
  const std::uint64_t second = steady_ms() / 1000;
  if (std::exchange(second_, second) != second) lines_ = 0;
  if (lines_ == max_lines_per_second) {
    ++suppressed_;
    return;
  }
  ++lines_;
  const std::string others =
      suppressed_ == 0 ? "" : fmt::format(" ({} more messages suppressed)", suppressed_);
  suppressed_ = 0;
  log_(fmt::format("rpc: {}{}", text, others));
}

// The state that exists between start() and stop().
class Server::Impl {
 public:
  Impl(const ServerOptions& options, const std::shared_ptr<Service>& service, Socket socket)
      : service_(service), core_(options, *service) {
    for (std::uint32_t i = 0; i < options.io_threads; ++i)
      io_threads_.push_back(std::make_shared<IoThread>(core_, i));
    service->on_start({io_threads_.begin(), io_threads_.end()});
    listener_ = std::make_unique<Listener>(core_, std::move(socket), *io_threads_.front(), io_threads_);
    for (const auto& io : io_threads_) io->start();
  }
  ~Impl() {
    // The first thread accepts connections, so the others receive no new ones once it has stopped.
    for (const auto& io : io_threads_) io->stop();
    listener_.reset();
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  [[nodiscard]] ServerStats stats() const {
    ServerStats total;
    total.connections = core_.connections.load(std::memory_order_relaxed);
    total.accepted = core_.accepted.load(std::memory_order_relaxed);
    total.rejected = core_.rejected.load(std::memory_order_relaxed);
    total.partial_bytes = core_.partial.bytes();
    total.unsent_bytes = core_.unsent.bytes();
    for (const auto& io : io_threads_) {
      const IoStats& thread_stats = io->stats();
      total.dropped += thread_stats.dropped.get();
      total.calls += thread_stats.calls.get();
      total.calls_in_flight += thread_stats.calls_in_flight.get();
      total.pauses += thread_stats.pauses.get();
      total.bytes_in += thread_stats.bytes_in.get();
      total.bytes_out += thread_stats.bytes_out.get();
    }
    return total;
  }

 private:
  const std::shared_ptr<Service> service_;
  ServerCore core_;
  std::vector<std::shared_ptr<IoThread>> io_threads_;
  std::unique_ptr<Listener> listener_;
};

Server::Server(const ServerOptions& options, std::shared_ptr<Service> service)
    : options_(options), service_(std::move(service)) {}

Server::~Server() { stop(); }

Result<std::uint16_t, std::string> Server::start() {
  VOW_CHECK(!impl_, "the server is already running");
  VOW_CHECK(options_.io_threads > 0, "a server needs an I/O thread");
  auto socket = listen_tcp(options_.address, options_.port);
  if (!socket) return Failure{socket.error()};
  const std::uint16_t port = local_port(*socket);
  impl_ = std::make_unique<Impl>(options_, service_, std::move(*socket));
  return port;
}

void Server::stop() { impl_.reset(); }

ServerStats Server::stats() const { return impl_ ? impl_->stats() : ServerStats{}; }

}  // namespace vow::net
