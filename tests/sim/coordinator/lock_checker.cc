#include "tests/sim/coordinator/lock_checker.h"

#include <algorithm>

#include <fmt/format.h>

#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

std::string describe_request(const locks::Request& request) {
  return fmt::format("request {} of lease {}", request.request_id, request.lease_id.value());
}

}  // namespace

void LockChecker::applying(storage::LogPosition at, std::string_view command) {
  term_ = std::max(term_, at.term);
  // The first replica announces all commands of an entry within one event.
  if (at.index > applied_) applied_in_event_ = world_.clock.executed();
  applied_ = std::max(applied_, at.index);
  if (at.index < applied_ || applied_in_event_ != world_.clock.executed()) return;
  const auto decoded = machine::decode(command);
  const auto* const record = std::get_if<locks::Record>(&*decoded);
  if (record == nullptr) return;

  const bool is_done = replica_.apply(*record, at.term).kind == locks::Effect::Kind::applied;
  if (const auto* const release = std::get_if<locks::ReleaseLock>(record)) seen_.insert(release->request);
  if (const auto* const acquire = std::get_if<locks::AcquireLock>(record)) {
    if (!seen_.insert(acquire->request).second && is_done)
      throw Violation("a lock request takes effect once",
                      describe_request(acquire->request) + " was applied again");
    if (is_done) locks_[acquire->name].queue.push_back({*acquire});
  }
  for (auto& [name, lock] : locks_) check(name, lock);
  check_holders();
}

void LockChecker::restored(const machine::Machine& state) {
  constexpr Time max_ttl = 4 * second;  // of a LockClient
  lost_leases_expire_at_ = world_.clock.now() + max_ttl;
  lost_counter_ = counter();
  applied_ = state.applied().index;
  term_ = state.applied().term;
  replica_ = {};
  replica_.restore_counter(state.locks().counter());
  for (auto& [name, lock] : locks_) lock.queue.clear();
}

void LockChecker::check(const std::string& name, Lock& lock) {
  std::erase_if(lock.queue, [&](const locks::Entry& entry) {
    if (replica_.find(entry.request) != nullptr) return false;
    if (entry.is_held_by_transaction()) check_released(*entry.xid);
    return true;
  });
  bool all_share = true;
  for (locks::Entry& entry : lock.queue) {
    const bool is_first = &entry == &lock.queue.front();
    all_share = all_share && entry.shared;
    const std::uint64_t token = replica_.find(entry.request)->token;
    if ((token != 0) != (is_first || all_share))
      throw Violation(
          "a lock is held by the head of its queue and the shared requests that directly follow a shared "
          "head",
          fmt::format("{} {} {}", describe_request(entry.request), token != 0 ? "holds" : "waits for", name));
    if (std::exchange(entry.token, token) == token) continue;
    if (world_.clock.now() < lost_leases_expire_at_)
      throw Violation("no lock is granted while a lease from before a restore may be valid", name);
    world_.record_event(is_first ? Rare::lock_granted : Rare::lock_shared);
    if (entry.shared ? token < lock.last_token : token <= lock.last_token)
      throw Violation("fencing tokens increase monotonically",
                      fmt::format("{} went from {} to {}", name, lock.last_token, token));
    lock.last_token = token;
  }
}

void LockChecker::check_released(const txn::Xid& xid) {
  world_.record_event(Rare::lock_released_with_transaction);
  if (outcomes_.decision(xid) != nullptr) return outcomes_.check_finished(NodeId(), xid);
  outcomes_.record_rollback("the release of its lock", xid, std::nullopt);
}

void LockChecker::check_holders() const {
  if (world_.options.has_fault(Chaos::clock_jump)) return;
  for (const auto& believed : processes_) {
    for (const locks::Request& request : believed()) {
      const locks::Entry* const entry = replica_.find(request);
      const bool is_lost = request.lease_id.value() <= lost_counter_ && entry == nullptr;
      if (is_lost ? replica_.held_count() > 0 : entry == nullptr || !entry->is_held())
        throw Violation("a process that believes it holds a lock does hold it",
                        describe_request(request) + " is not held");
    }
  }
}

void LockChecker::check_renewal(Term term_when_sent, Term response_term) {
  if (response_term >= term_when_sent) return;
  throw Violation("a deposed leader does not renew leases",
                  fmt::format("the leader of term {} renewed a lease in term {}", response_term.value(),
                              term_when_sent.value()));
}

std::uint64_t LockChecker::read(const std::string& name, std::uint64_t token) {
  Lock& lock = locks_[name];
  lock.fence = std::max(lock.fence, token);
  return lock.counter;
}

void LockChecker::write(const std::string& name, std::uint64_t token, std::uint64_t value) {
  Lock& lock = locks_[name];
  if (token < lock.fence) return world_.record_event(Rare::lock_write_fenced);
  if (value != ++lock.counter)
    throw Violation(
        "no write commits after one with a newer token",
        fmt::format("{} wrote {} with token {}, but {} was expected", name, value, token, lock.counter));
}

}  // namespace vow::sim::coordinator
