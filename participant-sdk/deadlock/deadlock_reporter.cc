#include "participant-sdk/deadlock/deadlock_reporter.h"

#include <algorithm>
#include <exception>
#include <set>
#include <system_error>

#include <fmt/format.h>
#include <pthread.h>

#include "participant-sdk/propagation/context.h"
#include "participant-sdk/support/errors.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

// Most uncontended transactions finish sooner and cause no queries.
constexpr auto watch_after = 3ms;
// Polling backs off while nothing changes. The coordinator expires a wait that is not reported for 100 ms.
constexpr auto watch_pause_longest = 50ms;
// If a database does not respond in time, its previous result is used while that is valid.
constexpr auto watch_answer_within = 50ms;
constexpr auto watch_answer_valid = 500ms;
constexpr auto find_timeout = 200ms;
constexpr auto watch_after_a_failure = 5'000ms;
// The cluster may be electing a new leader.
constexpr auto watch_after_no_answer = 500ms;
// Limits from thrift/client.thrift.
constexpr std::size_t told_waits_max = 1'000;
constexpr std::size_t told_row_max = 200;

}  // namespace

void DeadlockWatch::add(const std::shared_ptr<WatchedWork>& work) {
  {
    const std::lock_guard lock(mutex_);
    if (stopping_) return;
    works_.push_back(work);
    if (!thread_.joinable()) {
      try {
        thread_ = std::thread([this] { run(); });
        pthread_setname_np(thread_.native_handle(), "vow-sdk-watch");
      } catch (const std::system_error&) {
        return;  // The next call retries.
      }
    }
    if (works_.size() > 1) return;  // The thread is already awake.
  }
  changed_.notify_all();
}

void DeadlockWatch::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  if (thread_.joinable()) thread_.join();
  tasks_.finish();
}

void DeadlockWatch::run() {
  auto pause = std::chrono::milliseconds(watch_after);
  Waits before;
  while (const auto works = next(pause, before.empty())) {
    Waits waits;
    bool is_answered = false;
    try {
      waits = waiting(*works);
      // A final, empty report clears the previous waits.
      is_answered = (waits.empty() && before.empty()) || tell(waits);
    } catch (const std::system_error& why) {
      runtime_.log(log_level::info,
                   fmt::format("deadlock detection failed: {}", without_retry_advice(why)));
      const std::lock_guard lock(mutex_);
      answers_.clear();
    }
    const bool is_new = std::any_of(waits.begin(), waits.end(),
                                    [&](const auto& each) { return !before.contains(each.first); });
    pause = !is_answered ? std::chrono::milliseconds(watch_after_no_answer)
            : is_new     ? std::chrono::milliseconds(watch_after)
                         : std::min<std::chrono::milliseconds>(pause * 2, watch_pause_longest);
    before = std::move(waits);
  }
}

std::optional<DeadlockWatch::Works> DeadlockWatch::next(std::chrono::milliseconds pause, bool may_wait) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, pause, [&] { return stopping_; });
  while (!stopping_) {
    Works old;
    Instant next_old = Instant::max();
    std::erase_if(works_, [&](const std::weak_ptr<WatchedWork>& each) {
      auto work = each.lock();
      if (work == nullptr || work->is_over()) return true;
      const Instant is_old = work->since() + watch_after;
      if (is_old <= std::chrono::steady_clock::now())
        old.push_back(std::move(work));
      else
        next_old = std::min(next_old, is_old);
      return false;
    });
    if (!old.empty() || !may_wait) return old;
    if (works_.empty())
      changed_.wait(lock, [&] { return stopping_ || !works_.empty(); });
    else
      changed_.wait_until(lock, next_old, [&] { return stopping_; });
  }
  return std::nullopt;
}

DeadlockWatch::Waits DeadlockWatch::waiting(const Works& among) {
  Waits waits;
  std::map<std::string, Sessions> questions;  // by resource
  for (const auto& work : among) {
    const std::vector<std::string> works_in = work->works_in();
    if (const std::string entering = work->entering(watch_after); !entering.empty())
      waits[{work->xid(), entering}] = {work, works_in};
    for (const auto& session : work->sessions())
      questions[session.resource].insert({session.number, work->xid(), works_in.size()});
  }
  std::unique_lock lock(mutex_);
  std::erase_if(questions, [&](const auto& each) {
    return std::chrono::steady_clock::now() < answers_[each.first].ask_again_at;
  });
  for (const auto& [resource, sessions] : questions) answers_[resource].ask_again_at = Instant::max();
  lock.unlock();
  for (auto& [resource, sessions] : questions) {
    tasks_.post([this, resource = resource, sessions = std::move(sessions)] {
      LastAnswer answer = ask(resource, sessions);
      const std::lock_guard answered(mutex_);
      answers_[resource] = std::move(answer);
      changed_.notify_all();
    });
  }
  lock.lock();
  const auto is_answered = [&](const auto& each) {
    return answers_[each.first].ask_again_at != Instant::max();
  };
  changed_.wait_for(lock, watch_answer_within, [&] { return std::ranges::all_of(questions, is_answered); });
  const Instant now = std::chrono::steady_clock::now();
  for (const auto& work : among) {
    const std::vector<std::string> works_in = work->works_in();
    for (const auto& session : work->sessions()) {
      const LastAnswer& last = answers_[session.resource];
      if (now < last.valid_until && last.waiting.contains({session.number, work->xid(), works_in.size()}))
        waits[{work->xid(), session.resource}] = {work, works_in};
    }
  }
  return waits;
}

DeadlockWatch::LastAnswer DeadlockWatch::ask(const std::string& resource, Sessions sessions) {
  std::vector<std::int64_t> numbers, found;
  for (const AskedSession& each : sessions) numbers.push_back(each.number);
  Instant again;
  try {
    if (const auto pin = resources_.pin(resource)) found = pin->db.waiting(numbers, watch_after);
  } catch (const std::exception& why) {
    again = std::chrono::steady_clock::now() + watch_after_a_failure;
    runtime_.log(log_level::info, fmt::format("cannot query {} for lock waits: {}", resource,
                                              without_retry_advice(why)));
  }
  std::erase_if(sessions,
                [&](const auto& each) { return std::ranges::find(found, each.number) == found.end(); });
  return {std::move(sessions), std::chrono::steady_clock::now() + watch_answer_valid, again};
}

bool DeadlockWatch::tell(const Waits& all) {
  const auto connection = link_.connection(std::chrono::steady_clock::now(), {});
  if (connection == nullptr) return true;  // A connection may be available soon.
  wire::Waits request;
  request.session = connection->session();
  for (const auto& [where, wait] : all) {
    if (request.waits.size() == told_waits_max) break;
    wire::Wait& one = request.waits.emplace_back();
    const auto& [work, works_in] = wait;
    const std::set<std::string> once(works_in.begin(), works_in.end());
    one.xid = where.first;
    one.begun_ms = static_cast<std::int64_t>(work->begun_ms());
    one.works_in.assign(once.begin(), once.end());
    if (one.works_in.size() > resources_max) one.works_in.resize(resources_max);
    one.waits_in = where.second;
    one.__set_row(work->row().substr(0, told_row_max));
  }
  const auto found = connection->client().find_deadlocks(request, find_timeout);
  if (!found) {
    runtime_.log(log_level::info, fmt::format("cannot report lock waits for deadlock detection: {}",
                                              found.error().text()));
    return false;
  }
  for (const wire::Victim& victim : found->victims) {
    for (const auto& [where, wait] : all) {
      if (where.first != victim.xid) continue;
      tasks_.post([this, work = wait.work, to = victim.gives_way_to, resource = where.second] {
        try {
          work->give_way(to, resource, [&](const WatchedWork::Session& which) {
            if (const auto pin = resources_.pin(resource)) pin->db.interrupt(which.number);
          });
        } catch (const std::exception& why) {
          runtime_.log(log_level::info, fmt::format("cannot interrupt deadlock victim {} in {}: {}", work->xid(),
                                                    resource, without_retry_advice(why)));
        }
      });
    }
  }
  return true;
}

}  // namespace vow::sdk
