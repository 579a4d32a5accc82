#include "participant-sdk/cpp/session/poller.h"

#include <chrono>
#include <iterator>
#include <utility>

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

// A pending poll keeps the session alive, so a longer wait would delay the rollback for a frozen process.
constexpr auto poll_wait = 1'000ms;
// LeaderMonitor detects a frozen leader long before this.
constexpr auto poll_timeout = 20'000ms;
constexpr std::int32_t max_commands_per_poll = 1'000;
// The batching window for reports and commands under load, where per-request overhead dominates.
constexpr auto batch_window = 3ms;
// The limit per request.
constexpr std::size_t max_reports = 10'000;
// The limit on saga step outputs per request. A request may have 1 MiB.
constexpr std::size_t max_outputs_bytes = 512u << 10;

}  // namespace

Poller::Poller(const Runtime& runtime, CurrentConnection& current, OnCommands on_commands)
    : runtime_(runtime), current_(current), on_commands_(std::move(on_commands)) {}

Poller::End Poller::run(Connection& connection) {
  const auto polling = std::make_shared<PollResult>();
  const auto on_response = [this, polling](rpc::CallResult<wire::PollResponse> response) {
    {
      const std::lock_guard lock(mutex_);
      polling->emplace(std::move(response));
    }
    changed_.notify_all();
  };

  wire::PollRequest request;
  request.session = connection.session();
  request.max_commands = max_commands_per_poll;
  request.wait_ms = static_cast<std::int32_t>(poll_wait.count());

  const Clock& clock = runtime_.clock();
  std::int32_t epoch = connection.opened.epoch;
  while (true) {
    send_reports(connection);  // First, so that the coordinator does not resend these commands.
    request.__set_drained(is_drained_);
    connection.client().poll(request, poll_timeout + runtime_.options().call_timeout, on_response);

    auto response = wait_for(*polling, connection);
    if (!response) break;
    if (!*response) return {.epoch = epoch, .error = response->error()};

    wire::PollResponse& polled = **response;
    epoch = polled.epoch;
    is_drained_ = polled.drained;
    connection.xids->update_clock(static_cast<std::uint64_t>(polled.clock_ms), clock.now());
    connection.xids->update_epoch(static_cast<std::uint32_t>(polled.epoch));
    if (polled.commands.empty()) continue;

    // A process that finishes its own branches receives commands that it is about to report. Delaying the
    // next poll lets the reports arrive first.
    const bool has_new_commands = on_commands_(std::move(polled.commands));
    if (!has_new_commands) current_.sleep_until(clock.now() + batch_window);
  }

  send_reports(connection);  // the last chance on this session
  return {.epoch = epoch};
}

Poller::PollResult Poller::wait_for(PollResult& polling, Connection& connection) {
  const Clock& clock = runtime_.clock();

  std::unique_lock lock(mutex_);
  while (!polling) {
    if (is_outdated_ || !current_.is_in_use(connection)) return std::nullopt;

    if (reports_.empty()) {
      changed_.wait(lock);
    } else if (clock.now() < next_report_at_) {
      changed_.wait_until(lock, clock.to_steady(next_report_at_));
    } else {
      lock.unlock();
      send_reports(connection);
      lock.lock();
    }
  }
  return std::exchange(polling, std::nullopt);
}

void Poller::wake() {
  {
    // Take the mutex before notifying. Otherwise wait_for() could miss the notification, between its check and
    // its wait.
    const std::lock_guard lock(mutex_);
  }
  changed_.notify_all();
}

void Poller::change_announcement(const std::function<bool(Announcement&)>& change) {
  {
    const std::lock_guard lock(mutex_);
    if (!change(announcement_)) return;
    is_outdated_ = true;
  }
  changed_.notify_all();
}

Announcement Poller::take_announcement() {
  const std::lock_guard lock(mutex_);
  is_outdated_ = false;
  return announcement_;
}

void Poller::report(wire::Report report, bool is_urgent) {
  std::unique_lock lock(mutex_);
  reports_.push_back(std::move(report));
  const bool is_due = is_urgent || runtime_.clock().now() >= next_report_at_;
  const bool is_first = reports_.size() == 1;
  lock.unlock();

  // Without a connection, the report waits for run(), which sends it before the next session's first poll.
  const std::shared_ptr<Connection> connection = current_.get();
  if (!connection) return;

  if (is_due) {
    send_reports(*connection);
  } else if (is_first) {
    changed_.notify_all();  // The session thread sends it.
  }
}

void Poller::send_reports(Connection& connection) {
  wire::ReportRequest batch;
  batch.session = connection.session();
  {
    const std::lock_guard lock(mutex_);
    if (reports_.empty()) return;

    std::size_t bytes = 0;
    std::size_t count = 0;
    while (count < reports_.size() && count < max_reports && bytes < max_outputs_bytes) {
      bytes += reports_[count].output.size();
      ++count;
    }

    const auto end = reports_.begin() + static_cast<std::ptrdiff_t>(count);
    batch.reports.assign(std::make_move_iterator(reports_.begin()), std::make_move_iterator(end));
    reports_.erase(reports_.begin(), end);
    next_report_at_ = runtime_.clock().now() + batch_window;
  }

  // The next batch does not wait for this response, which would cost a commit of two branches a round trip.
  connection.client().report(batch, runtime_.options().call_timeout, [](const auto&) {});
}

}  // namespace vow::sdk
