#include "common/net/server.h"

#include <optional>
#include <utility>

#include "common/net/io_thread.h"

namespace vow::net {

// The state that exists between start() and stop().
class Server::Impl {
 public:
  Impl(const ServerOptions& options, const std::shared_ptr<Service>& service, Socket socket)
      : service_(service), core_(options, *service) {
    for (std::uint32_t i = 0; i < options.io_threads; ++i) {
      io_threads_.push_back(std::make_shared<IoThread>(core_, i));
    }
    service->on_start({io_threads_.begin(), io_threads_.end()});

    // If the server stops before the task runs, destroying the task closes the connection.
    auto distribute = [this, next = std::size_t{0}](const std::shared_ptr<Transport>& transport) mutable {
      IoThread* const io = io_threads_[next % io_threads_.size()].get();
      ++next;
      io->post([io, transport] { io->adopt(std::move(*transport)); });
    };
    acceptor_.emplace(options, std::move(socket), Acceptor::Callbacks{.on_accept = distribute});
  }

  ~Impl() {
    acceptor_->stop();
    for (const auto& io : io_threads_) io->stop();
  }

  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  [[nodiscard]] ServerStats stats() const {
    ServerStats total;
    const ConnectionTable::Stats table = acceptor_->connections();
    total.connections = table.admitted.connections + table.strangers;
    total.accepted = acceptor_->accepted();
    total.rejected = acceptor_->rejected() + table.displaced;
    total.partial_bytes = table.admitted.bytes[static_cast<std::size_t>(Buffer::partial)];
    total.unsent_bytes = table.admitted.bytes[static_cast<std::size_t>(Buffer::unsent)];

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
  std::optional<Acceptor> acceptor_;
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
