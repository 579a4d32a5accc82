#include "coordinator/api/http/server.h"

#include <algorithm>
#include <future>
#include <unordered_map>

#include <fmt/format.h>

#include "common/net/clock.h"
#include "coordinator/api/http/connection.h"

namespace vow::http {
namespace {

// Time allowed for sending responses during shutdown.
constexpr std::uint64_t shutdown_timeout_ms = 1'000;

std::uint64_t deadline_check_interval_ms(const Options& options) {
  const std::uint32_t shortest =
      std::min({options.read_timeout_ms, options.write_timeout_ms, options.idle_timeout_ms,
                options.response_timeout_ms, options.admin_timeout_ms});
  return std::clamp<std::uint64_t>(shortest / 4, 10, 100);
}

}  // namespace

// State of a started server.
class Server::Running {
 public:
  Running(const Options& options, services::Loop& loop, net::Socket socket)
      : router_(options, loop, counts_),
        shared_{.options = options,
                .loop = loop_,
                .router = router_,
                .counts = counts_,
                .done = [this](Completion completion) { return completion_callback(completion); },
                .on_closed = [this](std::uint64_t number) { destroy_later(number); }},
        acceptor_(
            options, std::move(socket),
            {.on_accept = std::bind_front(&Running::adopt, this), .evict = [this] { return evict(); }}) {
    loop_.post([this] { check_deadlines(); });
  }

  ~Running() {
    acceptor_.stop();
    loop_.post([this] {
      for (const auto& [number, connection] : connections_) connection->stop();
      shutdown_deadline_ms_ = net::steady_ms() + shutdown_timeout_ms;
      check_deadlines();
    });

    drained_.get_future().wait();
    loop_.stop();
    connections_.clear();
  }

  Running(const Running&) = delete;
  Running& operator=(const Running&) = delete;

 private:
  // Returns a thread-safe callback that may outlive the server.
  std::function<void()> completion_callback(Completion completion) {
    return [this, completion, mailbox = loop_.mailbox()] {
      mailbox->post([this, completion] {
        const auto it = connections_.find(completion.connection);
        if (it != connections_.end()) it->second->on_complete(completion.request);
      });
    };
  }

  void adopt(const std::shared_ptr<net::Transport>& transport) {
    loop_.post([this, transport] {
      const std::uint64_t number = ++accepted_;
      connections_.emplace(number, std::make_unique<Connection>(shared_, std::move(*transport), number));
    });
  }

  // The connection is still executing when it reports that it has closed.
  void destroy_later(std::uint64_t number) {
    loop_.post([this, number] { connections_.erase(number); });
  }

  bool evict() {
    bool is_evicted = false;
    loop_.run_and_wait([&] {
      is_evicted = !shared_.evictable.empty();
      if (is_evicted) {
        shared_.evictable.begin()->second->evict();
      } else {
        ++counts_.too_many;
      }
    });
    return is_evicted;
  }

  void check_deadlines() {
    const std::uint64_t now_ms = net::steady_ms();
    bool has_unsent = false;
    for (const auto& [number, connection] : connections_) {
      connection->check_deadline(now_ms);
      has_unsent = has_unsent || connection->has_unsent();
    }
    clock_.enable_after(deadline_check_interval_ms(shared_.options));

    // A shutdown ends when all responses are sent, or at its deadline.
    if (!shutdown_deadline_ms_) return;
    if (has_unsent && now_ms < *shutdown_deadline_ms_) return;
    clock_.disable();
    drained_.set_value();
  }

  net::EventLoop loop_{"vow-http"};
  ConnectionCounts counts_;
  Router router_;
  ServerContext shared_;
  std::unordered_map<std::uint64_t, std::unique_ptr<Connection>> connections_;
  std::uint64_t accepted_ = 0;
  net::Event clock_{loop_, [this] { check_deadlines(); }};
  std::optional<std::uint64_t> shutdown_deadline_ms_;
  std::promise<void> drained_;
  net::Acceptor acceptor_;
};

Server::Server(Options options, services::Loop& loop) : options_(std::move(options)), loop_(loop) {}

Server::~Server() { stop(); }

Result<std::uint16_t, std::string> Server::start() {
  VOW_CHECK(running_ == nullptr, "the HTTP server was started twice");

  auto socket = net::listen_tcp(options_.address, options_.port);
  if (!socket) {
    return Failure{
        fmt::format("cannot listen for HTTP on {}:{}: {}", options_.address, options_.port, socket.error())};
  }

  const std::uint16_t port = net::local_port(*socket);
  running_ = std::make_unique<Running>(options_, loop_, std::move(*socket));
  return port;
}

void Server::stop() { running_.reset(); }

}  // namespace vow::http
