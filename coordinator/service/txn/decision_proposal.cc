// Executes the output of the table of open transactions: proposes each commit decision to the log, and queues
// the commands for the branches. Reports to the table whether the decision was applied or rejected.
#include <algorithm>
#include <utility>

#include "coordinator/service/txn/txn_service.h"

namespace vow::services {
namespace {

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
  const txn::Xid xid = record.xid;
  if (leader_.pause.applies_to(record))
    return leader_.pause.enqueue(xid, machine::Command(std::move(record)));
  leader_.propose(machine::Command(std::move(record)), leader_.ledger.owner_of(xid.session));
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

}  // namespace vow::services
