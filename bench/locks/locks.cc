// Compares the named locks of one durable node with those of one etcd node on the same disk, alternately.
// Each client has its own lease and runs in a closed loop. Both servers are restarted for each workload.
#include <atomic>
#include <mutex>

#include "bench/locks/lock_service.h"
#include "bench/measure.h"
#include "bench/options.h"
#include "bench/processes.h"
#include "coordinator/common/rpc/channel.h"
#include "coordinator/common/rpc/client.h"

namespace vow::bench {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

class VowLocks final : public LockService {
 public:
  explicit VowLocks(const std::string& dir)
      : node_(dir, 1), channel_(reactor_, {.port = node_.client_port(0)}) {
    wait_until("Vow grants a lease", [&] { return client_.open_lease(new_lease(), patience).ok(); });
  }
  void open_lease(Holder& holder, Done done) override {
    client_.open_lease(new_lease(), patience, [&holder, done](const auto& answer) {
      holder.lease = checked(answer).lease;
      done();
    });
  }
  void renew(Holder& holder, Done done) override {
    wire::OfLease request;
    request.lease = holder.lease;
    client_.renew_lease(request, patience, [done](const auto& answer) {
      checked(answer);
      done();
    });
  }
  void acquire(Holder& holder, Done done) override {
    wire::AcquireLock request;
    request.lease = holder.lease;
    request.number = ++holder.number;
    request.name = holder.name;
    request.wait_ms = 60'000;
    client_.acquire_lock(request, patience, [done](const auto& answer) {
      if (checked(answer).state != wire::LockState::held) stop("a lock was not granted");
      done();
    });
  }
  void release(Holder& holder, Done done) override {
    wire::ReleaseLock request;
    request.lease = holder.lease;
    request.number = holder.number;
    client_.release_lock(request, patience, [done](const auto& answer) {
      checked(answer);
      done();
    });
  }

 private:
  static constexpr auto patience = 70s;
  static wire::OpenLease new_lease() {
    wire::OpenLease request;
    request.process = "bench";
    request.ttl_ms = lease_s * 1'000;
    return request;
  }
  template <class Answer>
  static const Answer& checked(const rpc::CallResult<Answer>& answer) {
    if (!answer) stop(answer.error().text());
    return *answer;
  }

  Processes node_;
  rpc::Reactor reactor_{"vow-bench-lock"};
  rpc::Channel channel_;
  rpc::Client client_{channel_};
};

struct Workload {
  const char* name;
  const char* words;
  std::size_t clients = 0;
  bool has_one_name = false;
  std::size_t held_each = 0;  // if nonzero, clients hold this many locks and only renew their leases
};

class Clients {
 public:
  Clients(std::unique_ptr<LockService> at, const Workload& work)
      : work_(work), holders_(work.clients), at_(std::move(at)) {
    for_all(&LockService::open_lease);
    for (std::size_t round = 0; round <= work.held_each; ++round) {
      for (std::size_t nth = 0; nth < holders_.size(); ++nth)
        holders_[nth].name = work.has_one_name ? "hot" : fmt::format("lock-{}-{}", nth, round);
      if (round < work.held_each) for_all(&LockService::acquire);
    }
  }

  // Measurement starts after as many operations as there are clients.
  Load load() {
    return {.start =
                [this] {
                  const std::uint64_t before = done_;
                  goes_on_ = true;
                  busy_ = holders_.size();
                  for (Holder& each : holders_) next(each, false);
                  wait_until("the warm-up completes", [&] { return done_ >= before + holders_.size(); });
                },
            .stop =
                [this] {
                  goes_on_ = false;
                  wait_until("all clients stop", [&] { return busy_ == 0; });
                },
            .done = [this] { return done_.load(); }};
  }
  double p99_ms() {
    std::sort(took_ms_.begin(), took_ms_.end());
    return took_ms_.at(took_ms_.size() * 99 / 100);
  }

 private:
  void for_all(void (LockService::*call)(Holder&, LockService::Done)) {
    busy_ = holders_.size();
    for (Holder& each : holders_) (*at_.*call)(each, [this] { --busy_; });
    wait_until("all calls complete", [&] { return busy_ == 0; });
  }
  void next(Holder& holder, bool is_timed) {
    const auto done = [this, &holder, is_timed, begun = Clock::now()] {
      if (is_timed)
        took_ms_.push_back(std::chrono::duration<double, std::milli>(Clock::now() - begun).count());
      ++done_;
      if (goes_on_) return next(holder, true);
      --busy_;
    };
    if (work_.held_each > 0) return at_->renew(holder, done);
    at_->acquire(holder, [this, &holder, done] { at_->release(holder, done); });
  }

  const Workload work_;
  std::vector<Holder> holders_;
  std::vector<double> took_ms_;  // owned by the connection's thread while busy_ > 0
  std::atomic<bool> goes_on_{false};
  std::atomic<std::size_t> busy_{0};
  std::atomic<std::uint64_t> done_{0};
  const std::unique_ptr<LockService> at_;
};

void run(const Flags& flags) {
  constexpr std::size_t pairs = 5;
  constexpr Workload workloads[] = {{"single_client", "acquire and release, one client", 1},
                                    {"uncontended", "acquire and release, 256 clients", 256},
                                    {"hot", "one name, 1,000 waiters", 1'000, true},
                                    {"renewals", "renewals, 10,000 locks of 1,000 leases", 1'000, false, 10}};
  const std::chrono::milliseconds turn(
      static_cast<int>(flags.seconds() * 1'000 / (2 * pairs * std::size(workloads))));
  std::string json = R"({"bench":"locks")";
  fmt::print("{:<40}{:>10}{:>10}{:>22}{:>14}{:>14}\n", "", "Vow /s", "etcd /s", "ratio (range)", "Vow p99 ms",
             "etcd p99 ms");
  for (const Workload& each : workloads) {
    Clients ours(std::make_unique<VowLocks>(flags.text("dir")), each);
    Clients theirs(start_etcd(flags.text("dir")), each);
    const Comparison found = compare(ours.load(), theirs.load(), pairs, turn);
    fmt::print("{:<40}{:>10.0f}{:>10.0f}{:>22}{:>14.1f}{:>14.1f}\n", each.words, found.one, found.other,
               fmt::format("{:.1f} ({:.1f} to {:.1f})", found.ratio, found.lowest, found.highest),
               ours.p99_ms(), theirs.p99_ms());
    std::fflush(stdout);
    json += fmt::format(
        R"(,"{}":{{"vow":{:.0f},"etcd":{:.0f},"ratio":{:.2f},"vow_p99_ms":{:.2f},"etcd_p99_ms":{:.2f}}})",
        each.name, found.one, found.other, found.ratio, ours.p99_ms(), theirs.p99_ms());
  }
  finish(json + "}", flags.text("json"));
}

}  // namespace
}  // namespace vow::bench

int main(int count, char** arguments) {
  vow::bench::run(vow::bench::Flags(count, arguments, {{"seconds", "60"}, {"dir", "."}}));
}
