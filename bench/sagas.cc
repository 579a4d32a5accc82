// Measures the throughput of two-step sagas on one durable node, and the log records, syncs and CPU time per
// saga.
//
// Steps complete immediately, either in a polling participant (as with the SDK) or in a minimal HTTP server.
// All components share this machine.
#include <atomic>
#include <filesystem>
#include <string_view>
#include <thread>

#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bench/commit_load.h"
#include "bench/measure.h"
#include "bench/options.h"
#include "coordinator/service/node_coordinator.h"
#include "tests/support/in_process_cluster.h"

namespace vow::bench {
namespace {

using testing::CellInProcess;
using namespace std::chrono_literals;

// An HTTP server that responds to every request with status 200 and the body `1`.
class Service {
 public:
  Service() {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address);
    auto* const as = reinterpret_cast<sockaddr*>(&address);
    if (::bind(listener_, as, size) != 0 || ::listen(listener_, 4096) != 0 ||
        ::getsockname(listener_, as, &size) != 0)
      stop("cannot listen on a loopback port");
    port_ = ntohs(address.sin_port);
    watch(listener_);
    thread_ = std::thread([this] { run(); });
  }
  ~Service() {
    stopping_ = true;
    thread_.join();
    for (const auto& [fd, bytes] : connections_) ::close(fd);
    ::close(epoll_);
    ::close(listener_);
  }
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;
  [[nodiscard]] std::uint16_t port() const { return port_; }

 private:
  void watch(int fd) const {
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.fd = fd;
    ::epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event);
  }
  void run() {
    std::array<epoll_event, 256> events{};
    while (!stopping_) {
      const int count = ::epoll_wait(epoll_, events.data(), events.size(), 100);
      for (int i = 0; i < count; ++i) {
        const int fd = events[static_cast<std::size_t>(i)].data.fd;
        if (fd == listener_) {
          const int accepted = ::accept4(listener_, nullptr, nullptr, SOCK_NONBLOCK);
          if (accepted >= 0) watch(accepted);
        } else if (!answer(fd)) {
          connections_.erase(fd);
          ::close(fd);
        }
      }
    }
  }
  bool answer(int fd) {
    std::array<char, 16'384> buffer{};
    const ssize_t got = ::read(fd, buffer.data(), buffer.size());
    if (got <= 0) return false;
    std::string& bytes = connections_[fd];
    bytes.append(buffer.data(), static_cast<std::size_t>(got));
    constexpr std::string_view response = "HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\n1";
    constexpr std::string_view length = "Content-Length: ";
    while (true) {
      const std::size_t end = bytes.find("\r\n\r\n");
      const std::size_t at = bytes.find(length);
      if (end == std::string::npos || at > end) return true;
      const std::size_t whole = end + 4 + std::strtoull(bytes.c_str() + at + length.size(), nullptr, 10);
      if (bytes.size() < whole) return true;
      bytes.erase(0, whole);
      if (::write(fd, response.data(), response.size()) < 0) return false;
    }
  }

  const int listener_ = ::socket(AF_INET, SOCK_STREAM, 0);
  const int epoll_ = ::epoll_create1(0);
  std::uint16_t port_ = 0;
  std::atomic<bool> stopping_{false};
  std::map<int, std::string> connections_;
  std::thread thread_;
};

// A load generator that keeps a fixed number of sagas running.
class Sagas {
 public:
  Sagas(CellInProcess& cell, std::string list, std::size_t at_once)
      : cell_(cell),
        list_(std::move(list)),
        at_once_(at_once),
        channel_(reactor_, {.port = cell.leader_port()}),
        client_(channel_),
        minter_(open_session(client_)) {}

  // Returns the number of sagas that finished during `length`.
  std::uint64_t run(std::chrono::steady_clock::duration length) {
    const auto until = std::chrono::steady_clock::now() + length;
    const std::uint64_t before = begun_ - running();
    while (std::chrono::steady_clock::now() < until) {
      for (std::size_t n = running() + on_their_way_; n < at_once_; ++n) begin();
      std::this_thread::sleep_for(500us);
    }
    return begun_ - running() - before;
  }
  void finish() {
    while (on_their_way_ > 0 || running() > 0) std::this_thread::sleep_for(1ms);
  }

 private:
  std::size_t running() {
    std::size_t count = 0;
    cell_.on_loop([&](services::Coordinator& at) {
      count = dynamic_cast<services::NodeCoordinator&>(at).machine().sagas().size();
    });
    return count;
  }
  void begin() {
    ++on_their_way_;
    wire::Commit commit;
    commit.xid = minter_.next(60);
    commit.sagas.emplace_back().saga = list_;
    client_.commit(commit, call_timeout, [this](rpc::CallResult<wire::Answer> answer) {
      if (!answer || answer->verdict != wire::Verdict::committed)
        stop("cannot start a saga: " + (answer ? answer->why : answer.error().text()));
      ++begun_;
      --on_their_way_;
    });
  }

  CellInProcess& cell_;
  const std::string list_;
  const std::size_t at_once_;
  rpc::Reactor reactor_{"vow-bench-saga"};
  rpc::Channel channel_;
  rpc::Client client_;
  Minter minter_;
  std::atomic<std::uint64_t> begun_{0};
  std::atomic<std::size_t> on_their_way_{0};
};

// Returns CPU time grouped by thread name (see docs/ARCHITECTURE.md).
std::map<std::string, double> cpu_us() {
  std::map<std::string, double> all;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::string name;
    double nanoseconds = 0;
    std::ifstream(task.path() / "comm") >> name;
    std::ifstream(task.path() / "schedstat") >> nanoseconds;
    const bool is_of_node = name.starts_with("vow-") && !name.starts_with("vow-bench");
    all[is_of_node ? name.substr(0, name.find('-', 4)) : "clients and services"] += nanoseconds / 1'000;
  }
  return all;
}

std::string list_of(const std::string& call, const std::string& undo) {
  const std::string compensate = undo.empty() ? "" : R"(,"compensate":")" + undo + '"';
  return fmt::format(
      R"({{"name":"bench","steps":[{{"name":"a","call":"{0}"{1}}},{{"name":"b","call":"{0}"{1}}}]}})", call,
      compensate);
}

std::string measure(CellInProcess& cell, const char* name, const std::string& list, std::size_t at_once,
                    double seconds) {
  Sagas sagas(cell, list, at_once);
  (void)sagas.run(1s);
  const auto before = cell.figures();
  auto cpu_before = cpu_us();
  const auto begun = std::chrono::steady_clock::now();
  const auto done =
      static_cast<double>(sagas.run(std::chrono::duration_cast<std::chrono::steady_clock::duration>(
          std::chrono::duration<double>(seconds))));
  const double took = std::chrono::duration<double>(std::chrono::steady_clock::now() - begun).count();
  double cpu = 0;
  std::vector<std::string> shares;
  for (const auto& [threads, us] : cpu_us()) {
    const double each = (us - cpu_before[threads]) / done;
    cpu += each;
    if (each >= 0.1) shares.push_back(fmt::format("{} {:.1f}", threads, each));
  }
  const auto after = cell.figures();
  const double records = static_cast<double>(after.records - before.records) / done;
  const double bytes = static_cast<double>(after.record_bytes - before.record_bytes) / done;
  const double syncs = static_cast<double>(after.log_syncs - before.log_syncs) / done;
  sagas.finish();
  fmt::print("{:<24}{:>10.0f}{:>10.2f}{:>10.0f}{:>10.4f}{:>10.1f}\n", name, done / took, records, bytes,
             syncs, cpu);
  fmt::print("  us by thread: {}\n", fmt::join(shares, ", "));
  std::fflush(stdout);
  return fmt::format(
      R"("{}":{{"per_s":{:.0f},"records":{:.2f},"bytes":{:.0f},"syncs":{:.4f},"cpu_us":{:.1f}}})", name,
      done / took, records, bytes, syncs, cpu);
}

void run(const Flags& flags) {
  const Service service;
  CellInProcess cell(1, flags.text("dir"),
                     [](server::ServeConfig& config) { config.sagas.http_hosts = "127.0.0.1"; });
  const Participant participant(cell.leader_port(), 1, {"r0/step"});
  const std::size_t at_once = flags.count("concurrency");
  const double seconds = flags.seconds() / 2;
  fmt::print("{:<24}{:>10}{:>10}{:>10}{:>10}{:>10}\n", "steps", "sagas/s", "records", "bytes", "syncs",
             "cpu us");
  const std::string url = fmt::format("POST http://127.0.0.1:{}/", service.port());
  const std::string polled = measure(cell, "polled", list_of("r0/step", ""), at_once, seconds);
  const std::string http = measure(cell, "http", list_of(url, url), at_once, seconds);
  finish(fmt::format(R"({{"bench":"sagas","concurrency":{},{},{}}})", at_once, polled, http), flags.text("json"));
}

}  // namespace
}  // namespace vow::bench

int main(int count, char** arguments) {
  vow::bench::run(
      vow::bench::Flags(count, arguments, {{"seconds", "20"}, {"concurrency", "1000"}, {"dir", "."}}));
}
