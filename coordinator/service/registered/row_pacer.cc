#include "coordinator/service/registered/row_pacer.h"

#include <algorithm>
#include <utility>

namespace vow::services {
namespace {

// A client may be this far ahead of its pace, because the clock stands still during an iteration.
constexpr std::uint64_t row_burst_ms = 10;
// Well below the timeouts of clients.
constexpr std::uint64_t max_row_backlog_ms = 4'000;

Failure<Error> too_many_row_requests() {
  return reject(Code::overloaded, "too many requests with many rows are queued for this client; retry later");
}

}  // namespace

void RowPacer::add(Job job, std::uint64_t pause_us, std::uint64_t now_ms) {
  const RequestContext* const origin = job.done.context();
  std::uint64_t& until_us = paused_until_us_[origin != nullptr ? origin->client() : std::string()];
  until_us = std::max(until_us, now_ms * 1'000);

  const std::uint64_t backlog_ms = until_us / 1'000 - now_ms;
  const bool must_wait = backlog_ms > row_burst_ms;
  // Reject a call that would wait too long, or may not wait. An overloaded budget admits a call only with its
  // wait cancelled.
  if (must_wait && (backlog_ms > max_row_backlog_ms || job.done.is_cancelled()))
    return job.done(too_many_row_requests());

  until_us += pause_us;
  if (must_wait)
    queued_.emplace(now_ms + backlog_ms - row_burst_ms, std::move(job));
  else
    job.run(std::move(job.done));
}

void RowPacer::run_due(std::uint64_t now_ms) {
  while (!queued_.empty() && queued_.begin()->first <= now_ms) {
    const auto due = queued_.extract(queued_.begin());
    due.mapped().run(std::move(due.mapped().done));
  }
}

void RowPacer::tick(std::uint64_t now_ms) {
  std::erase_if(paused_until_us_, [&](const auto& entry) { return entry.second <= now_ms * 1'000; });

  for (auto it = queued_.begin(); it != queued_.end();) {
    const auto current = it++;
    if (!current->second.done.is_cancelled()) continue;
    const auto cancelled = queued_.extract(current);
    cancelled.mapped().done(too_many_row_requests());
  }
}

void RowPacer::shutdown(const Failure<Error>& failure) {
  for (const auto& entry : std::exchange(queued_, {})) entry.second.done(failure);
}

std::optional<std::uint64_t> RowPacer::remaining_ms(std::uint64_t now_ms) const {
  if (queued_.empty()) return std::nullopt;
  return std::max(queued_.begin()->first, now_ms) - now_ms;
}

}  // namespace vow::services
