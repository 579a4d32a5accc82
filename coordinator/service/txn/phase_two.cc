// Background work of TxnService: table output, applied records and timers.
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

// A batch is also flushed at this many branches for each transaction of a full batch, because a new leader
// would resume all of them.
constexpr std::size_t finish_batch_branch_factor = 8;

}  // namespace

std::vector<txn::Xid> TxnService::process_output() {
  txn::OpenTransactions::Output output = table_.take_output();
  for (txn::Decide& decide : output.proposals) propose(std::move(decide));
  for (txn::Instruction& instruction : output.instructions) {
    // Convert the session id to the local number that Delivery uses.
    instruction.session = leader_.local_session(instruction.session);
    leader_.delivery.enqueue(instruction, leader_.monotonic_ms());
  }

  if (!output.finished.empty() && finished_.empty()) finished_since_ms_ = leader_.monotonic_ms();
  finished_.insert(finished_.end(), output.finished.begin(), output.finished.end());
  for (txn::OutcomeEvent& event : output.outcome_events) on_outcome(std::move(event));

  const std::size_t batch_size = std::max(finished_.size(), finished_branches_ / finish_batch_branch_factor);
  if (batch_size >= options_.finish_batch_size) record_finished();
  return std::move(output.finished);
}

void TxnService::propose(txn::Decide decide) {
  const auto saved = details_.find(decide.xid);
  machine::Decide record{std::move(decide)};

  if (saved != details_.end()) {
    RequestDetails& details = saved->second;
    record.name = details.name;
    record.labels = details.labels;
    record.step = std::exchange(details.step, std::nullopt);
    for (sagas::Definition& saga : std::exchange(details.sagas, {})) {
      const sagas::SagaId id{record.xid, static_cast<std::uint32_t>(record.sagas.size())};
      record.sagas.push_back({id, std::move(saga), record.timestamp_ms});
    }
  }

  // The transaction is already deciding, so a queued decision is as final as a proposed one.
  if (leader_.pause.applies_to(record)) {
    const txn::Xid xid = record.xid;
    return leader_.pause.enqueue(xid, machine::Command(std::move(record)));
  }
  leader_.propose(machine::Command(std::move(record)));
}

void TxnService::on_confirmed(const Delivery::Confirmed& event) {
  table_.confirm(event.xid, event.key.preparation(), event.action);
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
  if (is_rollback) leader_.history.rolled_back(ended);
  recent_.add(std::move(ended));
}

void TxnService::tick() {
  table_.tick(leader_.clock_ms());
  table_.sweep(leader_.clock_ms(), [this](const txn::OpenBranch& branch) {
    return leader_.delivery.has_session(leader_.local_session(branch.session)) ||
           leader_.delivery.instance_count(branch.resource) > 0;
  });
  waiters_.tick(leader_.monotonic_ms());

  const bool is_due =
      !finished_.empty() && leader_.monotonic_ms() >= finished_since_ms_ + options_.finish_batch_delay_ms;
  if (is_due) record_finished();

  propose_advance_time();
  admission_.tick();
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
  if (const auto decision = leader_.machine.decisions().find(xid)) table_.resume(*decision);
}

// Skips decisions of this term, which are either in the table or finished.
void TxnService::resume_batch() {
  const txn::Decisions& decisions = leader_.machine.decisions();
  for (std::size_t n = 0; n < options_.resume_batch_size && is_resuming(); ++n, ++resume_slot_) {
    const auto decision = decisions.at(resume_slot_);
    if (!decision || decision->is_finished() || decision->xid.deciding_term() == leader_.term) continue;
    table_.resume(*decision);
    ++counters_.resumed;
  }
}

void TxnService::on_decided(const txn::Decide& decide) {
  if (decide.xid.deciding_term() != leader_.term) return;
  const std::uint64_t now_ms = leader_.clock_ms();
  decision_latency_.observe(std::chrono::milliseconds(now_ms - std::min(decide.timestamp_ms, now_ms)));

  // The saga table accounts for the sagas from now on.
  if (const auto saved = details_.find(decide.xid); saved != details_.end()) {
    saved->second.sagas_charge = Charge();
    if (!saved->second.is_retained()) details_.erase(saved);
  }

  table_.decided(decide.xid);
}

void TxnService::on_decision_rejected(const machine::Decide& decide) {
  if (decide.xid.deciding_term() != leader_.term) return;
  table_.decision_rejected(decide.xid, decide.step ? txn::Reason::step_obsolete : txn::Reason::duplicate_key);
}

void TxnService::on_forced(const txn::ForceBranch& force) {
  table_.force(force.xid, force.branch);
  leader_.delivery.cancel(force.xid, force.branch);
}

void TxnService::shutdown() {
  waiters_.shutdown([this](const txn::Xid& xid) {
    const txn::Response response = peek_outcome(xid);
    const bool is_final =
        response.verdict == txn::Verdict::committed || response.verdict == txn::Verdict::rolled_back;
    // Respond `unknown` unless the outcome is final: the next leader may or may not commit a proposed
    // decision.
    return is_final ? response : txn::Response{txn::Verdict::unknown};
  });
}

}  // namespace vow::services
