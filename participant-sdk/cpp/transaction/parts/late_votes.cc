#include "participant-sdk/cpp/transaction/parts/late_votes.h"

#include <algorithm>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

void LateVotes::enlist(const std::string& resource, const preparation& id) {
  // A mistake in the configuration should fail the response, where it is easier to find.
  ClientCore& core = context_.core;
  const auto pin = core.resources().pin(resource);
  if (!pin || !pin->has_accepted_vote || core.pending_votes() >= ClientCore::max_pending_votes) return;

  const auto connection = context_.session->connection(context_.now(), /*stop=*/{}, OnOutage::fail);
  if (!connection || !connection->opened.supports_late_votes) return;

  wire::Enlistment request;
  request.xid = id.xid;
  request.branch = id.branch;
  request.resource = resource;
  request.session = connection->session();
  request.__set_nonce(static_cast<std::int64_t>(id.nonce));

  const auto acceptance = std::make_shared<std::promise<bool>>();
  {
    const std::lock_guard lock(mutex_);
    enlistments_[resource] = {id, acceptance->get_future().share()};
  }
  connection->client().enlist(
      request, core.options().call_timeout,
      [acceptance](const rpc::CallResult<wire::TransactionResponse>& result) {
        acceptance->set_value(result.ok() && result->verdict == wire::Verdict::accepted);
      });
}

bool LateVotes::is_accepted(const Enlistment& enlistment) const {
  const auto status = enlistment.acceptance.wait_for(context_.core.options().call_timeout);
  try {
    return status == std::future_status::ready && enlistment.acceptance.get();
  } catch (const std::future_error&) {
    return false;  // The connection has dropped the call.
  }
}

bool LateVotes::reserve(const std::vector<Enlisted>& branches) {
  const auto needs_no_wait = [this](const Enlisted& branch) {
    if (branch.id.is_barrier() || branch.shared) return false;
    if (branch.mode == access_mode::read_only) return true;

    const auto found = enlistments_.find(branch.resource);
    return found != enlistments_.end() && is_accepted(found->second);
  };
  if (enlistments_.empty() || !std::ranges::all_of(branches, needs_no_wait)) return false;

  ClientCore& core = context_.core;
  if (core.pending_votes().fetch_add(1) >= ClientCore::max_pending_votes) {
    --core.pending_votes();
    return false;
  }

  is_pending_ = true;
  for (const Enlisted& branch : branches) {
    pins_.push_back(core.resources().pin(branch.resource));
    if (branch.mode == access_mode::read_write) last_resource_ = branch.resource;
  }
  return true;
}

void LateVotes::release() {
  if (std::exchange(is_pending_, false)) --context_.core.pending_votes();
  pins_.clear();
}

void LateVotes::withdraw() {
  wire::Vote withdrawal;
  withdrawal.vote_kind = wire::VoteKind::withdrawn;

  for (const auto& [resource, enlistment] : enlistments_) {
    // The withdrawal must not overtake the enlistment, which may have been accepted even without a response.
    const std::chrono::milliseconds timeout = context_.core.options().call_timeout;
    (void)enlistment.acceptance.wait_for(timeout);
    send(withdrawal, resource, context_.now() + timeout);
  }
}

void LateVotes::refuse(const std::exception_ptr& cause) {
  wire::Vote refusal;
  refusal.vote_kind = wire::VoteKind::refused;
  refusal.__set_error(to_refusal(cause));
  context_.core.log(refusal.error.retryable ? log_level::debug : log_level::warning,
                    fmt::format("'{}' has responded, but fails the commit of {}: {}: {}", context_.name,
                                context_.xid, refusal.error.code, refusal.error.message));

  // The branches vote in turn, so the last one has not voted. One refusal fails the commit.
  send(refusal, last_resource_, context_.deadline + context_.core.options().call_timeout);
}

void LateVotes::send(wire::Vote vote, const std::string& resource, Instant until) const {
  const preparation& id = enlistments_.at(resource).id;
  vote.xid = id.xid;
  vote.branch = id.branch;
  vote.nonce = static_cast<std::int64_t>(id.nonce);
  vote.resource = resource;

  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    connection.client().vote(vote, timeout, done);
  };
  (void)context_.session->request(call, until, /*stop=*/{});
}

}  // namespace vow::sdk
