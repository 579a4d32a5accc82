#include "coordinator/api/calls/call.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/types/verdict.h"

namespace vow::api {

using Code = services::Error::Code;

using Share = services::CallBudget::Share;

namespace {

// Adds the catalog's entry to a failure, so that a client needs no table of reasons.
void add_catalog_entry(wire::TransactionResponse& response) {
  const auto verdict = static_cast<txn::Verdict>(response.verdict);
  if (!txn::is_failure(verdict)) return;

  const txn::VerdictError entry = txn::verdict_error(verdict, static_cast<txn::Reason>(response.reason));
  response.__set_code(std::string(entry.code));
  response.__set_retryable(entry.retryable);
  response.__set_remedy(std::string(entry.remedy));
}

}  // namespace

Call::~Call() {
  // The entry remains if the action was rejected for overload, or the node stopped while executing it.
  if (admin_entry_ && (is_complete() || done_)) record_admin_action();
  if (charged_bytes_ > 0) budget_->release(method.index, charged_bytes_, usage());
}

void Call::set_caller(const Identity& identity, const std::shared_ptr<AuditLog>& audit) {
  context.caller = identity.caller;
  if (identity.caller->grant || is_admin_action) audit_ = audit;

  // `authenticate` is public, but reports whether its token is valid.
  const bool needs_check = !method.is_public || credentials != nullptr;
  const auto rejection = needs_check ? identity.check(method.roles, method.name) : std::nullopt;
  if (rejection) {
    const bool has_target = requests_ > 0 && !errors_.contains(0);
    audit->record_rejection(*identity.caller, has_target ? describe(0) : AuditEntry{method.name}, *rejection,
                            std::max<std::size_t>(requests_, 1));

    // The denial replaces any validation errors.
    errors_.clear();
    pending_ = requests_;
    reject(static_cast<wire::ErrorCode::type>(rejection->code), rejection->message);
    return;
  }

  if (is_admin_action) admin_entry_ = std::make_unique<AuditEntry>(describe(0));
}

void Call::record_admin_action() {
  const auto entry = std::move(admin_entry_);
  if (const wire::Error* const failure = error()) {
    entry->result = to_string(failure->code);
    entry->message = failure->message;
  } else if (is_complete()) {
    entry->result = "done";
    describe_response(*entry);
  } else {
    entry->result = "unknown";
  }

  audit_->record_action(*context.caller, *entry);
}

bool Call::try_charge(std::size_t bytes, Share share) {
  if (!budget_->try_charge(method.index, method.name, bytes, share, usage())) return false;
  charged_bytes_ += bytes;
  return true;
}

void Call::admit(const std::shared_ptr<services::CallBudget>& budget) {
  budget_ = budget;
  // The number of waiting polls needs no limit, because a session has only one.
  if (try_charge(request_bytes, poll != nullptr ? Share::reserved : Share::waiting)) return;

  // Without capacity for waiting calls, the call may still run if it does not wait.
  budget_->count_overload(context.caller.get());
  if (try_charge(request_bytes, method.is_reserved ? Share::reserved : Share::ordinary)) {
    cancel_wait();
    return;
  }

  reject(wire::ErrorCode::overloaded,
         fmt::format("too many pending requests ({}); retry later", services::CallBudget::setting));
}

void Call::cancel_wait() {
  static const std::stop_token cancelled = [] {
    std::stop_source source;
    source.request_stop();
    return source.get_token();
  }();
  context.cancellation = cancelled;
}

bool Call::charge_response(std::size_t bytes) {
  constexpr std::size_t small_bytes = 4'096;
  const bool is_guaranteed = bytes <= small_bytes || method.is_reserved;
  if (!budget_ || try_charge(bytes, is_guaranteed ? Share::unlimited : Share::ordinary)) return true;
  budget_->count_overload(context.caller.get());
  return false;
}

bool Call::admit_response(const services::Coordinator& coordinator, std::size_t index, std::size_t bytes) {
  if (charge_response(bytes)) return true;

  // The handler has run, so only a read is certain to have had no effect.
  const services::Error failure{method.verb == "GET" ? Code::overloaded : Code::unknown,
                                fmt::format("no memory for a response of {} bytes ({}); retry later", bytes,
                                            services::CallBudget::setting),
                                {}};
  complete(coordinator, index, &failure);
  return false;
}

void Call::execute(services::Coordinator& coordinator, std::function<void()> done) {
  begin(std::move(done));
  while (next_request_ < requests_) (void)execute_next(coordinator);
}

void Call::begin(std::function<void()> done) {
  done_ = std::move(done);
  skip_rejected_requests();
}

void Call::skip_rejected_requests() {
  while (errors_.contains(next_request_)) ++next_request_;
}

node::TaskProgress Call::execute_next(services::Coordinator& coordinator) {
  const std::size_t index = next_request_;
  ++next_request_;
  skip_rejected_requests();

  // Leadership can change between the requests of a batch.
  const bool needs_authorization = context.caller && context.caller->grant && coordinator.is_leader();
  if (method.is_leader_only && !coordinator.is_leader()) {
    const services::Error failure = coordinator.not_leader_error();
    complete(coordinator, index, &failure);
  } else if (auto denial = needs_authorization ? authorize(coordinator, index) : std::nullopt) {
    const services::Error failure{Code::forbidden, *std::move(denial), {}};
    audit_->record_rejection(*context.caller, describe(index), failure);
    complete(coordinator, index, &failure);
  } else {
    dispatch(coordinator, index);
  }

  return {.request_bytes = request_bytes / requests_, .is_finished = next_request_ == requests_};
}

void Call::complete(const services::Coordinator& coordinator, std::size_t index,
                    const services::Error* failure) {
  if (failure != nullptr) {
    wire::Error& response = errors_[index];
    response.code = static_cast<wire::ErrorCode::type>(failure->code);
    response.message = failure->message;
    if (!failure->leader.empty()) response.__set_leader(failure->leader);
    const bool leader_may_help = failure->code == Code::not_leader || failure->code == Code::not_ready;
    if (leader_may_help && !coordinator.leader().http.empty())
      response.__set_leader_http(coordinator.leader().http);
  }

  --pending_;
  if (pending_ > 0) return;

  if (admin_entry_) record_admin_action();
  const std::function<void()> done = std::exchange(done_, nullptr);
  done();
}

void Call::reject(std::size_t index, wire::ErrorCode::type code, const std::string& message) {
  errors_[index].code = code;
  errors_[index].message = message;
  --pending_;
}

void Call::reject(wire::ErrorCode::type code, const std::string& message) {
  for (std::size_t index = 0; index < requests_; ++index)
    if (!errors_.contains(index)) reject(index, code, message);
}

const wire::Error* Call::error(std::size_t index) const {
  const auto it = errors_.find(index);
  return it == errors_.end() ? nullptr : &it->second;
}

void Call::explain_overload(const services::Coordinator& coordinator, std::size_t index) {
  overloads_[index] = coordinator.describe_overload();
}

bool Call::explain_refusal(const services::Coordinator& coordinator, std::size_t index, const txn::Xid& xid) {
  std::shared_ptr<const txn::Refusal> refusal = coordinator.find_refusal(xid);
  if (!refusal) return true;
  if (!admit_response(coordinator, index, refusal->message.size() + refusal->remedy.size())) return false;

  refusals_[index] = std::move(refusal);
  return true;
}

wire::TransactionResponse Call::verdict(std::size_t index, const txn::Response& result) const {
  wire::TransactionResponse response;  // the default verdict `unknown` makes the client retry
  const wire::Error* const failure = error(index);
  if (failure == nullptr) {
    response.verdict = static_cast<wire::Verdict::type>(result.verdict);
    response.reason = static_cast<wire::Reason::type>(result.reason);
    response.unfinished = static_cast<std::int32_t>(result.unfinished);
    if (const auto overload = overloads_.find(index); overload != overloads_.end())
      response.__set_message(overload->second);
  } else if (failure->code == wire::ErrorCode::overloaded) {
    response.verdict = wire::Verdict::overloaded;
    response.__set_message(failure->message);
  } else if (failure->code == wire::ErrorCode::not_leader) {
    response.verdict = wire::Verdict::not_leader;
    if (failure->__isset.leader) response.__set_leader(failure->leader);
  } else if (failure->code == wire::ErrorCode::invalid) {
    response.verdict = wire::Verdict::invalid;
    response.__set_message(failure->message);
  } else if (failure->code == wire::ErrorCode::unauthenticated ||
             failure->code == wire::ErrorCode::forbidden) {
    response.verdict = wire::Verdict::denied;
    response.__set_message(failure->message);
  }

  add_catalog_entry(response);
  if (const auto found = refusals_.find(index); found != refusals_.end()) {
    const txn::Refusal& refusal = *found->second;
    response.__set_code(refusal.code);
    response.__set_message(refusal.message);
    response.__set_remedy(refusal.remedy);
    response.__set_retryable(refusal.retryable);
  }
  return response;
}

}  // namespace vow::api
