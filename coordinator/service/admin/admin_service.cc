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
      return {Code::not_ready, "leadership was lost; retry the request", {}};
    case Refusal::transferring:
      return {Code::not_ready, "leadership is being transferred to another node; retry the request", {}};
    case Refusal::overloaded:
      return {Code::overloaded, "too many proposals are pending; retry later", {}};
    case Refusal::not_ready:
      return {Code::not_ready, "the new leader is not ready yet; retry the request", {}};
    case Refusal::change_in_progress:
      return {Code::not_ready, "another membership change is in progress; retry later", {}};
    case Refusal::learner_behind:
      return {Code::not_ready,
              fmt::format("node {} has not caught up yet; `vow cluster status` shows its progress",
                          node.value()),
              {}};
    case Refusal::older_program:
      return {
          Code::not_ready,
          fmt::format("node {} runs an older version that cannot read all records of this cluster; "
                      "upgrade it to the version of the other members (see `vow cluster versions`)",
                      node.value()),
          {}};
    case Refusal::invalid:
      return {Code::invalid, "the change would leave the cluster with no voters or too many members", {}};
    case Refusal::unchanged:
      return {Code::invalid, "the cluster already has the requested configuration", {}};
    case Refusal::unknown_node:
      return {Code::not_found, fmt::format("node {} is not a voter of this cluster", node.value()), {}};
  }
  return {Code::invalid, "the request was rejected", {}};
}

// Explains why an admin action has no effect on a saga.
std::string_view why_not(sagas::Act::Kind act) {
  switch (act) {
    case sagas::Act::Kind::pause:
      return "it is already paused";
    case sagas::Act::Kind::resume:
      return "only a paused saga can be resumed";
    case sagas::Act::Kind::turn_back:
      return "it is already aborted, or its pivot step may have started";
    case sagas::Act::Kind::skip:
      return "only a step that may be running or awaits compensation can be skipped";
    case sagas::Act::Kind::force:
      break;
  }
  return "it has already finished";
}

Problem unknown_fate() {
  return {Code::unknown,
          "leadership was lost while the change was being replicated, so it may or may not have been applied; "
          "check the current state before retrying",
          {}};
}

// Adapts `done` to receive the result of a proposal.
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
                fmt::format("saga {} is not running: it has finished or never started", to_string(saga)));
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
        reject(Code::not_found, fmt::format("{} is undecided or already finished: only a "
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
                fmt::format("no step of saga {} is waiting for a retry", to_string(saga)));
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
          "step {} is a committed transaction with unconfirmed branches; "
          "`vow tx show {}` lists them, and `vow tx resolve` resolves one manually",
          step, to_string(by->xid)));
    const bool has_turned_back = saga->state() == sagas::State::compensating;
    if (has_turned_back && !act.undoes)
      return refuse(
          fmt::format("saga {} is aborted, so step {} must be compensated; compensate it manually, "
                      "then skip it with --compensated",
                      to_string(id), step));
    if (act.undoes && !has_turned_back)
      return refuse(
          fmt::format("saga {} is not aborted, so step {} cannot be marked as compensated", to_string(id), step));
  }
  act.at_ms = leader_.clock_ms();
  // Dry run on a copy, so that the caller learns why the action is rejected.
  if (!sagas::Saga(*saga).act(act))
    return refuse(fmt::format("saga {} is {}{}, so this action is not allowed: {}", to_string(id), name(saga->state()),
                              saga->is_paused() ? " and paused" : "", why_not(act.kind)));
  const auto told = [done = std::move(done)](const node::CommandResult& result) {
    const bool came_too_late = result.outcome == node::Outcome::done && result.answer == no_effect;
    if (!came_too_late) return tell(done, NodeId())(result);
    done(reject(Code::invalid,
                "the action had no effect because the saga changed concurrently; "
                "check its current state"));
  };
  leader_.node.submit(Payload(machine::encode(sagas::Acted{id, std::move(act)})), told);
}

void AdminService::add_member(NodeId node, MemberAddresses addresses, Done<void> done) {
  raft::Membership wanted = membership_of(leader_.node.raft().configuration());
  if (wanted.voters.contains(node) || wanted.learners.contains(node))
    return done(Failure{problem_of(raft::Refusal::unchanged, node)});
  wanted.learners.insert(node);
  // Members must know the new member's addresses before they send it messages.
  set_addresses(node, addresses);
  leader_.node.change_membership(wanted, tell(std::move(done), node));
}

void AdminService::promote_member(NodeId node, Done<void> done) {
  raft::Membership wanted = membership_of(leader_.node.raft().configuration());
  if (wanted.learners.erase(node) == 0)
    return done(reject(Code::not_found,
                       fmt::format("node {} is not a learner of this cluster; add it first", node.value())));
  wanted.voters.insert(node);
  leader_.node.change_membership(wanted, tell(std::move(done), node));
}

void AdminService::remove_member(NodeId node, Done<void> done) {
  raft::Membership wanted = membership_of(leader_.node.raft().configuration());
  if (wanted.voters.erase(node) + wanted.learners.erase(node) == 0)
    return done(reject(Code::not_found, fmt::format("node {} is not a member of this cluster", node.value())));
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
        fmt::format("the clock of node {} is {} most members' clocks; fix its time synchronization first",
                    to.value(), distance(*astray_ms)));
  const auto taken = leader_.node.transfer_leadership(to);
  if (!taken) return Failure{problem_of(taken.error(), to)};
  return {};
}

}  // namespace vow::services
