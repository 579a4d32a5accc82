// Handlers for the calls in thrift/client.thrift. A handler is named after its call and runs on the loop with
// a validated request. It returns the response or passes it to `done` later. Its first parameter, or its
// class, selects the service that it receives. It may declare a `const RequestContext&` after the request.
#include <algorithm>
#include <cctype>

#include "common/base/endpoint.h"
#include "coordinator/api/calls/cluster_view.h"
#include "coordinator/api/calls/typed_call.h"
#include "coordinator/node/node.h"
#include "coordinator/service/types/routes.h"
#include "thrift/gen/client/Coordinator.h"
#include "thrift/gen/client/calls.h"

namespace vow::api {
namespace {

using namespace services;

NodeId to_node_id(const std::string& text) { return NodeId(std::stoull(text)); }
// Returns the form in which nodes advertise their peer address. `text` must be a valid address.
std::string to_peer_address(const std::string& text) {
  std::string address = to_string(*parse_endpoint(text));
  for (char& c : address) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return address;
}

sagas::SagaId to_saga_id(const std::string& text) {
  return sagas::parse_saga_id(text).value_or(sagas::SagaId());
}

template <class List, class Item>
List make_list(const Coordinator& coordinator, std::vector<Item> List::* field, std::vector<Item> items) {
  List list;
  list.node = to_string(coordinator.node().self());
  list.is_leader = coordinator.is_leader();
  list.*field = std::move(items);
  return list;
}

template <class List, class Item>
List make_page(const Coordinator& coordinator, std::vector<Item> List::* field, Page<Item> page) {
  const std::string next = page.next;
  List list = make_list<List, Item>(coordinator, field, std::move(page));
  if (!next.empty()) list.__set_next_cursor(next);
  return list;
}

wire::GrantInfo to_grant_info(const access::Grant& grant, access::Roles roles) {
  wire::GrantInfo info;
  info.principal = grant.principal;
  for (const access::Role role : access::all_roles)
    if ((roles & bit(role)) != 0) info.roles.emplace_back(name(role));
  info.serves = grant.serves;
  info.uses = grant.uses;
  info.managed = grant.is_managed;
  return info;
}

wire::TokenInfo to_token_info(const access::Token& token) {
  wire::TokenInfo info;
  info.id = token.id;
  info.principal = token.principal;
  info.created_ms = number(token.created_ms);
  info.expiry_ms = number(token.expiry_ms);
  return info;
}

// The last route can receive the commands of any resource, so it needs a right of its own.
void add_routes(const wire::RegisteredParticipant& participant, OpenSessionRequest& open) {
  open.participant_id = static_cast<std::uint64_t>(participant.connection_id);
  for (const std::string& resource : participant.resources) {
    open.resources.push_back({.resource = route_name(participant.application, resource)});
    open.resources.push_back({.resource = route_name(any_route, resource)});
  }

  const std::string last_resort = route_name(participant.application, any_route);
  if (participant.is_last_resort && (!open.caller || open.caller->grant->may_serve(last_resort)))
    open.resources.push_back({.resource = last_resort});
}

// Steps, sagas as code and the routes of a registered participant are all served as resources.
OpenSessionRequest to_open_request(const wire::OpenSessionRequest& request, const RequestContext& context) {
  OpenSessionRequest open{request.process, {}};
  if (context.caller && context.caller->grant) open.caller = context.caller;
  if (request.__isset.known_epoch) open.known_epoch = request.known_epoch;
  open.superseded_incarnations = request.superseded_incarnations;
  open.is_agent = request.is_agent;
  open.is_stateless = request.is_stateless && !request.is_agent;
  open.is_optional = request.is_optional;

  for (const wire::ServedResource& item : request.resources)
    open.resources.push_back({item.resource, static_cast<std::uint32_t>(item.weight)});
  for (const std::string& step : request.steps) open.resources.push_back({.resource = step});
  for (const std::string& saga : request.sagas)
    open.resources.push_back({.resource = services::saga_resource(saga)});

  if (request.__isset.participant) {
    add_routes(request.participant, open);
    if (context.caller) open.host = context.caller->host();
  }
  return open;
}

wire::OpenSessionResponse to_open_response(const OpenSessionResponse& opened) {
  wire::OpenSessionResponse response;
  response.session = number(opened.session.value());
  response.cluster_id = opened.cluster_id;
  response.incarnation = static_cast<std::int32_t>(opened.incarnation);
  response.term = number(opened.term.value());
  response.clock_ms = number(opened.clock_ms);
  response.expires_after_ms = opened.expires_after_ms;
  response.max_timeout_s = opened.max_timeout_s;
  response.epoch = static_cast<std::int32_t>(opened.epoch);
  response.superseded_incarnations.assign(opened.superseded_incarnations.begin(),
                                          opened.superseded_incarnations.end());
  response.home_cluster_id = opened.home_cluster_id;
  response.drained = opened.drained;
  response.supports_stateless_sharing = true;
  response.supports_late_votes = true;
  return response;
}

namespace handlers {

// Without a handler, the reading thread responds directly.
constexpr auto ping = nullptr;
constexpr auto authenticate = nullptr;

// Sessions

Result<wire::OpenSessionResponse, Error> open_session(SessionApi& service,
                                                      const wire::OpenSessionRequest& request,
                                                      const RequestContext& context) {
  const auto opened = service.open_session(to_open_request(request, context));
  if (!opened) return Failure{opened.error()};
  return to_open_response(*opened);
}

wire::Empty close_session(Coordinator& coordinator, const wire::CloseSessionRequest& request) {
  if (coordinator.is_leader()) coordinator.sessions().close_session(to_session(request.session));
  return {};
}

constexpr auto poll = &SessionApi::poll;

wire::Empty report(Coordinator& coordinator, const Reports& request) {
  if (!coordinator.is_leader()) return {};
  SessionApi& sessions = coordinator.sessions();
  for (const Report& item : request.reports) sessions.report(request.session, item);
  return {};
}

auto find_deadlocks(SessionApi& service, wire::FindDeadlocksRequest request) {
  return service.find_deadlocks(to_session(request.session), std::move(request.waits));
}

constexpr auto reconcile = &SessionApi::reconcile;
constexpr auto check_database = &SessionApi::check_database;

// Transactions

Result<wire::BeginResponse, Error> begin_transaction(TxnApi& service, const wire::BeginRequest& request,
                                                     const RequestContext& context) {
  const auto begun = service.begin(static_cast<std::uint32_t>(request.timeout_s),
                                   context.caller ? context.caller->owner() : "");
  if (!begun) return Failure{begun.error()};
  wire::BeginResponse response;
  response.xid = to_string(begun->xid);
  return response;
}

constexpr auto enlist = &TxnApi::enlist, enlistments = enlist;
constexpr auto vote = &TxnApi::vote, votes = vote;
constexpr auto commit = &TxnApi::commit, commits = commit;
constexpr auto rollback = &TxnApi::rollback, rollbacks = rollback;

auto outcome(TxnApi& service, const OutcomeQuery& request) {
  return service.outcome(request.xid, request.preparation, request.caller);
}

constexpr auto outcomes = outcome;
constexpr auto completions = &TxnApi::completions;

// Registered transactions

constexpr auto begin_registered = &RegisteredApi::begin_registered;
constexpr auto register_branch = &RegisteredApi::register_branch;
constexpr auto update_branch = &RegisteredApi::update_branch;
constexpr auto query_rows = &RegisteredApi::query_rows;
constexpr auto conclude = &RegisteredApi::conclude;
constexpr auto registered_status = &RegisteredApi::registered_status;
constexpr auto undo_retention = &RegisteredApi::undo_retention;

// Sagas

constexpr auto add_step = &SagaApi::add_step;
constexpr auto end_saga = &SagaApi::end_saga;
constexpr auto start_saga = &SagaStartApi::start_saga;
constexpr auto signal_saga = &SagaStartApi::signal_saga, signal_saga_by_key = signal_saga;

void await_saga(SagaApi& service, const wire::AwaitSagaRequest& request, Callback<wire::SagaStatus> done) {
  service.await_saga(to_saga_id(request.saga), static_cast<std::uint32_t>(request.wait_ms), std::move(done));
}

auto list_sagas(Coordinator& coordinator, const wire::ListSagasRequest& request) {
  const Cursor cursor = parse_cursor(request.after);
  const SagaFilter filter{.state = request.state,
                          .name = request.name,
                          .limit = static_cast<std::size_t>(request.limit),
                          .unfinished = request.unfinished,
                          .after = to_saga_id(cursor.id),
                          .label = request.label,
                          .key = request.key,
                          .section = cursor.section};
  return make_page(coordinator, &wire::ListSagasResponse::sagas, coordinator.status().list_sagas(filter));
}

Result<wire::SagaInfo, Error> show_saga(StatusApi& service, const wire::ShowSagaRequest& request) {
  if (auto info = service.show(to_saga_id(request.saga))) return *std::move(info);
  return reject(Code::not_found,
                fmt::format("saga {} not found on this node: it never started, or it finished long ago or "
                            "before the node started",
                            request.saga));
}

// Returns true for a restored saga in recovery mode. A step that ran as a transaction after the backup may then
// still have prepared branches. Its effects are invisible until they commit, so the step would be repeated.
bool awaits_recovery(Coordinator& coordinator, const sagas::SagaId& id) {
  const auto saga = coordinator.status().show(id);
  return saga && saga->suspended && coordinator.restore().show_recovery({}).recovering;
}

// Returns true for a restored saga that may have passed its pivot in the lost history, which only an operator
// can rule out. A saga as code may have added its pivot there.
bool may_have_lost_pivot(Coordinator& coordinator, const sagas::SagaId& id) {
  const auto saga = coordinator.status().show(id);
  if (!saga || !saga->suspended) return false;
  return saga->is_code || std::ranges::any_of(saga->steps, &wire::StepInfo::pivot);
}

void manage_saga(Coordinator& coordinator, const wire::ManageSagaRequest& request, Callback<void> done) {
  if (awaits_recovery(coordinator, to_saga_id(request.saga))) {
    return done(
        reject(Code::invalid,
               "the saga was restored, and its steps may have transactions that are still in doubt, so a "
               "step could run twice; run `vow recover resolve` and `vow recover finish`, and then inspect "
               "the saga again"));
  }

  const bool is_unconfirmed_abort = request.action == wire::SagaAction::abort && !request.pivot_not_committed;
  if (is_unconfirmed_abort && may_have_lost_pivot(coordinator, to_saga_id(request.saga))) {
    return done(reject(
        Code::invalid,
        "the saga was restored, and its pivot may have committed after the backup; check that with "
        "`vow recover list` and in the pivot's service. If it has, skip the completed steps and resume "
        "the saga. If not, run `vow saga abort --pivot-not-committed`"));
  }

  AdminApi& service = coordinator.admin();
  if (request.action == wire::SagaAction::retry_now) return done(service.retry(to_saga_id(request.saga)));
  service.manage_saga(to_saga_id(request.saga),
                      {.kind = static_cast<sagas::AdminAction::Kind>(request.action),
                       .output = request.output,
                       .compensation = request.compensated,
                       .operator_name = request.operator_name,
                       .reason = request.reason},
                      request.step, std::move(done));
}

// Holds

constexpr auto acquire_hold = &HoldApi::acquire_hold;
constexpr auto release_hold = &HoldApi::release_hold;

// Named locks

constexpr auto open_lease = &LockApi::open_lease;
constexpr auto renew_lease = &LockApi::renew_lease;
constexpr auto close_lease = &LockApi::close_lease;
constexpr auto acquire_lock = &LockApi::acquire_lock;
constexpr auto release_lock = &LockApi::release_lock;
constexpr auto revoke_lock = &LockApi::revoke_lock;

auto list_locks(Coordinator& coordinator, const wire::ListLocksRequest& request) {
  auto list =
      make_page(coordinator, &wire::ListLocksResponse::locks, coordinator.status().list_locks(request));
  if (request.after.empty()) list.row_locks = coordinator.status().list_row_locks(request);
  return list;
}

// Status and history

constexpr auto show_status = &StatusApi::await_status;
constexpr auto list_samples = &StatusApi::samples;

void search_history(Coordinator& coordinator, const wire::SearchHistoryRequest& request,
                    const Callback<wire::SearchHistoryResponse>& done) {
  const auto add_node = [node = to_string(coordinator.node().self()),
                         done](Result<wire::SearchHistoryResponse, Error> found) {
    if (found) found->node = node;
    done(std::move(found));
  };
  coordinator.status().search(request, with_context(done.context(), add_node));
}

// Administration

auto list_transactions(Coordinator& coordinator, const wire::ListTransactionsRequest& request) {
  const txn::Xid first_attempt = to_xid(std::string(first_attempt_xid(request.label)));
  const Cursor cursor = parse_cursor(request.after);
  const TransactionFilter filter{.state = request.state,
                                 .resource = request.resource,
                                 .limit = static_cast<std::size_t>(request.limit),
                                 .unfinished = request.unfinished,
                                 .after = to_saga_id(cursor.id).xid,
                                 .label = request.label,
                                 .first_attempt = first_attempt,
                                 .section = cursor.section};
  return make_page(coordinator, &wire::ListTransactionsResponse::transactions,
                   coordinator.status().list_transactions(filter));
}

Result<wire::TransactionInfo, Error> show_transaction(Coordinator& coordinator,
                                                      const wire::ShowTransactionRequest& request) {
  if (auto info = coordinator.status().show(to_xid(request.xid))) return *std::move(info);
  const std::string cause =
      coordinator.is_leader() ? "it never began or is no longer retained" : "this node is not the leader";
  return reject(Code::not_found, fmt::format("no details for transaction {}: {}; query its outcome instead",
                                             request.xid, cause));
}

auto list_sessions(Coordinator& coordinator, const wire::Empty&) {
  return make_list(coordinator, &wire::ListSessionsResponse::sessions, coordinator.status().list_sessions());
}

auto list_resources(Coordinator& coordinator, const wire::Empty&) {
  return make_list(coordinator, &wire::ListResourcesResponse::resources,
                   coordinator.status().list_resources());
}

auto show_cluster(Coordinator& coordinator, const wire::Empty&) {
  wire::ClusterInfo cluster = view_cluster(coordinator);
  coordinator.status().describe_cluster(cluster);
  return cluster;
}

auto show_versions(Coordinator& coordinator, const wire::Empty&) { return view_versions(coordinator); }
auto retry_branches(AdminApi& service, const wire::RetryRequest& request) {
  return service.retry(to_xid(request.xid));
}

void admin_rollback(TxnApi& service, const wire::AdminRollbackRequest& request, OutcomeCallback done) {
  constexpr std::size_t max_reason_bytes = 500;
  const std::string reason = fmt::format("operator {}: {}", request.operator_name, request.reason);
  service.rollback({.xid = to_xid(request.xid), .reason = reason.substr(0, max_reason_bytes)},
                   std::move(done));
}

// Rejects a branch that is known to be prepared. Forcing it would let the decision and the markers of the other
// branches expire, and recovery could still commit it on top of a manual repair.
void force_branch(Coordinator& coordinator, const wire::ForceBranchRequest& request, Callback<void> done) {
  const auto transaction = coordinator.status().show(to_xid(request.xid)).value_or(wire::TransactionInfo());
  for (const wire::BranchInfo& branch : transaction.branches) {
    if (branch.branch != request.branch || !branch.still_prepared) continue;
    return done(
        reject(Code::invalid,
               fmt::format("branch {} is still prepared in {}, and this action does not change the "
                           "database; fix the error that `vow tx show {}` reports, or finish the branch "
                           "there and retry after the next recovery scan",
                           branch.branch, branch.resource, request.xid)));
  }

  coordinator.transactions().force_branch(request, std::move(done));
}

void retire_resource(AdminApi& service, const wire::ResourceRequest& request, Callback<void> done) {
  service.retire_resource(request.resource, std::move(done));
}

constexpr auto adopt_database = &AdminApi::adopt_database;

void acknowledge_findings(AdminApi& service, const wire::ResourceRequest& request, Callback<void> done) {
  service.acknowledge_findings(request.resource, std::move(done));
}

// The loop runs only once the node has a cluster. Before that, the HTTP server passes the call to discovery.
wire::Empty init_cluster(Coordinator&, const wire::AdminRequest&) { return {}; }
void set_members(AdminApi& service, const wire::SetMembersRequest& request, Callback<void> done) {
  machine::DeclareMembers declared;
  for (const std::string& address : request.voters) declared.voters.push_back(to_peer_address(address));
  for (const std::string& address : request.standbys) declared.standbys.push_back(to_peer_address(address));
  service.set_members(std::move(declared), std::move(done));
}

void add_member(AdminApi& service, const wire::AddMemberRequest& request, Callback<void> done) {
  service.add_member(to_node_id(request.node), to_peer_address(request.peer), std::move(done));
}

auto transfer_leadership(AdminApi& service, const wire::TransferLeadershipRequest& request) {
  return service.transfer_leadership(to_node_id(request.node));
}

void drain_cluster(AdminApi& service, const wire::AdminRequest&, Callback<void> done) {
  service.set_drained(true, std::move(done));
}

void activate_cluster(AdminApi& service, const wire::AdminRequest&, Callback<void> done) {
  service.set_drained(false, std::move(done));
}

void finalize_cluster(AdminApi& service, const wire::AdminRequest&, Callback<void> done) {
  service.finalize(std::move(done));
}

// Backup and recovery

constexpr auto save_snapshot = &StatusApi::save_snapshot;
constexpr auto read_snapshot = &StatusApi::read_snapshot;
constexpr auto record_backup = &RestoreApi::record_backup;
constexpr auto show_recovery = &RestoreApi::show_recovery;
constexpr auto force_outcome = &RestoreApi::force_outcome;
constexpr auto list_forced_outcomes = &RestoreApi::list_forced_outcomes;
constexpr auto finish_recovery = &RestoreApi::finish_recovery;

// Access control

wire::CallerInfo show_caller(Coordinator&, const wire::Empty&, const RequestContext& context) {
  const Caller& caller = *context.caller;
  wire::CallerInfo info;
  info.authenticated = caller.grant != nullptr;
  info.grant = caller.grant ? to_grant_info(*caller.grant, caller.grant->effective_roles())
                            : to_grant_info({caller.principal, 0, {"*"}, {"*"}}, ~access::Roles{0});
  info.token_id = caller.token_id;
  info.expiry_ms = number(caller.expiry_ms);
  return info;
}

void set_grant(AdminApi& service, const wire::SetGrantRequest& request, Callback<void> done) {
  access::Grant grant{request.principal, 0, request.serves, request.uses, request.managed};
  for (const std::string& role : request.roles) grant.roles |= bit(*access::parse_role(role));
  service.change_access(std::move(grant), std::move(done));
}

void remove_grant(AdminApi& service, const wire::RemoveGrantRequest& request, Callback<void> done) {
  service.change_access(access::RemoveGrant{request.principal}, std::move(done));
}

wire::ListGrantsResponse list_grants(const AccessApi& service, const wire::Empty&) {
  wire::ListGrantsResponse list;
  for (const auto& [principal, grant] : service.table().grants())
    list.grants.push_back(to_grant_info(*grant, grant->roles));
  for (const std::string& name : service.configured_admins()) list.admins.push_back("cert:" + name);
  return list;
}

void create_token(AdminApi& service, const wire::CreateTokenRequest& request,
                  Callback<wire::CreateTokenResponse> done) {
  NewToken created = generate_token(request.name);
  access::Token& token = created.token;
  token.created_ms = wall_clock_ms();
  if (request.ttl_s > 0)
    token.expiry_ms = token.created_ms + 1'000 * static_cast<std::uint64_t>(request.ttl_s);

  wire::CreateTokenResponse response;
  response.token = to_token_info(token);
  response.secret = created.secret;

  service.change_access(token, [done = std::move(done), response](const Result<void, Error>& result) {
    if (result) return done(response);
    done(Failure{result.error()});
  });
}

void revoke_token(AdminApi& service, const wire::RevokeTokenRequest& request, Callback<void> done) {
  service.change_access(access::RevokeToken{request.id}, std::move(done));
}

wire::ListTokensResponse list_tokens(const AccessApi& service, const wire::Empty&) {
  wire::ListTokensResponse list;
  for (const auto& [id, token] : service.table().tokens()) list.tokens.push_back(to_token_info(*token));
  return list;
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
