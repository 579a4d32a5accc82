#include "coordinator/service/admin/admin_service.h"

#include <algorithm>

#include <fmt/format.h>

#include "coordinator/common/base/strings.h"
#include "coordinator/service/txn/txn_view.h"

namespace vow::services {
namespace {

Problem problem_of(raft::Refusal refusal, NodeId node) {
  using raft::Refusal;
  switch (refusal) {
    case Refusal::not_leader:
      return {Code::not_ready, "this node has just lost leadership; try again", {}};
    case Refusal::transferring:
      return {Code::not_ready, "leadership is being transferred to another node; try again", {}};
    case Refusal::overloaded:
      return {Code::overloaded, "too many changes wait to be replicated; try again later", {}};
    case Refusal::not_ready:
      return {Code::not_ready, "this leader has only just been elected; try again", {}};
    case Refusal::change_in_progress:
      return {Code::not_ready, "the previous change of members is not finished; try again", {}};
    case Refusal::learner_behind:
      return {Code::not_ready,
              fmt::format("node {} has not caught up yet; `vow cluster status` shows how far it is",
                          node.value()),
              {}};
    case Refusal::older_program:
      return {
          Code::not_ready,
          fmt::format("node {} runs an older program, which does not understand all records of this cell: "
                      "install the version that the others run, as `vow cluster versions` shows",
                      node.value()),
          {}};
    case Refusal::invalid:
      return {Code::invalid, "the cell would then have no voter, or too many members", {}};
    case Refusal::unchanged:
      return {Code::invalid, "the cell is already as requested", {}};
    case Refusal::unknown_node:
      return {Code::not_found, fmt::format("node {} is not a voter of this cell", node.value()), {}};
  }
  return {Code::invalid, "refused", {}};
}

// Why an act has no effect on a saga.
std::string_view why_not(sagas::Act::Kind act) {
  switch (act) {
    case sagas::Act::Kind::pause:
      return "it is paused already";
    case sagas::Act::Kind::resume:
      return "only a paused one can be resumed";
    case sagas::Act::Kind::turn_back:
      return "it has turned back already, or its pivot may have begun, from which on nothing is undone";
    case sagas::Act::Kind::skip:
      return "only a step that may be at work, or that waits to be undone, can be skipped";
    case sagas::Act::Kind::force:
      break;
  }
  return "it has ended";
}

Problem unknown_fate() {
  return {Code::unknown,
          "leadership was lost while the change was being replicated, so it may or may not have happened. "
          "Check before you repeat it",
          {}};
}

// Passes on the result of something that was to be replicated.
node::CommandDone tell(Done<void> done, NodeId node) {
  return [done = std::move(done), node](const node::CommandResult& result) {
    switch (result.outcome) {
      case node::Outcome::done:
        return done({});
      case node::Outcome::refused:
        return done(Failure{problem_of(*result.refusal, node)});
      case node::Outcome::unknown:
        return done(Failure{unknown_fate()});
    }
  };
}

Failure<Problem> no_such_saga(const sagas::SagaId& saga) {
  return reject(Code::not_found,
                fmt::format("saga {} does not run: it has ended, or never began", to_string(saga)));
}

raft::Membership membership_of(const raft::Configuration& configuration) {
  return {.voters = configuration.voters, .learners = configuration.learners};
}

}  // namespace

Result<void, Problem> AdminService::retry(const txn::Xid& xid) {
  if (leader_.delivery.retry(xid, leader_.monotonic_ms())) return {};
  return reject(Code::not_found,
                fmt::format("no branch of {} has an unfinished command", txn::to_string(xid)));
}

void AdminService::force(const txn::Xid& xid, txn::BranchName branch, bool committed, OperatorWord word,
                         Done<void> done) {
  const txn::Transaction* transaction = transactions_.open().find(xid);
  const bool ends = transaction != nullptr && (transaction->state == txn::State::committing ||
                                               transaction->state == txn::State::rolling_back);
  if (!ends)
    return done(
        reject(Code::not_found, fmt::format("{} is not decided yet, or all its branches are done: only a "
                                            "branch that cannot finish can be forced",
                                            txn::to_string(xid))));
  using Standing = txn::OpenBranch::Standing;
  const auto is_it = [&](const txn::OpenBranch& each) {
    const bool has_ended = each.standing == Standing::finished || each.standing == Standing::read_only ||
                           each.standing == Standing::refused;
    return each.preparation.branch == branch && !has_ended;
  };
  if (std::none_of(transaction->branches.begin(), transaction->branches.end(), is_it))
    return done(reject(Code::not_found,
                       fmt::format("{} has no unfinished branch {}", txn::to_string(xid), branch.view())));
  const txn::Force force{leader_.clock_ms(), xid, branch, committed, std::move(word.who),
                         std::move(word.why)};
  leader_.node.submit(Payload(machine::encode(force)), tell(std::move(done), NodeId()));
}

Result<void, Problem> AdminService::retry(const sagas::SagaId& saga) {
  if (leader_.machine.sagas().find(saga) == nullptr) return no_such_saga(saga);
  if (sagas_.retry(saga)) return {};
  return reject(Code::not_found,
                fmt::format("no step of saga {} waits for another attempt", to_string(saga)));
}

void AdminService::act(const sagas::SagaId& id, sagas::Act act, const std::string& step, Done<void> done) {
  const sagas::Saga* const saga = leader_.machine.sagas().find(id);
  if (saga == nullptr) return done(no_such_saga(id));
  const auto& steps = saga->definition().steps;
  const auto at =
      std::find_if(steps.begin(), steps.end(), [&](const sagas::Step& each) { return each.name == step; });
  const auto refuse = [&](std::string why) { done(reject(Code::invalid, std::move(why))); };
  if (act.kind == sagas::Act::Kind::skip) {
    if (at == steps.end()) return refuse(fmt::format("saga {} has no step {}", to_string(id), quoted(step)));
    act.step = static_cast<std::size_t>(at - steps.begin());
    if (const auto& by = saga->steps()[act.step].transaction)
      return refuse(fmt::format(
          "step {} is a transaction that is committed, and not all of its databases have confirmed that: "
          "`vow tx show {}` says which, and `vow tx resolve` ends a branch by hand",
          step, to_string(by->xid)));
    const bool has_turned_back = saga->state() == sagas::State::compensating;
    if (has_turned_back && !act.undoes)
      return refuse(
          fmt::format("saga {} has turned back, so step {} is to be undone: undo it by hand, and "
                      "then skip it as undone (--compensated)",
                      to_string(id), step));
    if (act.undoes && !has_turned_back)
      return refuse(
          fmt::format("saga {} has not turned back, so step {} cannot count as undone", to_string(id), step));
  }
  act.at_ms = leader_.clock_ms();
  // Tried on a copy, so that whoever asks is told why it cannot be.
  if (!sagas::Saga(*saga).act(act))
    return refuse(fmt::format("saga {} is {}{}, so this cannot be: {}", to_string(id), name(saga->state()),
                              saga->is_paused() ? " and paused" : "", why_not(act.kind)));
  const auto told = [done = std::move(done)](const node::CommandResult& result) {
    const bool came_too_late = result.outcome == node::Outcome::done && result.answer == no_effect;
    if (!came_too_late) return tell(done, NodeId())(result);
    done(reject(Code::invalid,
                "the saga has gone on meanwhile, so this has changed nothing: look "
                "at it again"));
  };
  leader_.node.submit(Payload(machine::encode(sagas::Acted{id, std::move(act)})), told);
}

void AdminService::add_member(NodeId node, MemberAddresses addresses, Done<void> done) {
  raft::Membership wanted = membership_of(leader_.node.raft().configuration());
  if (wanted.voters.contains(node) || wanted.learners.contains(node))
    return done(Failure{problem_of(raft::Refusal::unchanged, node)});
  wanted.learners.insert(node);
  // All members must know the new member's addresses before anyone sends it something.
  set_addresses(node, addresses);
  leader_.node.change_membership(wanted, tell(std::move(done), node));
}

void AdminService::promote_member(NodeId node, Done<void> done) {
  raft::Membership wanted = membership_of(leader_.node.raft().configuration());
  if (wanted.learners.erase(node) == 0)
    return done(reject(Code::not_found,
                       fmt::format("node {} is not a learner of this cell; add it first", node.value())));
  wanted.voters.insert(node);
  leader_.node.change_membership(wanted, tell(std::move(done), node));
}

void AdminService::remove_member(NodeId node, Done<void> done) {
  raft::Membership wanted = membership_of(leader_.node.raft().configuration());
  if (wanted.voters.erase(node) + wanted.learners.erase(node) == 0)
    return done(reject(Code::not_found, fmt::format("node {} is not a member of this cell", node.value())));
  leader_.node.change_membership(wanted, tell(std::move(done), node));
}

void AdminService::set_addresses(NodeId node, const MemberAddresses& addresses) {
  const auto known = leader_.machine.members().find(node);
  if (known != leader_.machine.members().end() && known->second == addresses) return;
  leader_.propose(machine::Command(machine::Describe{node, addresses}));
}

Result<void, Problem> AdminService::transfer_leadership(NodeId to) {
  if (const auto astray_ms = leader_.node.clock_astray_ms(to))
    return reject(
        Code::not_ready,
        fmt::format("the clock of node {} is {} most members' clocks: repair its time synchronisation first",
                    to.value(), distance(*astray_ms)));
  const auto taken = leader_.node.transfer_leadership(to);
  if (!taken) return Failure{problem_of(taken.error(), to)};
  return {};
}

}  // namespace vow::services
