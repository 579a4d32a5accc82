// Background work of TxnService: table output, applied records and timers.
#include <algorithm>
#include <utility>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/service/txn/txn_service.h"

namespace vow::services {
namespace {

// Maximum number of transactions in one Finish record: a quarter of what fits in a log entry.
constexpr std::size_t finish_xids_max = 8'192;
// Maximum number of AdvanceTime records per tick. Together they drop decisions at twice the peak commit rate,
// and take a few milliseconds to apply.
constexpr std::size_t advances_max = 4;

}  // namespace

std::vector<txn::Xid> TxnService::carry_out() {
  txn::OpenTransactions::Output output = table_.take_output();
  for (txn::Decide& decide : output.propose) propose(std::move(decide));
  for (txn::Instruction& instruction : output.instruct) {
    instruction.session = leader_.here(instruction.session);
    leader_.delivery.instruct(instruction, leader_.monotonic_ms());
  }
  if (!output.finished.empty() && finished_.empty()) finished_since_ms_ = leader_.monotonic_ms();
  finished_.insert(finished_.end(), output.finished.begin(), output.finished.end());
  for (txn::Settled& settled : output.settled) settle(std::move(settled));
  if (finished_.size() >= options_.finish_count) record_finished();
  return std::move(output.finished);
}

void TxnService::propose(txn::Decide decide) {
  const auto told = told_.extract(decide.xid);
  if (told.empty()) return leader_.propose(Payload(machine::encode(decide)));
  machine::Decide with{std::move(decide), std::move(told.mapped().name), {}};
  for (sagas::Definition& each : told.mapped().sagas)
    with.sagas.push_back(
        {{with.xid, static_cast<std::uint32_t>(with.sagas.size())}, std::move(each), with.stamp_ms});
  with.step = std::move(told.mapped().step);
  leader_.propose(machine::Command(std::move(with)));
}

void TxnService::confirmed(const Delivery::Confirmed& confirmed) {
  table_.confirm(confirmed.xid, confirmed.preparation, confirmed.action);
}

void TxnService::settle(txn::Settled settled) {
  waiters_.settled(settled);
  if (settled.answer.verdict == txn::Verdict::committed)
    ++(settled.finished ? counters_.finished : counters_.committed);
  if (!settled.finished) return;
  on_finished_(settled.xid);
  if (settled.answer.verdict == txn::Verdict::rolled_back) ++counters_.rolled_back;
  if (settled.answer.verdict == txn::Verdict::rolled_back && settled.answer.unfinished > 0)
    ++counters_.unserved;
  if (settled.answer.verdict == txn::Verdict::nothing_to_commit) ++counters_.only_read;
  leader_.delivery.forget(settled.xid);
  const auto told = told_.extract(settled.xid);
  const bool is_rollback = settled.answer.verdict == txn::Verdict::rolled_back;
  RecentTransactions::Ended ended{settled.xid, settled.answer, leader_.clock_ms(),
                                  std::move(settled.branches)};
  ended.decided = settled.decided;
  if (!told.empty()) {
    ended.name = std::move(told.mapped().name);
    ended.why = std::move(told.mapped().why);
  }
  if (is_rollback) leader_.history.rolled_back(ended);
  recent_.add(std::move(ended));
}

void TxnService::tick() {
  table_.tick(leader_.clock_ms());
  room_.look_round(leader_.machine.sagas());
  table_.look_round(leader_.clock_ms(), [this](const txn::OpenBranch& branch) {
    return leader_.delivery.has_session(leader_.here(branch.session)) ||
           leader_.delivery.instances_of(branch.resource) > 0;
  });
  waiters_.tick(leader_.monotonic_ms(), [this](const txn::Xid& xid) { return look(xid); });
  const bool waited =
      !finished_.empty() && leader_.monotonic_ms() >= finished_since_ms_ + options_.finish_after_ms;
  if (waited) record_finished();
  advance();
}

void TxnService::record_finished() {
  const std::vector<txn::Xid> finished = std::exchange(finished_, {});
  for (auto from = finished.begin(); from != finished.end();) {
    const auto left = static_cast<std::size_t>(finished.end() - from);
    const auto to = from + static_cast<std::ptrdiff_t>(std::min(left, finish_xids_max));
    leader_.propose(machine::Command(txn::Finish{leader_.clock_ms(), {from, to}}));
    from = to;
  }
}

void TxnService::advance() {
  const txn::Decisions& decisions = leader_.machine.decisions();
  // The previous records are still pending, perhaps because the disk is stalled. Do not add more.
  if (decisions.time_ms() < advanced_to_ms_) return;
  const auto horizon = decisions.wanted_horizon(options_.committed_bits_bytes);
  const std::size_t due = decisions.advances_due(leader_.clock_ms(), advances_max);
  // Saga records have no timestamp, so the replicated time must stay recent for a saga's end time to be
  // accurate.
  constexpr std::uint64_t behind_ms_max = 10'000;
  const bool is_behind =
      leader_.machine.sagas().size() > 0 && leader_.clock_ms() > decisions.time_ms() + behind_ms_max;
  for (std::size_t n = std::max<std::size_t>(due, horizon || is_behind ? 1 : 0); n > 0; --n) {
    advanced_to_ms_ = leader_.clock_ms();
    leader_.propose(machine::Command(txn::Advance{advanced_to_ms_, horizon.value_or(0)}));
  }
}

void TxnService::resume(const txn::Xid& xid) {
  if (!is_resuming() || xid.decided_in() == leader_.term || VOW_INJECTED_BUG(done_before_taken_up)) return;
  if (const txn::Decision* decision = leader_.machine.decisions().find(xid)) table_.resume(*decision);
}

// Skips decisions of this term, which are either in the table or finished.
void TxnService::resume_some() {
  const txn::Decisions& decisions = leader_.machine.decisions();
  for (std::size_t n = 0; n < options_.resume_at_once && is_resuming(); ++n, ++resume_slot_) {
    const txn::Decision* decision = decisions.at(resume_slot_);
    if (decision == nullptr || decision->is_finished() || decision->xid.decided_in() == leader_.term)
      continue;
    table_.resume(*decision);
    ++counters_.resumed;
  }
}

void TxnService::decided(const txn::Decide& decide) {
  if (decide.xid.decided_in() != leader_.term) return;
  const std::uint64_t now_ms = leader_.clock_ms();
  decision_times_.took(now_ms - std::min(decide.stamp_ms, now_ms));
  table_.decided(decide.xid);
}

void TxnService::refused(const txn::Xid& xid) {
  if (xid.decided_in() == leader_.term) table_.refused(xid);
}

void TxnService::forced(const txn::Force& force) {
  table_.force(force.xid, force.branch);
  leader_.delivery.forget(force.xid, force.branch);
}

void TxnService::end() {
  waiters_.end([this](const txn::Xid& xid) {
    const txn::Answer answer = look(xid);
    const bool is_final =
        answer.verdict == txn::Verdict::committed || answer.verdict == txn::Verdict::rolled_back;
    // The next leader may or may not commit a proposed decision.
    return is_final ? answer : txn::Answer{txn::Verdict::unknown};
  });
}

}  // namespace vow::services
