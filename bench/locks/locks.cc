// Compares the named locks of one durable node with those of one etcd node on the same disk, alternately.
// Each client has its own lease and runs in a closed loop. Both servers are restarted for each workload.
#include <atomic>
#include <mutex>

#include "bench/locks/lock_service.h"
#include "bench/measure.h"
#include "bench/options.h"
#include "bench/processes.h"
#include "common/rpc/channel.h"
#include "common/rpc/client.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

class VowLocks final : public LockService {
 public:
  explicit VowLocks(const std::string& dir)
      : node_(dir, 1), channel_(io_loop_, {.port = node_.client_port(0)}) {
    wait_until("Vow grants a lease", [&] { return client_.open_lease(new_lease(), request_timeout).ok(); });
  }
  void open_lease(Holder& holder, Done done) override {
    client_.open_lease(new_lease(), request_timeout, [&holder, done](const auto& response) {
      holder.lease = checked(response).lease;
      done();
    });
  }
  void renew(Holder& holder, Done done) override {
    wire::LeaseRequest request;
    request.lease = holder.lease;
    client_.renew_lease(request, request_timeout, [done](const auto& response) {
      checked(response);
      done();
    });
  }
  void acquire(Holder& holder, Done done) override {
    wire::AcquireLockRequest request;
    request.lease = holder.lease;
    request.number = ++holder.number;
    request.name = holder.name;
    request.wait_ms = 60'000;
    client_.acquire_lock(request, request_timeout, [done](const auto& response) {
      if (checked(response).state != wire::LockState::held) fatal("a lock was not granted");
      done();
    });
  }
  void release(Holder& holder, Done done) override {
    wire::ReleaseLockRequest request;
    request.lease = holder.lease;
    request.number = holder.number;
    client_.release_lock(request, request_timeout, [done](const auto& response) {
      checked(response);
      done();
    });
  }

 private:
  static constexpr auto request_timeout = 70s;
  static wire::OpenLeaseRequest new_lease() {
    wire::OpenLeaseRequest request;
    request.process = "bench";
    request.ttl_ms = lease_s * 1'000;
    return request;
  }
  template <class Response>
  static const Response& checked(const rpc::CallResult<Response>& response) {
    if (!response) fatal(response.error().message());
    return *response;
  }

  ProcessCluster node_;
  net::EventLoop io_loop_{"vow-bench-lock"};
  rpc::Channel channel_;
  rpc::Client client_{channel_};
};

struct Workload {
  const char* name;
  const char* description;
  std::size_t clients = 0;
  bool single_lock = false;
  std::size_t locks_per_client = 0;  // if nonzero, clients hold this many locks and only renew their leases
};

class Clients {
 public:
  Clients(std::unique_ptr<LockService> service, const Workload& work)
      : work_(work), holders_(work.clients), service_(std::move(service)) {
    for_all(&LockService::open_lease);
    for (std::size_t round = 0; round <= work.locks_per_client; ++round) {
      for (std::size_t index = 0; index < holders_.size(); ++index)
        holders_[index].name = work.single_lock ? "hot" : fmt::format("lock-{}-{}", index, round);
      if (round < work.locks_per_client) for_all(&LockService::acquire);
    }
  }

  // Measurement starts after as many operations as there are clients.
  Load load() {
    return {.start =
                [this] {
                  const std::uint64_t before = done_;
                  running_ = true;
                  busy_ = holders_.size();
                  for (Holder& holder : holders_) next(holder, false);
                  wait_until("the warm-up completes", [&] { return done_ >= before + holders_.size(); });
                },
            .stop =
                [this] {
                  running_ = false;
                  wait_until("all clients stop", [&] { return busy_ == 0; });
                },
            .completed = [this] { return done_.load(); }};
  }
  double p99_ms() {
    std::sort(latencies_ms_.begin(), latencies_ms_.end());
    return latencies_ms_.at(latencies_ms_.size() * 99 / 100);
  }

 private:
  void for_all(void (LockService::*call)(Holder&, LockService::Done)) {
    busy_ = holders_.size();
    for (Holder& holder : holders_) (*service_.*call)(holder, [this] { --busy_; });
    wait_until("all calls complete", [&] { return busy_ == 0; });
  }
  void next(Holder& holder, bool is_timed) {
    const auto done = [this, &holder, is_timed, start_time = Clock::now()] {
      if (is_timed)
        latencies_ms_.push_back(std::chrono::duration<double, std::milli>(Clock::now() - start_time).count());
      ++done_;
      if (running_) return next(holder, true);
      --busy_;
    };
    if (work_.locks_per_client > 0) return service_->renew(holder, done);
    service_->acquire(holder, [this, &holder, done] { service_->release(holder, done); });
  }

  const Workload work_;
  std::vector<Holder> holders_;
  std::vector<double> latencies_ms_;  // owned by the connection's thread while busy_ > 0
  std::atomic<bool> running_{false};
  std::atomic<std::size_t> busy_{0};
  std::atomic<std::uint64_t> done_{0};
  const std::unique_ptr<LockService> service_;
};

void run(const Flags& flags) {
  constexpr std::size_t pairs = 5;
  constexpr Workload workloads[] = {{"single_client", "acquire and release, one client", 1},
                                    {"uncontended", "acquire and release, 256 clients", 256},
                                    {"hot", "one name, 1,000 waiters", 1'000, true},
                                    {"renewals", "renewals, 10,000 locks of 1,000 leases", 1'000, false, 10}};
  const std::chrono::milliseconds interval(
      static_cast<int>(flags.seconds() * 1'000 / (2 * pairs * std::size(workloads))));
  std::string json = R"({"bench":"locks")";
  fmt::print("{:<40}{:>10}{:>10}{:>22}{:>14}{:>14}\n", "", "Vow /s", "etcd /s", "ratio (range)", "Vow p99 ms",
             "etcd p99 ms");
  for (const Workload& workload : workloads) {
    Clients vow_clients(std::make_unique<VowLocks>(flags.text("dir")), workload);
    Clients etcd_clients(start_etcd(flags.text("dir")), workload);
    const Comparison result = compare(vow_clients.load(), etcd_clients.load(), pairs, interval);
    fmt::print("{:<40}{:>10.0f}{:>10.0f}{:>22}{:>14.1f}{:>14.1f}\n", workload.description, result.first,
               result.second,
               fmt::format("{:.1f} ({:.1f} to {:.1f})", result.ratio, result.lowest, result.highest),
               vow_clients.p99_ms(), etcd_clients.p99_ms());
    std::fflush(stdout);
    json += fmt::format(
        R"(,"{}":{{"vow":{:.0f},"etcd":{:.0f},"ratio":{:.2f},"vow_p99_ms":{:.2f},"etcd_p99_ms":{:.2f}}})",
        workload.name, result.first, result.second, result.ratio, vow_clients.p99_ms(),
        etcd_clients.p99_ms());
  }
  print_result(json + "}", flags.text("json"));
}

}  // namespace
}  // namespace vow::bench

int main(int argc, char** argv) {
  vow::bench::run(vow::bench::Flags(argc, argv, {{"seconds", "60"}, {"dir", "."}}));
}
