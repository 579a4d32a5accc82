// Handlers for the calls in thrift/client.thrift. A handler is named after its call and runs on the loop with
// a validated request. It returns the response or passes it to `done` later. Its first parameter, or its
// class, selects the service that it receives.
#include "coordinator/api/calls/cluster_view.h"
#include "coordinator/api/calls/typed_call.h"
#include "thrift/gen/client/Coordinator.h"
#include "thrift/gen/client/calls.h"

namespace vow::api {
namespace {

using namespace services;

NodeId node_in(const std::string& text) { return NodeId(std::stoull(text)); }
sagas::SagaId saga_in(const std::string& text) {
  return sagas::parse_saga_id(text).value_or(sagas::SagaId());
}

template <class List, class Item>
List listed(const Coordinator& at, std::vector<Item> List::*as, std::vector<Item> items) {
  List list;
  list.node = to_string(at.node().self());
  list.leading = at.is_leading();
  list.*as = std::move(items);
  return list;
}

namespace handlers {

// Without a handler, the reading thread responds directly.
constexpr auto ping = nullptr;

// Sessions

Result<wire::SessionOpened, Problem> open_session(SessionApi& at, const wire::OpenSession& request) {
  OpenSession open{request.process, {}, static_cast<std::uint64_t>(request.owner)};
  for (const wire::Served& each : request.serves)
    open.serves.push_back({each.resource, static_cast<std::uint32_t>(each.weight)});
  for (const std::string& step : request.steps) open.serves.push_back({.resource = step});
  const auto opened = at.open_session(open);
  if (!opened) return Failure{opened.error()};
  wire::SessionOpened answer;
  answer.session = number(opened->session.value());
  answer.cell = opened->cell;
  answer.incarnation = static_cast<std::int32_t>(opened->incarnation);
  answer.term = number(opened->term.value());
  answer.clock_ms = number(opened->clock_ms);
  answer.expires_after_ms = opened->expires_after_ms;
  answer.timeout_s_max = opened->timeout_s_max;
  return answer;
}
wire::Done close_session(Coordinator& at, const wire::CloseSession& request) {
  if (at.is_leading()) at.sessions().close_session(session_in(request.session));
  return {};
}
constexpr auto poll = &SessionApi::poll;
wire::Done report(Coordinator& at, const Reports& request) {
  if (!at.is_leading()) return {};
  SessionApi& sessions = at.sessions();
  for (const Report& each : request.reports) sessions.report(request.session, each);
  return {};
}
auto find_deadlocks(SessionApi& at, wire::Waits request) {
  return at.find_deadlocks(session_in(request.session), std::move(request.waits));
}

// Transactions

Result<wire::Begun, Problem> begin_transaction(TxnApi& at, const wire::Begin& request) {
  const auto begun = at.begin(static_cast<std::uint32_t>(request.timeout_s));
  if (!begun) return Failure{begun.error()};
  wire::Begun answer;
  answer.xid = to_string(begun->xid);
  return answer;
}
constexpr auto enlist = &TxnApi::enlist, enlistments = enlist;
constexpr auto vote = &TxnApi::vote, votes = vote;
constexpr auto commit = &TxnApi::commit, commits = commit;
constexpr auto rollback = &TxnApi::rollback, rollbacks = rollback;
auto outcome(TxnApi& at, const Question& asked) { return at.outcome(asked.xid, asked.of, asked.asker); }
constexpr auto outcomes = outcome;

// Sagas

constexpr auto running_sagas = &SagaApi::running;
void add_step(SagaApi& at, wire::AddStep request, Done<wire::SagaStands> done) {
  sagas::AddStep added{saga_in(request.saga), static_cast<std::size_t>(request.place), {}};
  added.step.name = std::move(request.name);
  added.step.call = std::move(request.call);
  if (request.__isset.compensate)
    added.step.compensate = request.compensate == "none" ? "" : request.compensate;
  added.step.input = request.__isset.input ? std::move(request.input) : "null";
  added.step.is_pivot = request.pivot;
  at.add_step(std::move(added), static_cast<std::uint32_t>(request.wait_ms), std::move(done));
}
void end_saga(SagaApi& at, const wire::EndSaga& request, Done<wire::SagaStands> done) {
  const auto undo = request.__isset.undo ? std::optional(request.undo) : std::nullopt;
  at.end_saga(saga_in(request.saga), undo, std::move(done));
}
void await_saga(SagaApi& at, const wire::AwaitSaga& request, Done<wire::SagaStands> done) {
  at.await_saga(saga_in(request.saga), static_cast<std::uint32_t>(request.wait_ms), std::move(done));
}
auto list_sagas(Coordinator& at, const wire::ListSagas& request) {
  return listed(at, &wire::SagasShown::sagas,
                at.status().list_sagas({.state = request.state,
                                        .name = request.name,
                                        .limit = static_cast<std::size_t>(request.limit),
                                        .unfinished = request.unfinished,
                                        .after = saga_in(request.after)}));
}
Result<wire::SagaShown, Problem> show_saga(StatusApi& at, const wire::Saga& request) {
  if (auto shown = at.show(saga_in(request.saga))) return *std::move(shown);
  return reject(Code::not_found,
                fmt::format("saga {} not found on this node: it never started, or it finished long ago or "
                            "before the node started",
                            request.saga));
}
void act_on_saga(AdminApi& at, const wire::ActOnSaga& request, Done<void> done) {
  if (request.act == wire::SagaAct::try_again) return done(at.retry(saga_in(request.saga)));
  at.act(saga_in(request.saga),
         {.kind = static_cast<sagas::Act::Kind>(request.act),
          .output = request.output,
          .undoes = request.undone,
          .who = request.who,
          .why = request.why},
         request.step, std::move(done));
}

// Named locks

constexpr auto open_lease = &LockApi::open_lease;
constexpr auto renew_lease = &LockApi::renew_lease;
constexpr auto close_lease = &LockApi::close_lease;
constexpr auto acquire_lock = &LockApi::acquire_lock;
constexpr auto release_lock = &LockApi::release_lock;
constexpr auto revoke_lock = &LockApi::revoke_lock;
auto list_locks(Coordinator& at, const wire::ListLocks& request) {
  return listed(at, &wire::Locks::locks, at.status().list_locks(request));
}

// Status and history

constexpr auto show_status = &StatusApi::await_status;
constexpr auto list_samples = &StatusApi::samples;
void search_history(Coordinator& at, const wire::SearchHistory& request, Done<wire::History> done) {
  at.status().search(request,
                     [node = to_string(at.node().self()), done](Result<wire::History, Problem> found) {
                       if (found) found->node = node;
                       done(std::move(found));
                     });
}

// Administration

auto list_transactions(Coordinator& at, const wire::ListTransactions& request) {
  return listed(at, &wire::Transactions::transactions,
                at.status().list_transactions({.state = request.state,
                                               .resource = request.resource,
                                               .limit = static_cast<std::size_t>(request.limit),
                                               .unfinished = request.unfinished,
                                               .after = xid_in(request.after)}));
}
Result<wire::TransactionShown, Problem> show_transaction(Coordinator& at, const wire::Transaction& request) {
  if (auto shown = at.status().show(xid_in(request.xid))) return *std::move(shown);
  const std::string advice = at.is_leading() ? "it never began or is no longer retained"
                                             : "this node is not the leader";
  return reject(
      Code::not_found,
      fmt::format("no details for transaction {}: {}; query its outcome instead",
                  request.xid, advice));
}
auto list_sessions(Coordinator& at, const wire::Done&) {
  return listed(at, &wire::Sessions::sessions, at.status().list_sessions());
}
auto list_resources(Coordinator& at, const wire::Done&) {
  return listed(at, &wire::Resources::resources, at.status().list_resources());
}
auto show_cluster(Coordinator& at, const wire::Done&) { return view_cluster(at); }
auto show_versions(Coordinator& at, const wire::Done&) { return view_versions(at); }
auto retry_branches(AdminApi& at, const wire::Retry& request) { return at.retry(xid_in(request.xid)); }
void force(AdminApi& at, const wire::Force& request, Done<void> done) {
  at.force(xid_in(request.xid), *txn::BranchName::from(request.branch), request.committed,
           {.who = request.who, .why = request.why}, std::move(done));
}
void add_member(AdminApi& at, const wire::AddMember& request, Done<void> done) {
  at.add_member(node_in(request.node), {.peer = request.peer, .client = request.client, .http = request.http},
                std::move(done));
}
void promote_member(AdminApi& at, const wire::ChangeMember& request, Done<void> done) {
  at.promote_member(node_in(request.node), std::move(done));
}
void remove_member(AdminApi& at, const wire::ChangeMember& request, Done<void> done) {
  at.remove_member(node_in(request.node), std::move(done));
}
auto transfer_leadership(AdminApi& at, const wire::ChangeMember& request) {
  return at.transfer_leadership(node_in(request.node));
}

}  // namespace handlers

template <const Method& method, class Arguments, class Results, auto handler>
std::pair<std::string_view, Entry> entry() {
  using Typed = TypedCall<method, Arguments, Results, handler>;
  return {method.name, {method, Typed::from_thrift, Typed::from_json}};
}

}  // namespace

const std::unordered_map<std::string_view, Entry>& all_calls() {
#define VOW_ENTRY(name, ...) \
  entry<methods::name, wire::Coordinator_##name##_args, wire::Coordinator_##name##_result, handlers::name>(),
  static const std::unordered_map<std::string_view, Entry> all{VOW_CALLS(VOW_ENTRY)};
  return all;
}

}  // namespace vow::api
