#include "tests/sim/registered/gateway.h"

#include "common/base/bytes.h"
#include "coordinator/service/node_coordinator.h"

namespace vow::sim::coordinator {
namespace {

using BranchReply = Result<wire::BranchResponse, services::Error>;

bool is_ok(const BranchReply& result) { return result.ok() && result->result == wire::BranchResult::ok; }

std::string encode_rows(const BranchStore::Rows& rows) {
  ByteWriter out;
  for (const registered::RowHash& row : rows) {
    out.u64(row[0]);
    out.u64(row[1]);
  }
  return out.take();
}

void record_result(World& world, wire::BranchResult::type result) {
  if (result == wire::BranchResult::locked) world.record_event(Rare::row_conflict);
  if (result == wire::BranchResult::holder_rolling_back) world.record_event(Rare::row_holder_rolling_back);
  if (result == wire::BranchResult::deadlock) world.record_event(Rare::row_deadlock);
}

}  // namespace

void query_rows_and_check(const RegisteredChecker& checker, services::NodeCoordinator& leader,
                          const registered::Register& query, std::uint64_t sent_at,
                          std::function<void(BranchReply)> reply) {
  wire::QueryRowsRequest request;
  if (query.xid != txn::Xid()) request.__set_xid(to_string(query.xid));
  request.resource = query.resource;
  request.rows = encode_rows(query.row_hashes);
  leader.registered().query_rows(request,
                                 [&checker, query, sent_at, reply = std::move(reply)](BranchReply result) {
                                   if (is_ok(result))
                                     checker.check_free(query.row_hashes, query.xid, sent_at);
                                   reply(std::move(result));
                                 });
}

template <class T>
void Gateway::forward(const Request<Result<T, services::Error>>& request, const Handler<T>& done,
                      std::uint32_t attempts) {
  using Response = Result<T, services::Error>;
  const NodeId to = pick_target();
  send_request<Response>(
      to, timeouts_.request, request,
      [this, request, done, attempts](const std::optional<Response>& response) {
        if (response && response->ok()) return done(response->value());
        const services::Code code = response ? response->error().code : services::Code::unknown;
        const bool may_retry = code == services::Code::not_leader || code == services::Code::not_ready ||
                               code == services::Code::unknown;
        if (!may_retry || attempts == 1) return done(std::nullopt);
        if (code == services::Code::not_ready) forget_leader();
        if (response && code == services::Code::unknown) world_.record_event(Rare::gateway_retried_in_doubt);
        after(jitter(random_, timeouts_.backoff),
              [this, request, done, attempts] { forward<T>(request, done, attempts - 1); });
      });
}

void Gateway::forward_branch_call(const Request<BranchReply>& request, BranchHandler done) {
  forward<wire::BranchResponse>(
      request, [this, done = std::move(done)](const std::optional<wire::BranchResponse>& response) {
        if (response) record_result(world_, response->result);
        done(response ? response->result : wire::BranchResult::not_found);
      });
}

void Gateway::begin(const std::string& application, std::uint32_t timeout_ms, Handler<txn::Xid> done) {
  using Response = Result<wire::BeginResponse, services::Error>;
  wire::BeginRegisteredRequest request;
  request.timeout_ms = static_cast<std::int32_t>(timeout_ms);
  request.application = application;
  forward<wire::BeginResponse>(
      [this, request](services::NodeCoordinator& leader, const std::function<void(Response)>& reply) {
        leader.registered().begin_registered(request, [this, reply](Response result) {
          if (result.ok()) registered_checker_.check_begun(*txn::parse_xid(result->xid));
          reply(std::move(result));
        });
      },
      [done = std::move(done)](const std::optional<wire::BeginResponse>& response) {
        done(response ? txn::parse_xid(response->xid) : std::nullopt);
      });
}

void Gateway::register_branch(const registered::Register& branch, BranchHandler done) {
  wire::RegisterBranchRequest request;
  request.xid = to_string(branch.xid);
  request.branch_id = services::number(branch.branch_id);
  request.protocol = wire_protocol_of(branch);
  request.resource = branch.resource;
  request.application = branch.application;
  request.connection_id = services::number(branch.connection_id);
  request.data = branch.data;
  request.rows = encode_rows(branch.row_hashes);
  request.may_wait = random_.chance(0.8);
  const BranchRef ref{branch.xid, branch.branch_id};
  forward_branch_call(
      [this, request, ref](services::NodeCoordinator& leader, const std::function<void(BranchReply)>& reply) {
        const auto respond = [this, ref, reply](BranchReply result) {
          if (is_ok(result)) registered_checker_.check_registered(ref);
          reply(std::move(result));
        };
        leader.registered().register_branch(request, with_context(wait_context(), respond));
      },
      std::move(done));
}

void Gateway::update_branch(const registered::UpdateBranch& update, BranchHandler done) {
  wire::UpdateBranchRequest request;
  request.xid = to_string(update.xid);
  request.branch_id = services::number(update.branch_id);
  if (update.data) request.__set_data(*update.data);
  if (update.withdrawal == registered::Withdrawal::failed) request.phase_one = wire::PhaseOne::failed;
  if (update.withdrawal == registered::Withdrawal::read_only) request.phase_one = wire::PhaseOne::read_only;
  forward_branch_call(
      [this, request, update](services::NodeCoordinator& leader,
                              const std::function<void(BranchReply)>& reply) {
        leader.registered().update_branch(request, [this, update, reply](BranchReply result) {
          if (is_ok(result)) registered_checker_.check_updated(update);
          reply(std::move(result));
        });
      },
      std::move(done));
}

void Gateway::query_rows(const registered::Register& query, BranchHandler done) {
  forward_branch_call(
      [this, query, sent_at = registered_checker_.now()](services::NodeCoordinator& leader,
                                                         std::function<void(BranchReply)> reply) {
        query_rows_and_check(registered_checker_, leader, query, sent_at, std::move(reply));
      },
      std::move(done));
}

void Gateway::conclude(const txn::Xid& xid, bool commit, const Handler<wire::RegisteredStatus>& done) {
  using Response = Result<wire::RegisteredStatus, services::Error>;
  wire::ConcludeRequest request;
  request.xid = to_string(xid);
  request.commit = commit;
  request.wait_finished_ms = static_cast<std::int32_t>(random_.below(timeouts_.request / millisecond));
  forward<wire::RegisteredStatus>(
      [this, request, xid](services::NodeCoordinator& leader, const std::function<void(Response)>& reply) {
        const auto respond = [this, node = leader.node().self(), xid, reply](Response result) {
          if (result.ok()) check_status(node, xid, result.value());
          reply(std::move(result));
        };
        leader.registered().conclude(request, with_context(wait_context(), respond));
      },
      done);
}

void Gateway::check_status(NodeId node, const txn::Xid& xid, const wire::RegisteredStatus& status) {
  const txn::Response response{static_cast<txn::Verdict>(status.verdict),
                               static_cast<txn::Reason>(status.reason)};
  checker_.check_response(node, xid, std::nullopt, response);
  if (response.verdict == txn::Verdict::committed || response.verdict == txn::Verdict::rolled_back)
    registered_checker_.check_outcome(xid, response.verdict == txn::Verdict::committed,
                                      status.unfinished == 0);
}

}  // namespace vow::sim::coordinator
