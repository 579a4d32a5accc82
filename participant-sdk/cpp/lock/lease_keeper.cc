// Makes this process give up its named locks before the leader can grant them to another one.
//
// The leader cannot tell a dead holder from a partitioned or paused one, so it frees the locks of a lease
// that is not renewed. The holder gets no notice, and must reach that conclusion first, by its own clock.
// Suppose that it counted the TTL from the response to a renewal, and that this response was delayed by 5 s.
// The leader would end the lease and grant the lock, while the old holder still had seconds left.
//
// The TTL therefore counts from the moment that the renewal was sent, which precedes the start of the
// leader's count, and on a clock that includes system suspend. Once it has elapsed, the lease stays lost. A
// separate thread signals the loss, because the renewing thread may be blocked on the very network that has
// failed.
#include "participant-sdk/cpp/lock/lease_keeper.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <pthread.h>

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {
namespace {

// Leaves four fifths of the TTL for finding a new leader.
constexpr int renewals_per_lease = 5;
constexpr std::chrono::milliseconds lease_retry_delay{50};
constexpr std::chrono::milliseconds expiry_check_interval{100};
constexpr std::chrono::milliseconds close_timeout{500};

wire::LeaseRequest lease_request(std::int64_t lease) {
  wire::LeaseRequest request;
  request.lease = lease;
  return request;
}

}  // namespace

Result<LockRequest, std::string> LeaseKeeper::begin(CoordinatorSession& home, Instant until,
                                                    const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  if (session_ == nullptr) session_ = &home;
  if (!watcher_.joinable()) watcher_ = std::thread([this] { expiry_loop(); });
  if (!renewer_.joinable()) renewer_ = std::thread([this] { renew_loop(); });

  // The renewer opens a lease only while a thread waits for one.
  if (!is_open() && !is_not_home_) {
    ++waiters_;
    if (waiters_ == 1) changed_.notify_all();
    const std::uint64_t earlier_denials = denials_;  // The grant may have changed since.
    const auto is_denied = [&] { return !is_open() && denials_ != earlier_denials; };
    const auto has_failed = [&] { return is_not_home_ || is_denied() || home.is_unreachable(); };
    clock_.wait(changed_, lock, stop, until, [&] { return is_open() || has_failed(); });
    --waiters_;
    if (is_denied()) throw access_denied("a lease for named locks", last_error_);
  }

  if (is_not_home_) throw home_not_configured(last_error_);
  if (lease_ == 0) return Failure{last_error_.empty() ? session_->last_error() : last_error_};
  ++last_number_;
  LockRequest request{lease_, last_number_};
  requests_.emplace(request.number, request.lost);
  return request;
}

std::chrono::milliseconds LeaseKeeper::time_left(const LockRequest& request) const {
  const std::lock_guard lock(mutex_);
  if (request.lease != lease_ || !requests_.contains(request.number)) return {};
  return std::max(std::chrono::ceil<std::chrono::milliseconds>(expiry_ - clock_.since_boot()), {});
}

bool LeaseKeeper::is_lost(std::int64_t lease) const {
  const std::lock_guard lock(mutex_);
  return lease != lease_ || !is_open();
}

void LeaseKeeper::detach(const LockRequest& request) {
  const std::lock_guard lock(mutex_);
  if (request.lease == lease_) requests_.erase(request.number);
}

void LeaseKeeper::mark_expired(std::int64_t lease) {
  const std::lock_guard lock(mutex_);
  if (lease == lease_) expiry_ = {};
  changed_.notify_all();
}

bool LeaseKeeper::try_release(const LockRequest& request) {
  wire::ReleaseLockRequest release;
  release.lease = request.lease;
  release.number = request.number;
  const auto call = [&](rpc::Client rpc_client, auto done) {
    rpc_client.release_lock(release, options_.call_timeout, std::move(done));
  };

  const Instant until = clock_.now() + options_.call_timeout;
  return session_->request_idempotent<wire::Empty>(call, until, finishing_.get_token()).ok();
}

void LeaseKeeper::release(const LockRequest& request) {
  detach(request);
  std::stop_source(request.lost).request_stop();
  if (session_->await_connection({}) && try_release(request)) return;

  // Retry in the background until the lease is lost. It is then no longer renewed, so the lock ends with it.
  releases_.post([this, request] {
    std::unique_lock lock(mutex_);
    while (request.lease == lease_ && !finishing_.stop_requested()) {
      lock.unlock();
      if (try_release(request)) return;
      lock.lock();
      clock_.wait(changed_, lock, finishing_.get_token(), clock_.now() + lease_retry_delay,
                  [] { return false; });
    }
  });
}

void LeaseKeeper::renew_loop() {
  pthread_setname_np(pthread_self(), "vow-sdk-lease");
  const std::stop_token stop = finishing_.get_token();
  std::unique_lock lock(mutex_);

  while (changed_.wait(lock, stop, [&] { return lease_ != 0 || waiters_ > 0; }) && !stop.stop_requested()) {
    const std::int64_t lease = lease_;
    const Instant sent = clock_.now();

    lock.unlock();
    if (lease == 0) {
      open();
    } else {
      renew(lease);
    }
    lock.lock();

    const std::int64_t current = lease_;
    const auto delay = current == 0 ? lease_retry_delay : options_.lease_ttl / renewals_per_lease;
    clock_.wait(changed_, lock, stop, sent + delay, [&] { return lease_ != current; });
  }
}

void LeaseKeeper::open() {
  wire::OpenLeaseRequest request;
  request.process = options_.process;
  request.ttl_ms = static_cast<std::int32_t>(options_.lease_ttl.count());

  // Count the TTL from the sending of the last attempt, so that the lease ends here before it ends at the
  // coordinator. Otherwise this process could still use a lock that has passed to another owner.
  std::chrono::nanoseconds sent{0};
  const auto call = [&](rpc::Client rpc_client, auto done) {
    sent = clock_.since_boot();
    rpc_client.open_lease(request, options_.call_timeout, std::move(done));
  };
  const auto opened = session_->request_idempotent<wire::Lease>(call, clock_.now() + options_.call_timeout,
                                                                finishing_.get_token(), OnOutage::fail);

  // Publish the lease, or the reason for the failure, to the threads that wait in begin().
  const std::string session_denial = session_->denial();
  const std::lock_guard lock(mutex_);
  if (is_not_home_) return;
  last_error_ = opened ? std::string() : opened.error().message();
  const wire::Error* const cause = opened ? nullptr : opened.error().server_error();
  if (opened) {
    lease_ = opened->lease;
    expiry_ = sent + options_.lease_ttl;
    last_number_ = 0;
  } else if (cause != nullptr && cause->code == wire::ErrorCode::wrong_cluster) {
    is_not_home_ = true;
    last_error_ = cause->message;
  } else if (is_denial(cause) || !session_denial.empty()) {
    ++denials_;
    last_error_ = is_denial(cause) ? cause->message : session_denial;
  }
  changed_.notify_all();
}

void LeaseKeeper::renew(std::int64_t lease) {
  std::unique_lock lock(mutex_);
  if (lease != lease_ || !is_open()) return;  // Renewing a lost lease would only delay other waiters.
  const Instant until = clock_.now() + (expiry_ - clock_.since_boot());
  lock.unlock();

  std::chrono::nanoseconds sent{0};
  const auto call = [&](rpc::Client rpc_client, auto done) {
    sent = clock_.since_boot();
    rpc_client.renew_lease(lease_request(lease), options_.call_timeout, std::move(done));
  };
  const auto renewed = session_->request_idempotent<wire::Lease>(call, until, finishing_.get_token());

  lock.lock();
  if (lease != lease_ || !is_open()) return;  // A late response does not revive a lost lease.

  const wire::Error* const cause = renewed ? nullptr : renewed.error().server_error();
  if (renewed) {
    for (const std::int64_t number : renewed->revoked) {
      const auto revoked = requests_.extract(number);
      if (revoked) to_notify_.push_back(revoked.mapped());
    }
    expiry_ = sent + options_.lease_ttl;
  } else if (cause != nullptr && cause->code == wire::ErrorCode::not_found) {
    expiry_ = {};
  }
  changed_.notify_all();
}

void LeaseKeeper::expiry_loop() {
  pthread_setname_np(pthread_self(), "vow-sdk-expiry");
  const std::stop_token stop = finishing_.get_token();
  std::unique_lock lock(mutex_);
  while (changed_.wait(lock, stop, [&] { return lease_ != 0; }) && !stop.stop_requested()) {
    // The wait is capped, because nothing wakes this thread after a system suspend.
    const auto time =
        std::min<std::chrono::nanoseconds>(expiry_ - clock_.since_boot(), expiry_check_interval);
    clock_.wait(changed_, lock, stop, clock_.now() + time, [&] { return !is_open() || !to_notify_.empty(); });

    const bool expired = !is_open();
    if (expired) {
      for (const auto& [number, lost] : std::exchange(requests_, {})) to_notify_.push_back(lost);
      lease_ = 0;
      changed_.notify_all();
    }

    // Signal without the mutex, because the application's stop callbacks run on this thread.
    std::vector<std::stop_source> lost = std::exchange(to_notify_, {});
    lock.unlock();
    for (std::stop_source& item : lost) item.request_stop();
    if (!lost.empty() && options_.log) {
      options_.log(log_level::warning,
                   fmt::format("lost {} locks or lock requests: {}", lost.size(),
                               expired ? "the lease was not renewed in time" : "revoked by an operator"));
    }
    lock.lock();
  }
}

void LeaseKeeper::time_jumped() {
  {
    // Take the mutex before notifying. Otherwise a thread between reading the clock and waiting would miss
    // the notification.
    const std::lock_guard lock(mutex_);
  }
  changed_.notify_all();
}

void LeaseKeeper::finish() {
  finishing_.request_stop();
  releases_.finish();
  if (renewer_.joinable()) renewer_.join();
  if (watcher_.joinable()) watcher_.join();

  if (lease_ == 0) return;
  if (const auto connection = session_->connection(clock_.now(), {})) {
    (void)connection->client().close_lease(lease_request(lease_), close_timeout);
  }
}

}  // namespace vow::sdk
