// Saga steps, executed as the SDK does: either locally, with a database row that makes the step idempotent,
// or as a distributed transaction, of which the coordinator commits at most one.
#include <fmt/format.h>

#include "tests/sim/coordinator/participant.h"

namespace vow::sim::coordinator {

void Participant::execute_step(const services::Command& command) {
  if (command.resource.ends_with("/transaction")) return execute_as_transaction(command);
  const BranchKey key = key_of(command);
  const Row* const row = database_.find(key);
  const bool is_execute = command.action == txn::Action::execute_step;
  const auto report_step = [this, command](bool done, bool refused) {
    return guard([this, command, done, refused] {
      services::Report report{.xid = command.xid,
                              .key = command.key,
                              .action = command.action,
                              .completed = done,
                              .error = done ? "" : "sold out"};
      report.refused = refused;
      this->report({report});
    });
  };
  if (is_execute && row != nullptr) {
    const bool was_done = row->state == RowState::committed;
    world_.record_event(was_done ? Rare::step_already_completed : Rare::step_attempt_too_late);
    return database_.settle_step(key, was_done, report_step(was_done, !was_done && command.step->may_refuse));
  }
  if (is_execute && !faults_disabled_ && random_.chance(0.15)) {
    if (!command.step->may_refuse) return report_step(false, false)();
    return database_.settle_step(key, false, report_step(false, true));
  }
  if (!is_execute && row == nullptr) world_.record_event(Rare::step_compensated_before_start);
  database_.settle_step(key, is_execute, report_step(true, false));
}

void Participant::execute_as_transaction(const services::Command& command) {
  const bool is_compensation = command.action == txn::Action::compensate_step;
  if (is_compensation && !command.step->__isset.output) {
    world_.record_event(Rare::step_compensated_before_start);
    return report_result(command, true);
  }
  if (!is_compensation && !faults_disabled_ && random_.chance(0.1)) {
    services::Report refusal;
    refusal.xid = command.xid;
    refusal.key = command.key;
    refusal.action = command.action;
    refusal.error = "sold out";
    refusal.refused = command.step->may_refuse;
    return report({refusal});
  }
  begin_transaction(10, [this, command](const std::optional<txn::Xid>& xid) {
    if (!xid) return report_result(command, false);
    const auto listed = std::make_shared<std::vector<txn::Preparation>>();
    const auto on_reply = [this, command, xid = *xid, listed](const WorkReply& reply) {
      if (!reply.done) return report_result(command, false);
      listed->push_back(reply.preparation);
      if (listed->size() == 2) commit_step(command, xid, *listed);
    };
    for (const char* branch : {"one", "two"})
      work({.xid = *xid, .branch = *txn::BranchName::parse(branch)}, on_reply);
  });
}

void Participant::commit_step(const services::Command& command, const txn::Xid& xid,
                              const std::vector<txn::Preparation>& listed) {
  const services::StepKey& key = command.key.step();
  services::CommitRequest request{.xid = xid, .preparations = listed};
  request.step = {{command.xid, key.saga},
                  {key.step, command.action == txn::Action::compensate_step},
                  "\"committed\"",
                  xid};
  commit(request, timeouts_.request,
         [this, command, xid, listed](const std::optional<txn::Response>& response) {
           const txn::Verdict verdict = response ? response->verdict : txn::Verdict::unknown;
           if (verdict == txn::Verdict::rolled_back && response->reason == txn::Reason::step_obsolete)
             world_.record_event(Rare::step_transaction_obsolete);
           const bool is_final = verdict == txn::Verdict::committed || verdict == txn::Verdict::rolled_back ||
                                 verdict == txn::Verdict::invalid || verdict == txn::Verdict::forgotten;
           if (is_final || is_expired(xid)) return report_result(command, verdict == txn::Verdict::committed);
           after(jitter(random_, timeouts_.backoff),
                 [this, command, xid, listed] { commit_step(command, xid, listed); });
         });
}

}  // namespace vow::sim::coordinator
