// The life of a decision after it is applied: the confirmations of its branches, its resumption by a new
// leader, and the records that finish and drop it.
#include <algorithm>
#include <utility>

#include "common/base/bug_injection.h"
#include "coordinator/service/txn/txn_service.h"

namespace vow::services {
namespace {

// Maximum number of transactions in one Finish record: a quarter of what fits in a log entry.
constexpr std::size_t max_finish_xids = 8'192;
// Maximum number of AdvanceTime records per tick. Together they drop decisions at twice the peak commit rate,
// and take a few milliseconds to apply.
constexpr std::size_t max_advances = 4;

}  // namespace

void TxnService::on_confirmed(const Delivery::Confirmed& event) {
  table_.confirm(event.xid, event.key.preparation(), event.action);
  note_if_finished(event.xid);
}

// The decision looks unfinished until its Finish is applied. If it were resumed again meanwhile, the table would have a
// commit whose decision can be compacted.
void TxnService::note_if_finished(const txn::Xid& xid) {
  const bool is_resumed = is_resuming() && xid.deciding_term() != leader_.term;
  if (is_resumed && table_.find(xid) == nullptr) finished_during_scan_.insert(xid);
}

void TxnService::on_outcome(txn::OutcomeEvent event) {
  waiters_.on_outcome(event);

  // A commit has two events: one for its decision, and one once all branches have confirmed.
  const bool is_commit = event.response.verdict == txn::Verdict::committed;
  const bool is_rollback = event.response.verdict == txn::Verdict::rolled_back;
  if (!event.finished) {
    if (is_commit) ++counters_.committed;
    return;
  }

  if (is_commit) {
    ++counters_.finished;
    finished_branches_ += event.branches.size();
  }
  on_finished_(event.xid);
  if (is_rollback) ++counters_.rolled_back;
  if (is_rollback && event.response.unfinished > 0) ++counters_.unserved;
  if (event.response.verdict == txn::Verdict::nothing_to_commit) ++counters_.all_read_only;
  leader_.delivery.cancel(event.xid);

  // Move the transaction and its details to the recent transactions.
  const auto details = details_.extract(event.xid);
  RecentTransactions::Entry ended{event.xid, event.response, leader_.clock_ms(), std::move(event.branches)};
  ended.decided = event.decided;
  if (!details.empty()) {
    ended.name = std::move(details.mapped().name);
    ended.reason = std::move(details.mapped().reason);
    ended.labels = std::move(details.mapped().labels);
  }
  if (event.response.reason == txn::Reason::vote_refused) {
    if (const auto refusal = find_refusal(event.xid)) ended.reason = refusal->code + ": " + refusal->message;
  }

  if (is_rollback) store_rollback(ended);
  recent_.add(std::move(ended));
}

void TxnService::store_rollback(const RecentTransactions::Entry& ended) {
  const bool is_too_new = ended.response.reason == txn::Reason::resource_unserved &&
                          leader_.node.raft().configuration().version < 2;
  if (!is_too_new) return leader_.history.rolled_back(ended);

  // The previous release may have to read this history, and does not know the reason.
  RecentTransactions::Entry compatible = ended;
  compatible.response.reason = txn::Reason::vote_refused;
  leader_.history.rolled_back(compatible);
}

void TxnService::record_finished() {
  const std::vector<txn::Xid> finished = std::exchange(finished_, {});
  finished_branches_ = 0;

  for (auto from = finished.begin(); from != finished.end();) {
    const auto remaining = static_cast<std::size_t>(finished.end() - from);
    const auto to = from + static_cast<std::ptrdiff_t>(std::min(remaining, max_finish_xids));
    leader_.propose(machine::Command(txn::Finish{leader_.clock_ms(), {from, to}}));
    from = to;
  }
}

void TxnService::propose_advance_time() {
  const txn::Decisions& decisions = leader_.machine.decisions();
  // The previous records are still pending, perhaps because the disk is stalled. Do not add more.
  if (decisions.time_ms() < advanced_to_ms_) return;

  const auto horizon = decisions.proposed_horizon(options_.committed_bits_bytes);
  const std::size_t due = leader_.machine.advances_due(leader_.clock_ms(), max_advances);

  // Saga records have no timestamp, so the replicated time must stay recent for a saga's end time to be
  // accurate.
  constexpr std::uint64_t max_lag_ms = 10'000;
  const bool is_behind =
      leader_.machine.sagas().size() > 0 && leader_.clock_ms() > decisions.time_ms() + max_lag_ms;

  // One record is enough to raise the horizon or the time.
  const std::size_t min_records = horizon || is_behind ? 1 : 0;
  for (std::size_t n = std::max(due, min_records); n > 0; --n) {
    advanced_to_ms_ = leader_.clock_ms();
    leader_.propose(machine::Command(txn::AdvanceTime{advanced_to_ms_, horizon.value_or(0)}));
  }
}

void TxnService::resume(const txn::Xid& xid) {
  if (!is_resuming() || xid.deciding_term() == leader_.term || VOW_INJECTED_BUG(finished_before_resumed))
    return;
  if (finished_during_scan_.contains(xid)) return;
  if (const auto decision = leader_.machine.decisions().find(xid)) table_.resume(*decision);
}

// Skips decisions of this term, which are either in the table or finished.
void TxnService::resume_batch() {
  const txn::Decisions& decisions = leader_.machine.decisions();
  for (std::size_t n = 0; n < options_.resume_batch_size && is_resuming(); ++n, ++resume_slot_) {
    const auto decision = decisions.at(resume_slot_);
    if (!decision || decision->is_finished() || decision->xid.deciding_term() == leader_.term) continue;
    if (!finished_during_scan_.contains(decision->xid)) table_.resume(*decision);
    ++counters_.resumed;
  }

  if (!is_resuming() && !finished_during_scan_.empty())
    finished_during_scan_ = std::unordered_set<txn::Xid>();
}

void TxnService::on_forced(const txn::ForceBranch& force) {
  table_.force(force.xid, force.branch);
  note_if_finished(force.xid);
  leader_.delivery.cancel(force.xid, force.branch);
}

}  // namespace vow::services
