#include "participant-sdk/cpp/deadlock/deadlock_reporter.h"

#include <algorithm>
#include <exception>
#include <set>
#include <system_error>

#include <fmt/format.h>
#include <pthread.h>

#include "participant-sdk/cpp/propagation/context.h"
#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

// Most transactions finish sooner, even under load, and cause no queries.
constexpr auto first_poll_delay = 50ms;
// The shortest wait that is reported. It also replaces first_poll_delay while deadlocks keep occurring.
constexpr auto min_wait = 3ms;
// Polling backs off while nothing changes. The coordinator expires a wait that is not reported for 100 ms.
constexpr auto max_poll_interval = 50ms;
constexpr auto quick_poll_period = 1s;  // after a deadlock
// If a database does not respond in time, its previous result is used while that is valid.
constexpr auto query_timeout = 50ms;
constexpr auto query_result_ttl = 500ms;
constexpr auto find_timeout = 200ms;
constexpr auto query_failure_backoff = 5'000ms;
// The cluster may be electing a new leader.
constexpr auto report_failure_backoff = 500ms;
// The query for a lock's holder is expensive, so it is made only for long waits.
constexpr auto self_check_interval = 200ms;
// Limits from thrift/client.thrift.
constexpr std::size_t max_reported_waits = 1'000;
constexpr std::size_t max_reported_row_size = 200;

}  // namespace

void DeadlockReporter::add(const std::shared_ptr<WaitTracker>& tracker) {
  {
    const std::lock_guard lock(mutex_);
    if (stopping_) return;
    trackers_.push_back(tracker);

    if (!thread_.joinable()) {
      try {
        thread_ = std::thread([this] { run(); });
        pthread_setname_np(thread_.native_handle(), "vow-sdk-watch");
      } catch (const std::system_error&) {
        return;  // The next call retries.
      }
    }

    if (trackers_.size() > 1) return;  // The thread is already awake.
  }
  changed_.notify_all();
}

void DeadlockReporter::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  if (thread_.joinable()) thread_.join();
  tasks_.finish();
}

void DeadlockReporter::run() {
  auto delay = std::chrono::milliseconds(min_wait);
  Waits previous;
  while (const auto trackers = next(delay, previous.empty())) {
    Waits waits;
    bool succeeded = false;
    try {
      waits = collect_waits(*trackers);
      start_self_checks(waits);
      // A final, empty report clears the previous waits.
      succeeded = (waits.empty() && previous.empty()) || report(waits);
    } catch (const std::system_error& cause) {
      runtime_.log(log_level::info,
                   fmt::format("deadlock detection failed: {}", without_retry_advice(cause)));
      const std::lock_guard lock(mutex_);
      results_.clear();
    }

    delay = succeeded ? next_delay(delay, previous, waits) : report_failure_backoff;
    previous = std::move(waits);
  }
}

std::chrono::milliseconds DeadlockReporter::next_delay(std::chrono::milliseconds delay, const Waits& previous,
                                                       const Waits& waits) const {
  const bool has_new_wait =
      std::ranges::any_of(waits, [&](const auto& item) { return !previous.contains(item.first); });
  const bool is_stalled =
      std::ranges::all_of(previous, [&](const auto& item) { return waits.contains(item.first); });

  // On hot rows, waits begin and end all the time. Poll quickly only while they accumulate, or while
  // deadlocks keep occurring.
  const bool is_urgent =
      has_new_wait && (is_stalled || std::chrono::steady_clock::now() < poll_quickly_until_);
  if (is_urgent) return min_wait;
  return std::min<std::chrono::milliseconds>(delay * 2, max_poll_interval);
}

std::optional<DeadlockReporter::Trackers> DeadlockReporter::next(std::chrono::milliseconds delay,
                                                                 bool may_wait) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, delay, [&] { return stopping_; });
  while (!stopping_) {
    // Drop the finished transactions, and divide the others by age.
    const auto min_age = std::chrono::steady_clock::now() < poll_quickly_until_ ? min_wait : first_poll_delay;
    Trackers due;
    Instant next_due = Instant::max();
    std::erase_if(trackers_, [&](const std::weak_ptr<WaitTracker>& item) {
      auto tracker = item.lock();
      if (tracker == nullptr || tracker->is_finished()) return true;
      const Instant due_at = tracker->since() + min_age;
      if (due_at <= std::chrono::steady_clock::now()) {
        due.push_back(std::move(tracker));
      } else {
        next_due = std::min(next_due, due_at);
      }
      return false;
    });
    if (!due.empty() || !may_wait) return due;

    if (trackers_.empty()) {
      changed_.wait(lock, [&] { return stopping_ || !trackers_.empty(); });
    } else {
      changed_.wait_until(lock, next_due, [&] { return stopping_; });
    }
  }
  return std::nullopt;
}

DeadlockReporter::Waits DeadlockReporter::collect_waits(const Trackers& trackers) {
  // A blocked enlistment is known locally. Any other wait is known only to the database.
  Waits waits;
  std::map<std::string, Sessions> queries;  // by resource
  for (const auto& tracker : trackers) {
    const std::vector<std::string> held_resources = tracker->held_resources();
    for (const std::string& entering : tracker->blocked_enlistments(min_wait)) {
      waits[{tracker->xid(), entering}] = {tracker, held_resources};
    }
    for (const auto& session : tracker->sessions()) {
      queries[session.resource].insert({session.id, tracker->xid(), held_resources.size()});
    }
  }

  // Query the databases in parallel, except those that have a query in flight or have failed recently.
  std::unique_lock lock(mutex_);
  std::erase_if(queries, [&](const auto& item) {
    return std::chrono::steady_clock::now() < results_[item.first].next_query_at;
  });
  for (const auto& [resource, sessions] : queries) results_[resource].next_query_at = Instant::max();
  lock.unlock();
  for (auto& query : queries) {
    tasks_.post([this, resource = query.first, sessions = std::move(query.second)] {
      QueryResult result = query_blocked(resource, sessions);
      const std::lock_guard results_lock(mutex_);
      results_[resource] = std::move(result);
      changed_.notify_all();
    });
  }

  lock.lock();
  const auto has_returned = [&](const auto& item) {
    return results_[item.first].next_query_at != Instant::max();
  };
  changed_.wait_for(lock, query_timeout, [&] { return std::ranges::all_of(queries, has_returned); });

  // Read the trackers again, because a transaction may have moved on during the query.
  const Instant now = std::chrono::steady_clock::now();
  for (const auto& tracker : trackers) {
    const std::vector<std::string> held_resources = tracker->held_resources();
    for (const auto& session : tracker->sessions()) {
      const QueryResult& last = results_[session.resource];
      if (now >= last.valid_until) continue;
      const bool is_blocked = last.blocked.contains({session.id, tracker->xid(), held_resources.size()});
      if (is_blocked) waits[{tracker->xid(), session.resource}] = {tracker, held_resources};
    }
  }
  return waits;
}

DeadlockReporter::QueryResult DeadlockReporter::query_blocked(const std::string& resource,
                                                              Sessions sessions) {
  std::vector<std::int64_t> ids;
  for (const QueriedSession& item : sessions) ids.push_back(item.id);

  std::vector<std::int64_t> found;
  Instant retry_at;
  try {
    if (const auto pin = resources_.pin(resource)) found = pin->db.blocked_sessions(ids, min_wait);
  } catch (const std::exception& cause) {
    retry_at = std::chrono::steady_clock::now() + query_failure_backoff;
    runtime_.log(log_level::info,
                 fmt::format("cannot query {} for lock waits: {}", resource, without_retry_advice(cause)));
  }

  std::erase_if(sessions, [&](const auto& item) { return std::ranges::find(found, item.id) == found.end(); });
  return {.blocked = std::move(sessions),
          .valid_until = std::chrono::steady_clock::now() + query_result_ttl,
          .next_query_at = retry_at};
}

void DeadlockReporter::start_self_checks(const Waits& waits) {
  for (const auto& [key, wait] : waits) {
    if (!wait.tracker->begin_self_check(self_check_interval)) continue;
    tasks_.post(
        [this, tracker = wait.tracker, resource = key.second] { check_self_deadlock(*tracker, resource); });
  }
}

void DeadlockReporter::check_self_deadlock(WaitTracker& tracker, const std::string& resource) {
  auto delay = std::chrono::milliseconds(self_check_interval);
  try {
    const auto pin = resources_.pin(resource);
    for (const WaitTracker::Session& session : tracker.sessions()) {
      if (!pin || session.resource != resource) continue;
      const bool is_self_blocked = pin->db.is_blocked_by(session.id, {tracker.xid(), session.branch},
                                                         phase_two_.sessions(tracker.xid(), resource));
      if (!is_self_blocked) continue;

      tracker.set_self_deadlock(resource);
      tracker.abort_as_victim(tracker.xid(), resource,
                              [&](const WaitTracker::Session& blocked) { pin->db.interrupt(blocked.id); });
    }
  } catch (const std::exception& cause) {
    delay = query_failure_backoff;
    runtime_.log(log_level::info,
                 fmt::format("cannot query {} for lock holders: {}", resource, without_retry_advice(cause)));
  }

  tracker.end_self_check(delay);
}

bool DeadlockReporter::report(const Waits& waits) {
  const auto connection = clusters_.deadlock_connection();
  if (connection == nullptr) return true;  // A connection may be available soon.

  // Describe the waits, within the limits of a request.
  wire::FindDeadlocksRequest request;
  request.session = connection->session();
  for (const auto& [key, wait] : waits) {
    if (request.waits.size() == max_reported_waits) break;
    wire::LockWait& entry = request.waits.emplace_back();
    const auto& [tracker, held_resources] = wait;
    const std::set<std::string> distinct(held_resources.begin(), held_resources.end());
    entry.xid = key.first;
    entry.start_time_ms = static_cast<std::int64_t>(tracker->start_time_ms());
    entry.held_resources.assign(distinct.begin(), distinct.end());
    if (entry.held_resources.size() > max_resources) entry.held_resources.resize(max_resources);
    entry.awaited_resource = key.second;
    entry.__set_row(tracker->row(key.second).substr(0, max_reported_row_size));
  }

  const auto found = connection->client().find_deadlocks(request, find_timeout);
  if (!found) {
    runtime_.log(log_level::info,
                 fmt::format("cannot report lock waits for deadlock detection: {}", found.error().message()));
    return false;
  }

  // Interrupt the victims on other threads, so that a slow database does not delay the next report.
  for (const wire::DeadlockVictim& victim : found->victims) {
    poll_quickly_until_ = std::chrono::steady_clock::now() + quick_poll_period;
    for (const auto& [key, wait] : waits) {
      if (key.first != victim.xid) continue;
      tasks_.post([this, tracker = wait.tracker, winner = victim.conflicts_with, resource = key.second] {
        interrupt_victim(*tracker, winner, resource);
      });
    }
  }
  return true;
}

void DeadlockReporter::interrupt_victim(WaitTracker& tracker, const std::string& winner,
                                        const std::string& resource) {
  try {
    tracker.abort_as_victim(winner, resource, [&](const WaitTracker::Session& session) {
      if (const auto pin = resources_.pin(resource)) pin->db.interrupt(session.id);
    });
  } catch (const std::exception& cause) {
    runtime_.log(log_level::info, fmt::format("cannot interrupt deadlock victim {} in {}: {}", tracker.xid(),
                                              resource, without_retry_advice(cause)));
  }
}

}  // namespace vow::sdk
