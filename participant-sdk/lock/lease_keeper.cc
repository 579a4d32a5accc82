#include "participant-sdk/lock/lease_keeper.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <pthread.h>

namespace vow::sdk {
namespace {

// Leaves four fifths of the TTL for finding a new leader.
constexpr int renewals_per_lease = 5;
constexpr std::chrono::milliseconds after_refusal{50};
constexpr std::chrono::milliseconds look_at_clock{100};
constexpr std::chrono::milliseconds close_timeout{500};

wire::OfLease of_lease(std::int64_t lease) {
  wire::OfLease request;
  request.lease = lease;
  return request;
}

}  // namespace

Result<LockRequest, std::string> LeaseKeeper::begin(Instant until, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  if (!watcher_.joinable()) watcher_ = std::thread([this] { watch(); });
  if (!renewer_.joinable()) renewer_ = std::thread([this] { keep_renewing(); });
  if (!is_open()) {
    if (waiting_++ == 0) changed_.notify_all();
    clock_.wait(changed_, lock, stop, until, [&] { return is_open(); });
    --waiting_;
  }
  if (lease_ == 0) return Failure{problem_.empty() ? link_.problem() : problem_};
  LockRequest request{lease_, ++last_number_};
  requests_.emplace(request.number, request.lost);
  return request;
}

std::chrono::milliseconds LeaseKeeper::time_left(const LockRequest& request) const {
  const std::lock_guard lock(mutex_);
  if (request.lease != lease_ || !requests_.contains(request.number)) return {};
  return std::max(std::chrono::ceil<std::chrono::milliseconds>(until_ - clock_.since_boot()), {});
}

void LeaseKeeper::forget(const LockRequest& request) {
  const std::lock_guard lock(mutex_);
  if (request.lease == lease_) requests_.erase(request.number);
}

void LeaseKeeper::has_ended(std::int64_t lease) {
  const std::lock_guard lock(mutex_);
  if (lease == lease_) until_ = {};
  changed_.notify_all();
}

bool LeaseKeeper::try_to_release(const LockRequest& request) {
  wire::ReleaseLock release;
  release.lease = request.lease;
  release.number = request.number;
  const auto call = [&](rpc::Client at, auto done) { at.release_lock(release, options_.call_timeout, done); };
  return link_.ask_leader<wire::Done>(call, clock_.now() + options_.call_timeout, finishing_.get_token())
      .ok();
}

void LeaseKeeper::release(const LockRequest& request) {
  forget(request);
  std::stop_source(request.lost).request_stop();
  if (link_.is_up_soon({}) && try_to_release(request)) return;
  // A lease that is lost is not renewed any more, so the lock ends with it.
  releases_.post([this, request] {
    std::unique_lock lock(mutex_);
    while (request.lease == lease_ && !finishing_.stop_requested()) {
      lock.unlock();
      if (try_to_release(request)) return;
      lock.lock();
      clock_.wait(changed_, lock, finishing_.get_token(), clock_.now() + after_refusal, [] { return false; });
    }
  });
}

void LeaseKeeper::keep_renewing() {
  pthread_setname_np(pthread_self(), "vow-sdk-lease");
  const std::stop_token stop = finishing_.get_token();
  std::unique_lock lock(mutex_);
  while (changed_.wait(lock, stop, [&] { return lease_ != 0 || waiting_ > 0; }) && !stop.stop_requested()) {
    const std::int64_t lease = lease_;
    const Instant sent = clock_.now();
    lock.unlock();
    lease == 0 ? open() : renew(lease);
    lock.lock();
    const std::int64_t now_kept = lease_;
    const auto pause = now_kept == 0 ? after_refusal : options_.lease / renewals_per_lease;
    clock_.wait(changed_, lock, stop, sent + pause, [&] { return lease_ != now_kept; });
  }
}

void LeaseKeeper::open() {
  wire::OpenLease request;
  request.process = options_.process;
  request.ttl_ms = static_cast<std::int32_t>(options_.lease.count());
  std::chrono::nanoseconds sent{0};
  const auto call = [&](rpc::Client at, auto done) {
    sent = clock_.since_boot();
    at.open_lease(request, options_.call_timeout, done);
  };
  const auto opened =
      link_.ask_leader<wire::Lease>(call, clock_.now() + options_.call_timeout, finishing_.get_token());
  const std::lock_guard lock(mutex_);
  problem_ = opened ? std::string() : opened.error().text();
  if (!opened) return;
  lease_ = opened->lease;
  until_ = sent + options_.lease;
  last_number_ = 0;
  changed_.notify_all();
}

void LeaseKeeper::renew(std::int64_t lease) {
  std::unique_lock lock(mutex_);
  if (lease != lease_ || !is_open()) return;  // Renewing a lost lease would only delay other waiters.
  const Instant until = clock_.now() + (until_ - clock_.since_boot());
  lock.unlock();
  std::chrono::nanoseconds sent{0};
  const auto call = [&](rpc::Client at, auto done) {
    sent = clock_.since_boot();
    at.renew_lease(of_lease(lease), options_.call_timeout, done);
  };
  const auto renewed = link_.ask_leader<wire::Lease>(call, until, finishing_.get_token());
  lock.lock();
  if (lease != lease_ || !is_open()) return;
  if (renewed) {
    for (const std::int64_t each : renewed->revoked) {
      if (const auto revoked = requests_.extract(each)) to_tell_.push_back(revoked.mapped());
    }
    until_ = sent + options_.lease;
  } else if (const wire::Problem* const why = renewed.error().problem();
             why != nullptr && why->code == wire::ProblemCode::not_found) {
    until_ = {};
  }
  changed_.notify_all();
}

void LeaseKeeper::watch() {
  pthread_setname_np(pthread_self(), "vow-sdk-expiry");
  const std::stop_token stop = finishing_.get_token();
  std::unique_lock lock(mutex_);
  while (changed_.wait(lock, stop, [&] { return lease_ != 0; }) && !stop.stop_requested()) {
    // The wait is capped, because nothing wakes this thread after a system suspend.
    const auto time = std::min<std::chrono::nanoseconds>(until_ - clock_.since_boot(), look_at_clock);
    clock_.wait(changed_, lock, stop, clock_.now() + time, [&] { return !is_open() || !to_tell_.empty(); });
    const bool has_ended = !is_open();
    if (has_ended) {
      for (const auto& [number, lost] : std::exchange(requests_, {})) to_tell_.push_back(lost);
      lease_ = 0;
      changed_.notify_all();
    }
    std::vector<std::stop_source> lost = std::exchange(to_tell_, {});
    lock.unlock();
    for (std::stop_source& each : lost) each.request_stop();
    if (!lost.empty() && options_.log)
      options_.log(
          log_level::warning,
          fmt::format("lost {} locks or lock requests: {}", lost.size(),
                      has_ended ? "the lease was not renewed in time" : "revoked by an operator"));
    lock.lock();
  }
}

void LeaseKeeper::time_jumped() {
  { const std::lock_guard lock(mutex_); }  // Ensures that no thread is between reading the clock and waiting.
  changed_.notify_all();
}

void LeaseKeeper::finish() {
  finishing_.request_stop();
  releases_.finish();
  if (renewer_.joinable()) renewer_.join();
  if (watcher_.joinable()) watcher_.join();
  if (lease_ == 0) return;
  if (const auto connection = link_.connection(clock_.now(), {}))
    (void)connection->client().close_lease(of_lease(lease_), close_timeout);
}

}  // namespace vow::sdk
