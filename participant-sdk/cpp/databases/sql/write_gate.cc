#include "participant-sdk/cpp/databases/sql/write_gate.h"

#include <utility>

namespace vow::sql {
namespace {

constexpr std::chrono::seconds admission_timeout{2};
constexpr std::chrono::seconds report_after{5};
constexpr std::chrono::seconds forget_after{30};
constexpr std::uint64_t min_reported_failures = 3;

bool is_application_error(const error_info& cause) {
  for (const char* kind : {"0A", "22", "23", "25", "40", "HY010", "P0", "XA"})
    if (cause.sqlstate.starts_with(kind)) return true;
  return false;
}

}  // namespace

void WriteGate::enter(Instant now) {
  std::unique_lock lock(mutex_);
  const auto is_open = [&] { return !outage_ || !outage_->has_timed_out || in_flight_ == 0; };
  // The codes are those of "too many connections", which the gate prevents.
  if (!changed_.wait_until(lock, now + admission_timeout, is_open)) {
    throw failure(
        {.sqlstate = "53300",
         .code = 1040,
         .message = "earlier commits have timed out; check the server and its synchronous standby"});
  }

  if (in_flight_ == 0) busy_since_ = now;
  ++in_flight_;
}

void WriteGate::succeed(Instant now) {
  const std::lock_guard lock(mutex_);
  --in_flight_;
  busy_since_ = now;
  outage_.reset();
  changed_.notify_all();
}

void WriteGate::fail(Instant now, const error_info& cause, bool has_timed_out) {
  const std::lock_guard lock(mutex_);
  --in_flight_;
  changed_.notify_all();
  if (!has_timed_out && is_application_error(cause)) return;

  add_failure(
      busy_since_, now,
      has_timed_out ? "a commit has timed out; check the server and its synchronous standby" : cause.message);
  outage_->has_timed_out |= has_timed_out;
}

void WriteGate::note_connect_failure(Instant now, std::string message) {
  const std::lock_guard lock(mutex_);
  add_failure(now, now, std::move(message));
}

void WriteGate::add_failure(Instant began_at, Instant now, std::string message) {
  if (!outage_) outage_ = Outage{.began_at = began_at};
  ++outage_->failures;
  outage_->message = std::move(message);
  active_at_ = now;
}

std::string WriteGate::error(Instant now) const {
  const std::lock_guard lock(mutex_);
  if (in_flight_ > 0 && now >= busy_since_ + report_after) {
    return "commits have not returned for 5 s; check the server and its synchronous standby";
  }

  if (!outage_) return {};
  const bool has_lasted = now >= outage_->began_at + report_after;
  const bool is_stale = now >= active_at_.load() + forget_after;
  const bool is_serious = outage_->has_timed_out || outage_->failures >= min_reported_failures;
  if (!has_lasted || is_stale || !is_serious) return {};
  return outage_->message;
}

}  // namespace vow::sql
