// Measures the throughput of sagas on one durable node, and the log records, syncs and CPU time per saga. Definitions
// have two steps. With `--form code`, the SDK runs a function with three steps.
//
// Steps complete immediately, either in a polling participant (as with the SDK) or in a minimal HTTP server.
// All components share this machine.
#include <atomic>
#include <filesystem>
#include <string_view>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bench/commit_load.h"
#include "bench/measure.h"
#include "bench/options.h"
#include "coordinator/service/node_coordinator.h"
#include "tests/support/in_process_cluster.h"

#include "vow/client.h"

namespace vow::bench {
namespace {

using testing::InProcessCluster;
using namespace std::chrono_literals;

// An HTTP server that responds to every request with status 200 and the body `1`.
class Service {
 public:
  Service() {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address);
    auto* const raw_address = reinterpret_cast<sockaddr*>(&address);
    if (::bind(listener_, raw_address, size) != 0 || ::listen(listener_, 4096) != 0 ||
        ::getsockname(listener_, raw_address, &size) != 0)
      fatal("cannot listen on a loopback port");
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
        } else if (!respond(fd)) {
          connections_.erase(fd);
          ::close(fd);
        }
      }
    }
  }
  bool respond(int fd) {
    std::array<char, 16'384> buffer{};
    const ssize_t received = ::read(fd, buffer.data(), buffer.size());
    if (received <= 0) return false;
    std::string& bytes = connections_[fd];
    bytes.append(buffer.data(), static_cast<std::size_t>(received));
    constexpr std::string_view response = "HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\n1";
    constexpr std::string_view length = "Content-Length: ";
    while (true) {
      const std::size_t end = bytes.find("\r\n\r\n");
      const std::size_t position = bytes.find(length);
      if (end == std::string::npos || position > end) return true;
      const std::size_t request_size =
          end + 4 + std::strtoull(bytes.c_str() + position + length.size(), nullptr, 10);
      if (bytes.size() < request_size) return true;
      bytes.erase(0, request_size);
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
class SagaLoad {
 public:
  SagaLoad(InProcessCluster& cluster, std::string definition, std::size_t concurrency)
      : cluster_(cluster),
        definition_(std::move(definition)),
        concurrency_(concurrency),
        channel_(io_loop_, {.port = cluster.leader_port()}),
        client_(channel_),
        xids_(open_session(client_)) {}

  // Returns the number of sagas that finished during `length`.
  std::uint64_t run(std::chrono::steady_clock::duration length) {
    const auto deadline = std::chrono::steady_clock::now() + length;
    const std::uint64_t before = started_ - running();
    while (std::chrono::steady_clock::now() < deadline) {
      for (std::size_t n = running() + in_flight_; n < concurrency_; ++n) begin();
      std::this_thread::sleep_for(500us);
    }
    return started_ - running() - before;
  }
  void finish() {
    while (in_flight_ > 0 || running() > 0) std::this_thread::sleep_for(1ms);
  }

 private:
  std::size_t running() {
    std::size_t count = 0;
    cluster_.on_loop([&](services::Coordinator& coordinator) {
      count = dynamic_cast<services::NodeCoordinator&>(coordinator).machine().sagas().size();
    });
    return count;
  }
  void begin() {
    ++in_flight_;
    wire::CommitRequest commit;
    commit.xid = xids_.next(60);
    commit.sagas.emplace_back().saga = definition_;
    client_.commit(commit, call_timeout, [this](rpc::CallResult<wire::TransactionResponse> response) {
      if (!response || response->verdict != wire::Verdict::committed)
        fatal("cannot start a saga: " + (response ? response->message : response.error().message()));
      ++started_;
      --in_flight_;
    });
  }

  InProcessCluster& cluster_;
  const std::string definition_;
  const std::size_t concurrency_;
  net::EventLoop io_loop_{"vow-bench-saga"};
  rpc::Channel channel_;
  rpc::Client client_;
  XidGenerator xids_;
  std::atomic<std::uint64_t> started_{0};
  std::atomic<std::size_t> in_flight_{0};
};

// Returns CPU time grouped by thread name (see docs/ARCHITECTURE.md).
std::map<std::string, double> cpu_us() {
  std::map<std::string, double> usage;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::string name;
    double nanoseconds = 0;
    std::ifstream(task.path() / "comm") >> name;
    std::ifstream(task.path() / "schedstat") >> nanoseconds;
    const bool is_node_thread = name.starts_with("vow-") && !name.starts_with("vow-bench");
    usage[is_node_thread ? name.substr(0, name.find('-', 4)) : "clients and services"] += nanoseconds / 1'000;
  }
  return usage;
}

std::string make_definition(const std::string& call, const std::string& compensation) {
  const std::string compensate = compensation.empty() ? "" : R"(,"compensate":")" + compensation + '"';
  return fmt::format(
      R"({{"name":"bench","steps":[{{"name":"a","call":"{0}"{1}}},{{"name":"b","call":"{0}"{1}}}]}})", call,
      compensate);
}

std::string measure(InProcessCluster& cluster, const char* name, const std::string& definition,
                    std::size_t concurrency, double seconds) {
  SagaLoad sagas(cluster, definition, concurrency);
  (void)sagas.run(1s);
  const auto before = cluster.stats();
  auto cpu_before = cpu_us();
  const auto start_time = std::chrono::steady_clock::now();
  const auto done =
      static_cast<double>(sagas.run(std::chrono::duration_cast<std::chrono::steady_clock::duration>(
          std::chrono::duration<double>(seconds))));
  const double elapsed_s =
      std::chrono::duration<double>(std::chrono::steady_clock::now() - start_time).count();
  double cpu = 0;
  std::vector<std::string> shares;
  for (const auto& [threads, us] : cpu_us()) {
    const double per_saga = (us - cpu_before[threads]) / done;
    cpu += per_saga;
    if (per_saga >= 0.1) shares.push_back(fmt::format("{} {:.1f}", threads, per_saga));
  }
  const auto after = cluster.stats();
  const double records = static_cast<double>(after.records - before.records) / done;
  const double bytes = static_cast<double>(after.record_bytes - before.record_bytes) / done;
  const double syncs = static_cast<double>(after.log_syncs - before.log_syncs) / done;
  sagas.finish();
  fmt::print("{:<24}{:>10.0f}{:>10.2f}{:>10.0f}{:>10.4f}{:>10.1f}\n", name, done / elapsed_s, records, bytes,
             syncs, cpu);
  fmt::print("  us by thread: {}\n", fmt::join(shares, ", "));
  std::fflush(stdout);
  return fmt::format(
      R"("{}":{{"per_s":{:.0f},"records":{:.2f},"bytes":{:.0f},"syncs":{:.4f},"cpu_us":{:.1f}}})", name,
      done / elapsed_s, records, bytes, syncs, cpu);
}

client_options worker_options(std::uint16_t port, std::uint32_t workers) {
  client_options options;
  options.endpoints = {fmt::format("127.0.0.1:{}", port)};
  options.saga_workers = workers;
  return options;
}

std::string three_step_function(saga& s, const std::string& input) {
  s.step("a", {.call = "r0/step", .input = input});
  s.step("b", {.call = "r0/step", .input = input});
  return s.step("c", {.call = "r0/step", .input = input});
}

void run(const Flags& flags) {
  const Service service;
  InProcessCluster cluster(1, flags.text("dir"),
                           [](server::ServeConfig& config) { config.sagas.allowed_hosts = "127.0.0.1"; });
  const Participant participant(cluster.leader_port(), 1, {"r0/step"});
  const std::size_t concurrency = flags.count("concurrency");
  const double seconds = flags.seconds() / 2;
  fmt::print("{:<24}{:>10}{:>10}{:>10}{:>10}{:>10}\n", "steps", "sagas/s", "records", "bytes", "syncs",
             "cpu us");
  if (flags.text("form") == "code") {
    const auto workers = static_cast<std::uint32_t>(flags.count("workers"));
    client worker(worker_options(cluster.leader_port(), workers));
    const saga_registration defined = worker.define_saga("bench", three_step_function);
    const std::string code = measure(cluster, "code", R"("bench")", concurrency, flags.seconds());
    return print_result(fmt::format(R"({{"bench":"sagas","concurrency":{},{}}})", concurrency, code),
                        flags.text("json"));
  }
  const std::string url = fmt::format("POST http://127.0.0.1:{}/", service.port());
  const std::string polled = measure(cluster, "polled", make_definition("r0/step", ""), concurrency, seconds);
  const std::string http = measure(cluster, "http", make_definition(url, url), concurrency, seconds);
  print_result(fmt::format(R"({{"bench":"sagas","concurrency":{},{},{}}})", concurrency, polled, http),
               flags.text("json"));
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  vow::bench::run(vow::bench::Flags(argc, argv,
                                    {{"seconds", "20"},
                                     {"concurrency", "1000"},
                                     {"dir", "."},
                                     {"form", "definition"},
                                     {"workers", "256"}}));
}
