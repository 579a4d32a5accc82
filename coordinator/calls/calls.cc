#include "coordinator/calls/calls.h"

#include <unordered_map>

#include "coordinator/calls/cluster_view.h"
#include "thrift/gen/client/Coordinator.h"

namespace vow::calls {
namespace {

using dispatch::Coordinator;
using dispatch::Problem;
template <class T>
using Outcome = Result<T, Problem>;

template <class T>
constexpr bool is_list = false;
template <class T>
constexpr bool is_list<std::vector<T>> = true;

template <class Arguments, class Result, class Function>
std::shared_ptr<Call> read(const Method& method, Protocol& from, Form form) {
  Arguments arguments;
  if (form == Form::message)
    arguments.read(&from);
  else if constexpr (!is_list<decltype(arguments.request)>)
    arguments.request.read(&from);
  if constexpr (is_list<decltype(arguments.request)>)
    return std::make_shared<BatchCall<Result, Function>>(method, arguments.request);
  else
    return std::make_shared<SingleCall<Result, Function>>(method, arguments.request);
}

template <class Arguments, class Result, class Function>
Entry entry(const char* name, Function) {
  return {Contract::of_clients().method(name), &read<Arguments, Result, Function>};
}

// Makes an entry with the types that Thrift has generated for the call of that name.
#define VOW_CALL(name, ...) \
  entry<wire::Coordinator_##name##_args, wire::Coordinator_##name##_result>(#name, __VA_ARGS__)

Coordinator::ForceDone tell_done(const Reply<wire::Done>& reply) {
  return [reply](const Outcome<void>& result) {
    reply(result ? Outcome<wire::Done>(wire::Done()) : Outcome<wire::Done>(Failure{result.error()}));
  };
}

NodeId node_in(const std::string& text) { return NodeId(std::stoull(text)); }

template <class List, class Item>
List listed(const Coordinator& at, std::vector<Item> List::*as, std::vector<Item> items) {
  List list;
  list.node = to_string(at.node().self());
  list.leading = at.is_leading();
  list.*as = std::move(items);
  return list;
}

Outcome<dispatch::TransactionShown> show(const Coordinator& at, const std::string& xid) {
  if (auto shown = at.show(xid_in(xid))) return *std::move(shown);
  const std::string advice = at.is_leading() ? "it may never have been begun, or be long forgotten"
                                             : "this node does not lead: the leader may know more";
  return Failure{
      Problem{.code = Problem::Code::not_found,
              .what = fmt::format("this node has nothing to show of {}: {}; ask for its outcome to "
                                  "learn what became of it",
                                  xid, advice),
              .leader = {}}};
}

Outcome<dispatch::SagaShown> show_saga(const Coordinator& at, const std::string& saga) {
  if (auto shown = at.show(*sagas::parse_saga_id(saga))) return *std::move(shown);
  return Failure{
      Problem{.code = Problem::Code::not_found,
              .what = fmt::format("this node knows no saga {}: it may never have begun, or have ended long "
                                  "ago or before this node was started",
                                  saga),
              .leader = {}}};
}

void act_on_saga(Coordinator& at, wire::ActOnSaga& request, Coordinator::ForceDone done) {
  const sagas::SagaId saga = *sagas::parse_saga_id(request.saga);
  if (request.act == wire::SagaAct::try_again) return done(at.retry(saga));
  at.act(saga,
         {.kind = static_cast<sagas::Act::Kind>(request.act),
          .output = std::move(request.output),
          .undoes = request.undone,
          .who = std::move(request.who),
          .why = std::move(request.why)},
         request.step, std::move(done));
}

Outcome<wire::Versions> versions(const Coordinator& at) {
  if (!at.is_leading())
    return Failure{Problem{.code = Problem::Code::ask_leader,
                           .what = "only the leader knows which records others understand",
                           .leader = at.leader().client}};
  wire::Versions all;
  const auto add = [&](NodeId node, std::uint32_t records) {
    wire::MemberVersion& member = all.members.emplace_back();
    member.node = to_string(node);
    member.records = records;
  };
  all.records = at.node().raft().configuration().version;
  add(at.node().self(), raft::Options().version);
  for (const raft::FollowerStatus& each : at.node().raft().status().followers) add(each.node, each.version);
  return all;
}

void add_step(Coordinator& at, wire::AddStep& request, const Reply<dispatch::SagaStands>& reply) {
  sagas::AddStep added{.saga = *sagas::parse_saga_id(request.saga),
                       .place = static_cast<std::size_t>(request.place),
                       .step = {}};
  added.step.name = std::move(request.name);
  added.step.call = std::move(request.call);
  if (request.__isset.compensate)
    added.step.compensate = request.compensate == "none" ? "" : request.compensate;
  added.step.input = request.__isset.input ? std::move(request.input) : "null";
  added.step.is_pivot = request.pivot;
  at.add_step(std::move(added), static_cast<std::uint32_t>(request.wait_ms), reply);
}

std::vector<Entry> all_calls() {
  const auto enlist = [](Coordinator& at, const txn::Enlistment& request) { return at.enlist(request); };
  const auto vote = [](Coordinator& at, const txn::Vote& request) { return at.vote(request); };
  const auto commit = [](Coordinator& at, dispatch::Commit& request, Reply<txn::Answer> reply) {
    at.commit(std::move(request), std::move(reply));
  };
  const auto rollback = [](Coordinator& at, dispatch::Rollback& request, Reply<txn::Answer> reply) {
    at.rollback(std::move(request), std::move(reply));
  };
  const auto outcome = [](Coordinator& at, const Question& request) {
    return at.outcome(request.xid, request.of, request.asker);
  };
  return {
      VOW_CALL(ping, [](Coordinator&, const wire::Nothing&) { return wire::Done(); }),

      VOW_CALL(open_session, [](Coordinator& at,
                                const dispatch::OpenSession& request) { return at.open_session(request); }),
      VOW_CALL(close_session,
               [](Coordinator& at, const wire::CloseSession& request) {
                 at.close_session(txn::SessionNumber(static_cast<std::uint64_t>(request.session)));
                 return wire::Done();
               }),
      VOW_CALL(poll, [](Coordinator& at, dispatch::Poll& request,
                        Reply<dispatch::Polled> reply) { at.poll(request, std::move(reply)); }),
      VOW_CALL(report,
               [](Coordinator& at, const Reports& request) {
                 for (const dispatch::Report& each : request.reports) at.report(request.session, each);
                 return wire::Done();
               }),
      VOW_CALL(find_deadlocks,
               [](Coordinator& at, wire::Waits& request) {
                 return at.find_deadlocks(txn::SessionNumber(static_cast<std::uint64_t>(request.session)),
                                          std::move(request.waits));
               }),

      VOW_CALL(running_sagas,
               [](Coordinator& at, const wire::Sagas& request) { return at.running(request); }),

      VOW_CALL(add_step, [](Coordinator& at, wire::AddStep& request,
                            Reply<dispatch::SagaStands> reply) { add_step(at, request, reply); }),
      VOW_CALL(end_saga,
               [](Coordinator& at, wire::EndSaga& request, Reply<dispatch::SagaStands> reply) {
                 at.end_saga(*sagas::parse_saga_id(request.saga),
                             request.__isset.undo ? std::optional(std::move(request.undo)) : std::nullopt,
                             std::move(reply));
               }),
      VOW_CALL(await_saga,
               [](Coordinator& at, wire::AwaitSaga& request, Reply<dispatch::SagaStands> reply) {
                 at.await_saga(*sagas::parse_saga_id(request.saga),
                               static_cast<std::uint32_t>(request.wait_ms), std::move(reply));
               }),

      VOW_CALL(open_lease, [](Coordinator& at, const wire::OpenLease& request,
                              Reply<wire::Lease> reply) { at.open_lease(request, std::move(reply)); }),
      VOW_CALL(renew_lease, [](Coordinator& at, const wire::OfLease& request,
                               Reply<wire::Lease> reply) { at.renew_lease(request, std::move(reply)); }),
      VOW_CALL(close_lease, [](Coordinator& at, const wire::OfLease& request,
                               Reply<wire::Done> reply) { at.close_lease(request, std::move(reply)); }),
      VOW_CALL(acquire_lock,
               [](Coordinator& at, const wire::AcquireLock& request, Reply<wire::LockAnswer> reply) {
                 at.acquire_lock(request, std::move(reply));
               }),
      VOW_CALL(release_lock, [](Coordinator& at, const wire::ReleaseLock& request,
                                Reply<wire::Done> reply) { at.release_lock(request, std::move(reply)); }),
      VOW_CALL(revoke_lock, [](Coordinator& at, const wire::RevokeLock& request,
                               Reply<wire::Done> reply) { at.revoke_lock(request, std::move(reply)); }),
      VOW_CALL(list_locks,
               [](Coordinator& at, const wire::ListLocks& request) {
                 return listed(at, &wire::Locks::locks, at.list_locks(request));
               }),

      VOW_CALL(begin_transaction,
               [](Coordinator& at, const wire::Begin& request) {
                 return at.begin(static_cast<std::uint32_t>(request.timeout_s));
               }),
      VOW_CALL(enlist, enlist),
      VOW_CALL(vote, vote),
      VOW_CALL(commit, commit),
      VOW_CALL(rollback, rollback),
      VOW_CALL(outcome, outcome),
      VOW_CALL(enlistments, enlist),
      VOW_CALL(votes, vote),
      VOW_CALL(commits, commit),
      VOW_CALL(rollbacks, rollback),
      VOW_CALL(outcomes, outcome),

      VOW_CALL(show_status, [](Coordinator& at, const wire::AwaitStatus& request,
                               Reply<wire::Status> reply) { at.status(request, std::move(reply)); }),
      VOW_CALL(list_samples,
               [](Coordinator& at, const wire::ListSamples& request) { return at.samples(request); }),
      VOW_CALL(list_transactions,
               [](Coordinator& at, const wire::ListTransactions& request) {
                 return listed(at, &wire::Transactions::transactions,
                               at.list({.state = request.state,
                                        .resource = request.resource,
                                        .limit = static_cast<std::size_t>(request.limit),
                                        .unfinished = request.unfinished,
                                        .after = txn::parse_xid(request.after).value_or(txn::Xid())}));
               }),
      VOW_CALL(show_transaction,
               [](Coordinator& at, const wire::Transaction& request) { return show(at, request.xid); }),
      VOW_CALL(list_sagas,
               [](Coordinator& at, const wire::ListSagas& request) {
                 return listed(
                     at, &wire::SagasShown::sagas,
                     at.sagas({.state = request.state,
                               .name = request.name,
                               .limit = static_cast<std::size_t>(request.limit),
                               .unfinished = request.unfinished,
                               .after = sagas::parse_saga_id(request.after).value_or(sagas::SagaId())}));
               }),
      VOW_CALL(show_saga,
               [](Coordinator& at, const wire::Saga& request) { return show_saga(at, request.saga); }),
      VOW_CALL(act_on_saga, [](Coordinator& at, wire::ActOnSaga& request,
                               Reply<wire::Done> reply) { act_on_saga(at, request, tell_done(reply)); }),
      VOW_CALL(search_history,
               [](Coordinator& at, const wire::SearchHistory& request, Reply<wire::History> reply) {
                 at.search(request,
                           [node = to_string(at.node().self()), reply](Outcome<wire::History> found) {
                             if (found) found->node = node;
                             reply(std::move(found));
                           });
               }),
      VOW_CALL(list_sessions,
               [](Coordinator& at, const wire::Nothing&) {
                 return listed(at, &wire::Sessions::sessions, at.sessions());
               }),
      VOW_CALL(list_resources,
               [](Coordinator& at, const wire::Nothing&) {
                 return listed(at, &wire::Resources::resources, at.resources());
               }),
      VOW_CALL(show_cluster, [](Coordinator& at, const wire::Nothing&) { return view_cluster(at); }),
      VOW_CALL(show_versions, [](Coordinator& at, const wire::Nothing&) { return versions(at); }),
      VOW_CALL(retry_branches,
               [](Coordinator& at, wire::Retry& request, Reply<wire::Done> reply) {
                 tell_done(reply)(at.retry(xid_in(request.xid)));
               }),
      VOW_CALL(force,
               [](Coordinator& at, wire::Force& request, Reply<wire::Done> reply) {
                 at.force(xid_in(request.xid), *txn::BranchName::from(request.branch), request.committed,
                          {.who = request.who, .why = request.why}, tell_done(reply));
               }),
      VOW_CALL(add_member,
               [](Coordinator& at, wire::AddMember& request, Reply<wire::Done> reply) {
                 at.add_member(node_in(request.node),
                               {.peer = request.peer, .client = request.client, .http = request.http},
                               tell_done(reply));
               }),
      VOW_CALL(promote_member,
               [](Coordinator& at, wire::ChangeMember& request, Reply<wire::Done> reply) {
                 at.promote_member(node_in(request.node), tell_done(reply));
               }),
      VOW_CALL(remove_member,
               [](Coordinator& at, wire::ChangeMember& request, Reply<wire::Done> reply) {
                 at.remove_member(node_in(request.node), tell_done(reply));
               }),
      VOW_CALL(transfer_leadership,
               [](Coordinator& at, wire::ChangeMember& request, Reply<wire::Done> reply) {
                 tell_done(reply)(at.transfer_leadership(node_in(request.node)));
               }),
  };
}

}  // namespace

const Entry* find_call(std::string_view name) {
  static const std::unordered_map<std::string_view, Entry> by_name = [] {
    std::unordered_map<std::string_view, Entry> made;
    for (const Entry& each : all_calls()) made.emplace(each.method.name, each);
    return made;
  }();
  const auto at = by_name.find(name);
  return at == by_name.end() ? nullptr : &at->second;
}

std::string came_to(const Call& call) {
  const auto problem = call.problem();
  if (!problem) return "done";
  return fmt::format("{}: {}", name(static_cast<Problem::Code>(problem->code)), problem->why);
}

wire::Problem problem_to_tell(const Coordinator& coordinator, const Problem& problem) {
  wire::Problem told = to_wire(problem);
  if (problem.code != Problem::Code::ask_leader && problem.code != Problem::Code::not_ready) return told;
  if (const std::string http = coordinator.leader().http; !http.empty()) told.__set_leader_http(http);
  return told;
}

wire::Problem ask_leader(const Coordinator& coordinator) {
  return problem_to_tell(coordinator, {.code = Problem::Code::ask_leader,
                                       .what = "only the leader can answer this: ask there",
                                       .leader = coordinator.leader().client});
}

wire::Answer answer_of(const wire::Problem& problem) {
  wire::Answer answer;
  switch (problem.code) {
    case wire::ProblemCode::ask_leader:
      answer.verdict = wire::Verdict::ask_leader;
      if (problem.__isset.leader) answer.__set_leader(problem.leader);
      return answer;
    case wire::ProblemCode::overloaded:
      answer.verdict = wire::Verdict::overloaded;
      return answer;
    case wire::ProblemCode::invalid:
      answer.verdict = wire::Verdict::invalid;
      answer.__set_why(problem.why);
      return answer;
    default:
      return answer;  // not known: ask again
  }
}

}  // namespace vow::calls
