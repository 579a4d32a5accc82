#include "tests/sim/coordinator/session_checker.h"

#include <utility>

#include <fmt/format.h>

#include "tests/sim/coordinator/branch_key.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

constexpr std::uint64_t late_close_window_ms = 1'500;

}  // namespace

void SessionChecker::observe(const services::Leader& leader) {
  if (leader.term() != term_) {
    term_ = leader.term();
    last_session_ = 0;
    live_.clear();
    expired_.clear();
    closed_in_time_.clear();
  }

  // The sessions that only provide xids have numbers too, but are never open.
  const services::Delivery& delivery = leader.delivery();
  while (last_session_ < leader.context().sessions_opened()) {
    ++last_session_;
    if (delivery.has_session(txn::SessionNumber(last_session_))) live_.insert(last_session_);
  }
  if (live_.size() == delivery.session_count()) return;

  for (auto session = live_.begin(); session != live_.end();) {
    if (delivery.has_session(txn::SessionNumber(*session))) {
      ++session;
      continue;
    }

    expired_[*session].expired_ms = leader.context().monotonic_ms();
    has_new_expiry_ = true;
    session = live_.erase(session);
  }
}

void SessionChecker::before_close(const services::Leader& leader, txn::SessionNumber session) {
  observe(leader);
  const std::uint32_t index = txn::session_index(leader.context().local_session(session));

  if (live_.erase(index) > 0) {
    world_.record_event(Rare::session_replaced);
    closed_in_time_.insert(index);
  }

  // A later close may or may not precede the retirement.
  const auto expiry = expired_.extract(index);
  if (expiry.empty()) return;
  if (leader.context().monotonic_ms() < expiry.mapped().expired_ms + late_close_window_ms) {
    world_.record_event(Rare::session_closed_late);
    closed_in_time_.insert(index);
  }
}

void SessionChecker::after_iteration(const services::Leader& leader) {
  observe(leader);
  if (!std::exchange(has_new_expiry_, false)) return;

  for (auto& [session, expiry] : expired_) {
    if (!expiry.iterated_ms) expiry.iterated_ms = leader.context().monotonic_ms();
  }
}

void SessionChecker::after_tick(const services::Leader& leader) {
  observe(leader);
  check_expired(leader);
  check_late_votes(leader);
  check_closed(leader);
}

// Counts ticks, because clocks jump. The first overdue tick retires the session, and each later one scans a page.
void SessionChecker::check_expired(const services::Leader& leader) {
  const std::uint64_t now_ms = leader.context().monotonic_ms();
  for (auto& [session, expiry] : expired_) {
    if (expiry.iterated_ms && now_ms >= *expiry.iterated_ms + late_close_window_ms) ++expiry.overdue_ticks;
  }
  if (expired_.empty()) return;

  const txn::OpenTransactions& table = leader.transactions().open();
  const auto check = [&](const txn::Xid& xid, const txn::Transaction& transaction) {
    if (transaction.state != txn::State::open && transaction.state != txn::State::preparing) return;
    const auto found = expired_.find(xid.session);
    if (found == expired_.end() || found->second.overdue_ticks == 0) return;

    world_.record_event(Rare::dead_initiator_had_work);
    if (found->second.overdue_ticks <= table.page_count()) return;
    throw Violation("the undecided transactions of an expired session are rolled back",
                    fmt::format("{} is {} {} ms after the expiry", brief(xid), txn::name(transaction.state),
                                now_ms - found->second.expired_ms));
  };
  for (std::size_t page = 0; page < table.page_count(); ++page) table.for_each_in_page(page, check);
}

void SessionChecker::check_late_votes(const services::Leader& leader) const {
  const txn::OpenTransactions& table = leader.transactions().open();
  if (expired_.empty() || table.count(txn::State::preparing) == 0) return;

  const auto check = [&](const txn::Xid& xid, const txn::Transaction& transaction) {
    if (transaction.state != txn::State::preparing) return;

    for (const txn::OpenBranch& branch : transaction.branches) {
      const auto found = expired_.find(txn::session_index(branch.session));
      const bool is_overdue = found != expired_.end() && found->second.overdue_ticks > table.page_count();
      if (!branch.awaits_late_vote() || !is_overdue) continue;
      throw Violation("a commit does not wait for the late vote of an expired session",
                      fmt::format("{} waits for {}", brief(xid), branch.preparation.branch.view()));
    }
  };
  for (std::size_t page = 0; page < table.page_count(); ++page) table.for_each_in_page(page, check);
}

void SessionChecker::check_closed(const services::Leader& leader) const {
  for (const std::uint32_t session : closed_in_time_) {
    const bool is_forgotten = leader.ledger().owner_of(session) == nullptr;
    if (is_forgotten || !leader.transactions().open().is_retired(session)) continue;
    throw Violation("a session that is closed in time is not retired",
                    fmt::format("session {} of term {} is retired", session, term_.value()));
  }
}

}  // namespace vow::sim::coordinator
