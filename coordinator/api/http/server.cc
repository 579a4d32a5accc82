#include "coordinator/api/http/server.h"

#include <cerrno>
#include <chrono>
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

constexpr int accepts_max = 64;  // per loop iteration
constexpr std::uint64_t accept_again_ms = 100;
constexpr std::uint64_t between_lines_ms = 10'000;
// Time allowed for sending responses during shutdown.
constexpr std::uint64_t farewell_ms = 1'000;

std::uint64_t look_every_ms(const Options& options) {
  const std::uint32_t shortest = std::min({options.read_ms_max, options.write_ms_max, options.idle_ms_max,
                                           options.answer_ms_max, options.act_ms_max});
  return std::clamp<std::uint64_t>(shortest / 4, 10, 100);
}

// Queue of requests completed by the loop. It may outlive the server.
class CompletionQueue {
 public:
  explicit CompletionQueue(const net::EventBase& base) : wake_(std::make_unique<net::Wake>(base, [] {})) {}

  void put(Completion completion) {
    const std::lock_guard lock(mutex_);
    if (!wake_) return;
    taken_.push_back(completion);
    if (taken_.size() == 1) wake_->wake();
  }
  void end_the_server() {
    const std::lock_guard lock(mutex_);
    is_ending_ = true;
    wake_->wake();
  }
  // Returns false if the server must stop.
  [[nodiscard]] bool take(std::vector<Completion>& completions) {
    const std::lock_guard lock(mutex_);
    completions.swap(taken_);
    return !is_ending_;
  }
  void close() {
    const std::lock_guard lock(mutex_);
    wake_.reset();
  }

 private:
  std::mutex mutex_;  // guards what follows
  std::vector<Completion> taken_;
  bool is_ending_ = false;
  std::unique_ptr<net::Wake> wake_;  // null after close()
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
        shared_{.options = options_,
                .base = base_,
                .router = router_,
                .counts = counts_,
                .done = [box = completions_](
                            Completion completion) { return [box, completion] { box->put(completion); }; },
                .partial = net::MemoryBudget(options.partial_bytes_max_total),
                .unsent = net::MemoryBudget(options.unsent_bytes_max_total)},
        acceptable_(base_, socket_.get(), EV_READ | EV_PERSIST, [this] { accept_some(); }),
        accept_again_(base_, -1, 0, [this] { acceptable_.enable(); }),
        clock_(base_, -1, 0, [this] { look_at_clock(); }) {
    acceptable_.enable();
    clock_.enable_after(look_every_ms(options_));
    thread_ = std::thread([this] { run(); });
    pthread_setname_np(thread_.native_handle(), "vow-http");
  }
  ~Running() {
    completions_->end_the_server();
    thread_.join();
    connections_.clear();
    completions_->close();
  }
  Running(const Running&) = delete;
  Running& operator=(const Running&) = delete;

 private:
  void run() {
    for (bool goes_on = true; goes_on;) {
      goes_on = completions_->take(taken_);
      for (const Completion& completion : std::exchange(taken_, {})) {
        const auto at = connections_.find(completion.connection);
        if (at != connections_.end()) at->second->answered(completion.request);
      }
      forget_closed();
      if (goes_on) base_.turn();
    }
    acceptable_.disable();
    const std::uint64_t until_ms = net::steady_ms() + farewell_ms;
    for (const auto& [number, connection] : connections_) connection->stop();
    const auto has_unsent = [this] {
      return std::any_of(connections_.begin(), connections_.end(),
                         [](const auto& each) { return each.second->has_unsent(); });
    };
    while (has_unsent() && net::steady_ms() < until_ms) base_.turn();
  }

  void forget_closed() {
    for (const std::uint64_t number : std::exchange(shared_.closed, {})) connections_.erase(number);
  }

  void accept_some() {
    for (int i = 0; i < accepts_max; ++i) {
      net::Socket accepted(::accept4(socket_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
      if (accepted.is_open()) {
        admit(std::move(accepted));
        continue;
      }
      if (errno == EAGAIN) return;
      if (errno == EINTR || errno == ECONNABORTED || errno == EPROTO) continue;
      // Out of descriptors or memory: retrying immediately would spin.
      turn_away("out of file descriptors or memory");
      acceptable_.disable();
      accept_again_.enable_after(accept_again_ms);
      return;
    }
  }

  void admit(net::Socket accepted) {
    const bool has_file = accepted.get() < options_.descriptors_max;
    if (!has_file || counts_.open >= options_.connections_max) {
      if (shared_.may_go.empty()) {
        return turn_away(has_file ? "connection limit reached and none can be evicted"
                                  : "too many open files: raise the limit (LimitNOFILE, ulimit -n)");
      }
      shared_.may_go.begin()->second->make_room();
      forget_closed();
    }
    if (!has_file) {
      // The highest descriptors are reserved for the node, so move this connection to the one just freed.
      accepted = net::Socket(::fcntl(accepted.get(), F_DUPFD_CLOEXEC, 0));
      if (!accepted.is_open() || accepted.get() >= options_.descriptors_max)
        return turn_away("too many open files");
    }
    net::set_connection_options(accepted);
    const std::uint64_t number = ++accepted_;
    connections_.emplace(number, std::make_unique<Connection>(shared_, std::move(accepted), number));
  }

  void turn_away(std::string_view why) {
    ++counts_.too_many;
    const std::uint64_t now_ms = net::steady_ms();
    if (now_ms < say_again_at_ms_) return;
    say_again_at_ms_ = now_ms + between_lines_ms;
    options_.log(fmt::format("rejecting HTTP connections ({} so far): {}", counts_.too_many, why));
  }

  void look_at_clock() {
    const std::uint64_t now_ms = net::steady_ms();
    for (const auto& [number, connection] : connections_) connection->look_at_clock(now_ms);
    clock_.enable_after(look_every_ms(options_));
  }

  const Options& options_;
  const net::Socket socket_;
  net::EventBase base_;
  Counts counts_;
  const std::shared_ptr<CompletionQueue> completions_;
  Router router_;
  Shared shared_;
  std::unordered_map<std::uint64_t, std::unique_ptr<Connection>> connections_;
  std::vector<Completion> taken_;
  std::uint64_t accepted_ = 0;
  std::uint64_t say_again_at_ms_ = 0;
  net::Event acceptable_;
  net::Event accept_again_;
  net::Event clock_;
  std::thread thread_;
};

Server::Server(Options options, services::Loop& loop) : options_(std::move(options)), loop_(loop) {}

Server::~Server() { stop(); }

Result<std::uint16_t, std::string> Server::start() {
  VOW_CHECK(running_ == nullptr, "the HTTP server was started twice");
  auto socket = net::listen_at(options_.address, options_.port);
  if (!socket) {
    return Failure{
        fmt::format("cannot listen for HTTP on {}:{}: {}", options_.address, options_.port, socket.error())};
  }
  const std::uint16_t port = net::port_of(*socket);
  running_ = std::make_unique<Running>(options_, loop_, std::move(*socket));
  return port;
}

void Server::stop() { running_.reset(); }

}  // namespace vow::http
