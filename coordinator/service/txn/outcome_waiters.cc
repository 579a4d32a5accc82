#include "coordinator/service/txn/outcome_waiters.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace vow::services {
namespace {

constexpr std::uint64_t for_ever = std::numeric_limits<std::uint64_t>::max();

}  // namespace

void Waiters::add(const txn::Xid& xid, Until until, std::optional<std::uint64_t> wait_until_ms,
                  AnswerDone done) {
  Waiting& waiting = waiters_[xid];
  waiting.waiters.push_back({until, wait_until_ms.value_or(for_ever), std::move(done)});
  ++size_;
  if (wait_until_ms) look_again(xid, waiting, *wait_until_ms);
}

void Waiters::look_again(const txn::Xid& xid, Waiting& waiting, std::uint64_t until_ms) {
  const std::uint64_t step = until_ms / step_ms + 1;
  if (step >= waiting.look_at) return;
  waiting.look_at = step;
  ends_[step].push_back(xid);
}

bool Waiters::is_enough(Until until, const txn::Settled& settled) {
  if (settled.finished || until == Until::decided) return true;
  return until == Until::committed && settled.answer.verdict != txn::Verdict::committed;
}

template <class Which>
std::vector<AnswerDone> Waiters::take(const txn::Xid& xid, Which which) {
  Waiting* const found = waiters_.find(xid);
  if (found == nullptr) return {};
  std::vector<Waiter>& waiting = found->waiters;
  const auto kept =
      std::stable_partition(waiting.begin(), waiting.end(), [&](const Waiter& w) { return !which(w); });
  std::vector<AnswerDone> taken;
  for (auto each = kept; each != waiting.end(); ++each) taken.push_back(std::move(each->done));
  size_ -= taken.size();
  waiting.erase(kept, waiting.end());
  if (waiting.empty()) waiters_.erase(xid);
  return taken;
}

// Waiters are removed before their callbacks run, because a callback may add a new waiter.

void Waiters::settled(const txn::Settled& settled) {
  const auto told = take(settled.xid, [&](const Waiter& waiter) { return is_enough(waiter.until, settled); });
  for (const AnswerDone& done : told) done(settled.answer);
}

// Returns true if the transaction is due in this bucket, and schedules it again if some waiters have later
// deadlines.
bool Waiters::ends_in(const txn::Xid& xid, std::uint64_t step, std::uint64_t now_ms) {
  Waiting* const waiting = waiters_.find(xid);
  if (waiting == nullptr || waiting->look_at != step) return false;
  waiting->look_at = no_step;
  std::uint64_t next_ms = for_ever;
  for (const Waiter& waiter : waiting->waiters)
    if (waiter.until_ms > now_ms) next_ms = std::min(next_ms, waiter.until_ms);
  if (next_ms != for_ever) look_again(xid, *waiting, next_ms);
  return true;
}

void Waiters::tick(std::uint64_t now_ms, const Ask& ask) {
  while (!ends_.empty() && ends_.begin()->first * step_ms <= now_ms) {
    const auto step = ends_.extract(ends_.begin());
    for (const txn::Xid& xid : step.mapped()) {
      if (!ends_in(xid, step.key(), now_ms)) continue;
      const auto told = take(xid, [&](const Waiter& waiter) { return waiter.until_ms <= now_ms; });
      if (told.empty()) continue;
      const txn::Answer answer = ask(xid);
      for (const AnswerDone& done : told) done(answer);
    }
  }
}

void Waiters::end(const Ask& ask) {
  const auto all = std::exchange(waiters_, {});
  ends_.clear();
  size_ = 0;
  all.for_each([&](const txn::Xid& xid, const Waiting& waiting) {
    const txn::Answer answer = ask(xid);
    for (const Waiter& waiter : waiting.waiters) waiter.done(answer);
  });
}

}  // namespace vow::services
