// Saga steps, executed as the SDK does: either locally, with a database row that makes the step idempotent,
// or as a distributed transaction, of which the coordinator commits at most one.
#include <fmt/format.h>

#include "tests/sim/coordinator/participant.h"

namespace vow::sim::coordinator {

void Participant::carry_out_step(const services::Command& command) {
  if (command.resource.ends_with("/transaction")) return do_as_transaction(command);
  const BranchKey key = key_of(command);
  const Row* const row = database_.find(key);
  const bool is_to_do = command.action == txn::Action::do_step;
  const auto tell_step = [this, command](bool done, bool refused) {
    return mine([this, command, done, refused] {
      services::Report report{.xid = command.xid,
                              .key = command.key,
                              .action = command.action,
                              .done = done,
                              .error = done ? "" : "sold out"};
      report.refused = refused;
      this->report({report});
    });
  };
  if (is_to_do && row != nullptr) {
    const bool was_done = row->standing == Standing::committed;
    world_.happened(was_done ? Rare::step_found_done : Rare::step_came_too_late);
    return database_.settle_step(key, was_done, tell_step(was_done, !was_done && command.step->may_refuse));
  }
  if (is_to_do && !behaves_ && random_.chance(0.15)) {
    if (!command.step->may_refuse) return tell_step(false, false)();
    return database_.settle_step(key, false, tell_step(false, true));
  }
  if (!is_to_do && row == nullptr) world_.happened(Rare::step_undone_unseen);
  database_.settle_step(key, is_to_do, tell_step(true, false));
}

void Participant::do_as_transaction(const services::Command& command) {
  const bool undoes = command.action == txn::Action::undo_step;
  if (undoes && !command.step->output) {
    world_.happened(Rare::step_undone_unseen);
    return tell(command, true);
  }
  if (!undoes && !behaves_ && random_.chance(0.1)) {
    services::Report refusal;
    refusal.xid = command.xid;
    refusal.key = command.key;
    refusal.action = command.action;
    refusal.error = "sold out";
    refusal.refused = command.step->may_refuse;
    return report({refusal});
  }
  begin_transaction(10, [this, command](const std::optional<txn::Xid>& xid) {
    if (!xid) return tell(command, false);
    const auto named = std::make_shared<std::vector<txn::Preparation>>();
    const auto worked = [this, command, xid = *xid, named](const WorkReply& reply) {
      if (!reply.done) return tell(command, false);
      named->push_back(reply.preparation);
      if (named->size() == 2) commit_step(command, xid, *named);
    };
    for (const char* branch : {"one", "two"})
      work({.xid = *xid, .branch = *txn::BranchName::from(branch)}, worked);
  });
}

void Participant::commit_step(const services::Command& command, const txn::Xid& xid,
                              const std::vector<txn::Preparation>& named) {
  const services::StepKey& key = command.key.step();
  services::Commit asked{.xid = xid, .named = named};
  asked.step = {
      {command.xid, key.saga}, {key.step, command.action == txn::Action::undo_step}, "\"committed\"", xid};
  commit(asked, habits_.patience, [this, command, xid, named](const std::optional<txn::Answer>& answer) {
    const txn::Verdict verdict = answer ? answer->verdict : txn::Verdict::unknown;
    if (verdict == txn::Verdict::rolled_back && answer->reason == txn::Reason::step_not_wanted)
      world_.happened(Rare::step_transaction_refused);
    const bool is_final = verdict == txn::Verdict::committed || verdict == txn::Verdict::rolled_back ||
                          verdict == txn::Verdict::invalid || verdict == txn::Verdict::forgotten;
    if (is_final || is_past(xid)) return tell(command, verdict == txn::Verdict::committed);
    after(around(random_, habits_.retry), [this, command, xid, named] { commit_step(command, xid, named); });
  });
}

}  // namespace vow::sim::coordinator
