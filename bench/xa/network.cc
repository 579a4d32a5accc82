#include "bench/xa/network.h"

#include <array>
#include <csignal>
#include <deque>
#include <memory>
#include <string>
#include <unordered_map>

#include <arpa/inet.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/options.h"
#include "bench/processes.h"
#include "common/net/socket.h"

namespace vow::bench {
namespace {

class DelayingProxy {
 public:
  DelayingProxy(int listener, std::uint16_t server_port, const std::atomic<std::chrono::microseconds>& delay)
      : listener_(listener), server_port_(server_port), delay_(delay) {
    watch(listener_);
  }

  [[noreturn]] void run() {
    std::array<epoll_event, 64> events{};
    while (true) {
      const timespec timeout = time_to_next_response();
      const int ready = ::epoll_pwait2(poller_.get(), events.data(), events.size(), &timeout, nullptr);
      if (ready < 0 && errno != EINTR) fatal("the proxy cannot wait for its sockets");

      for (int i = 0; i < ready; ++i) {
        const int socket = events[static_cast<std::size_t>(i)].data.fd;
        if (socket == listener_) {
          accept();
        } else {
          receive(socket);
        }
      }

      for (; !responses_.empty() && responses_.front().due <= Clock::now(); responses_.pop_front())
        deliver(*responses_.front().client, responses_.front().bytes);
    }
  }

 private:
  using Clock = std::chrono::steady_clock;
  using SharedSocket = std::shared_ptr<net::Socket>;
  // One direction of a connection.
  struct Route {
    SharedSocket from;
    SharedSocket to;
    bool is_from_server = false;
  };
  struct Response {
    Clock::time_point due;
    SharedSocket client;
    std::string bytes;
  };

  void watch(int socket) const {
    epoll_event event{.events = EPOLLIN, .data = {.fd = socket}};
    ::epoll_ctl(poller_.get(), EPOLL_CTL_ADD, socket, &event);
  }

  void accept() {
    const auto client = std::make_shared<net::Socket>(::accept(listener_, nullptr, nullptr));
    const auto server = std::make_shared<net::Socket>(::socket(AF_INET, SOCK_STREAM, 0));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(server_port_);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const auto* const target = reinterpret_cast<const sockaddr*>(&address);
    if (!client->is_open() || ::connect(server->get(), target, sizeof address) != 0) return;

    for (const Route& route : {Route{client, server, false}, Route{server, client, true}}) {
      net::set_connection_options(*route.from);
      watch(route.from->get());
      routes_[route.from->get()] = route;
    }
  }

  void receive(int socket) {
    const Route& route = routes_.at(socket);
    const ssize_t size = ::read(socket, buffer_.data(), buffer_.size());
    std::string bytes(buffer_.data(), size > 0 ? static_cast<std::size_t>(size) : 0);

    if (route.is_from_server) {
      responses_.push_back({Clock::now() + delay_.load(), route.to, std::move(bytes)});
    } else {
      deliver(*route.to, bytes);
    }

    if (size > 0) return;
    ::epoll_ctl(poller_.get(), EPOLL_CTL_DEL, socket, nullptr);
    routes_.erase(socket);
  }

  // No bytes mean the end of the stream. A failed write needs no handling, because the next read fails too.
  static void deliver(const net::Socket& to, const std::string& bytes) {
    if (bytes.empty()) {
      ::shutdown(to.get(), SHUT_WR);
    } else {
      (void)::sendto(to.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL, nullptr, 0);
    }
  }

  [[nodiscard]] timespec time_to_next_response() const {
    if (responses_.empty()) return {.tv_sec = 60, .tv_nsec = 0};

    const std::chrono::nanoseconds remaining = responses_.front().due - Clock::now();
    const std::int64_t ns = std::max<std::int64_t>(remaining.count(), 0);
    return {.tv_sec = ns / 1'000'000'000, .tv_nsec = ns % 1'000'000'000};
  }

  const int listener_;
  const std::uint16_t server_port_;
  const std::atomic<std::chrono::microseconds>& delay_;
  const net::Socket poller_{::epoll_create1(0)};
  std::unordered_map<int, Route> routes_;  // by the socket that they read
  std::deque<Response> responses_;
  std::array<char, 64 << 10> buffer_{};
};

}  // namespace

Network::Network(std::chrono::microseconds round_trip)
    : is_direct_(round_trip.count() == 0),
      round_trip_(make_process_shared<std::atomic<std::chrono::microseconds>>()) {
  round_trip_ = round_trip;
}

Network::~Network() {
  for (const pid_t proxy : proxies_) {
    ::kill(proxy, SIGKILL);
    ::waitpid(proxy, nullptr, 0);
  }
}

std::uint16_t Network::route_to(std::uint16_t server_port) {
  if (is_direct_) return server_port;

  const auto listener = net::listen_tcp("127.0.0.1", 0);
  if (!listener) fatal("cannot start a proxy: " + listener.error());

  proxies_.push_back(fork_process([&] {
    // An inherited socket would stay open after the benchmark has closed it.
    ::dup2(listener->get(), STDIN_FILENO);
    ::closefrom(STDERR_FILENO + 1);

    ::prctl(PR_SET_TIMERSLACK, 1);  // in nanoseconds; the default would add 50 µs
    DelayingProxy(STDIN_FILENO, server_port, round_trip_).run();
  }));
  return net::local_port(*listener);
}

}  // namespace vow::bench
