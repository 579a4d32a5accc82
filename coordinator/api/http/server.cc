#include "coordinator/api/http/server.h"

#include <cerrno>
#include <mutex>
#include <thread>
#include <unordered_map>

#include <fcntl.h>
#include <fmt/format.h>
#include <pthread.h>
#include <sys/socket.h>

#include "coordinator/api/http/connection.h"
#include "coordinator/common/net/clock.h"

namespace vow::http {
namespace {

constexpr int max_accepts = 64;  // per loop iteration
constexpr std::uint64_t accept_retry_ms = 100;
constexpr std::uint64_t log_interval_ms = 10'000;
// Time allowed for sending responses during shutdown.
constexpr std::uint64_t shutdown_timeout_ms = 1'000;

std::uint64_t deadline_check_interval_ms(const Options& options) {
  const std::uint32_t shortest =
      std::min({options.read_timeout_ms, options.write_timeout_ms, options.idle_timeout_ms,
                options.response_timeout_ms, options.admin_timeout_ms});
  return std::clamp<std::uint64_t>(shortest / 4, 10, 100);
}

// Queue of requests completed by the loop. It may outlive the server.
class CompletionQueue {
 public:
  explicit CompletionQueue(const net::EventBase& base) : wake_(std::make_unique<net::Waker>(base, [] {})) {}

  void put(Completion completion) {
    const std::lock_guard lock(mutex_);
    if (!wake_) return;
    completed_.push_back(completion);
    if (completed_.size() == 1) wake_->wake();
  }
  void request_stop() {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
    wake_->wake();
  }
  // Returns false if the server must stop.
  [[nodiscard]] bool take(std::vector<Completion>& completions) {
    const std::lock_guard lock(mutex_);
    completions.swap(completed_);
    return !is_stopping_;
  }
  void close() {
    const std::lock_guard lock(mutex_);
    wake_.reset();
  }

 private:
  std::mutex mutex_;  // guards what follows
  std::vector<Completion> completed_;
  bool is_stopping_ = false;
  std::unique_ptr<net::Waker> wake_;  // null after close()
};

}  // namespace

// State of a started server.
class Server::Running {
 public:
  Running(const Options& options, services::Loop& loop, net::Socket socket)
      : options_(options),
        socket_(std::move(socket)),
        completions_(std::make_shared<CompletionQueue>(base_)),
        router_(options, loop, counts_),
        shared_{
            .options = options_,
            .base = base_,
            .router = router_,
            .counts = counts_,
            .done = [queue = completions_](
                        Completion completion) { return [queue, completion] { queue->put(completion); }; },
            .partial = net::MemoryBudget(options.max_total_partial_bytes),
            .unsent = net::MemoryBudget(options.max_total_unsent_bytes)},
        acceptable_(base_, socket_.get(), EV_READ | EV_PERSIST, [this] { accept_some(); }),
        accept_retry_(base_, -1, 0, [this] { acceptable_.enable(); }),
        clock_(base_, -1, 0, [this] { check_deadlines(); }) {
    acceptable_.enable();
    clock_.enable_after(deadline_check_interval_ms(options_));
    thread_ = std::thread([this] { run(); });
    pthread_setname_np(thread_.native_handle(), "vow-http");
  }
  ~Running() {
    completions_->request_stop();
    thread_.join();
    connections_.clear();
    completions_->close();
  }
  Running(const Running&) = delete;
  Running& operator=(const Running&) = delete;

 private:
  void run() {
    for (bool is_running = true; is_running;) {
      is_running = completions_->take(completed_);
      for (const Completion& completion : std::exchange(completed_, {})) {
        const auto it = connections_.find(completion.connection);
        if (it != connections_.end()) it->second->on_complete(completion.request);
      }
      remove_closed();
      if (is_running) base_.run_once();
    }
    acceptable_.disable();
    const std::uint64_t until_ms = net::steady_ms() + shutdown_timeout_ms;
    for (const auto& [number, connection] : connections_) connection->stop();
    const auto has_unsent = [this] {
      return std::any_of(connections_.begin(), connections_.end(),
                         [](const auto& entry) { return entry.second->has_unsent(); });
    };
    while (has_unsent() && net::steady_ms() < until_ms) base_.run_once();
  }

  void remove_closed() {
    for (const std::uint64_t number : std::exchange(shared_.closed, {})) connections_.erase(number);
  }

  void accept_some() {
    for (int i = 0; i < max_accepts; ++i) {
      net::Socket accepted(::accept4(socket_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
      if (accepted.is_open()) {
        admit(std::move(accepted));
        continue;
      }
      if (errno == EAGAIN) return;
      if (errno == EINTR || errno == ECONNABORTED || errno == EPROTO) continue;
      // Out of descriptors or memory: retrying immediately would spin.
      reject("out of file descriptors or memory");
      acceptable_.disable();
      accept_retry_.enable_after(accept_retry_ms);
      return;
    }
  }

  void admit(net::Socket accepted) {
    const bool has_file = accepted.get() < options_.max_descriptors;
    if (!has_file || counts_.open >= options_.max_connections) {
      if (shared_.evictable.empty()) {
        return reject(has_file ? "connection limit reached and none can be evicted"
                               : "too many open files: raise the limit (LimitNOFILE, ulimit -n)");
      }
      shared_.evictable.begin()->second->evict();
      remove_closed();
    }
    if (!has_file) {
      // The highest descriptors are reserved for the node, so move this connection to the one just freed.
      accepted = net::Socket(::fcntl(accepted.get(), F_DUPFD_CLOEXEC, 0));
      if (!accepted.is_open() || accepted.get() >= options_.max_descriptors)
        return reject("too many open files");
    }
    net::set_connection_options(accepted);
    const std::uint64_t number = ++accepted_;
    connections_.emplace(number, std::make_unique<Connection>(shared_, std::move(accepted), number));
  }

  void reject(std::string_view reason) {
    ++counts_.too_many;
    const std::uint64_t now_ms = net::steady_ms();
    if (now_ms < next_log_ms_) return;
    next_log_ms_ = now_ms + log_interval_ms;
    options_.log(fmt::format("rejecting HTTP connections ({} so far): {}", counts_.too_many, reason));
  }

  void check_deadlines() {
    const std::uint64_t now_ms = net::steady_ms();
    for (const auto& [number, connection] : connections_) connection->check_deadline(now_ms);
    clock_.enable_after(deadline_check_interval_ms(options_));
  }

  const Options& options_;
  const net::Socket socket_;
  net::EventBase base_;
  ConnectionCounts counts_;
  const std::shared_ptr<CompletionQueue> completions_;
  Router router_;
  ServerContext shared_;
  std::unordered_map<std::uint64_t, std::unique_ptr<Connection>> connections_;
  std::vector<Completion> completed_;
  std::uint64_t accepted_ = 0;
  std::uint64_t next_log_ms_ = 0;
  net::Event acceptable_;
  net::Event accept_retry_;
  net::Event clock_;
  std::thread thread_;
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
