// A called service's shared branches, and the response to a failure of the application's work.
// docs/internals/participant-protocol.md specifies both.
#include <algorithm>
#include <utility>

#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/support/thread_pool.h"
#include "participant-sdk/cpp/transaction/transaction.h"

namespace vow::sdk {
namespace {

// Returns whether the caller would retry after this exception, which may be null.
bool makes_caller_retry(const std::exception_ptr& thrown) {
  if (!thrown) return false;
  try {
    std::rethrow_exception(thrown);
  } catch (const error& cause) {
    return service::to_error_response(cause).retryable;
  } catch (...) {
    return false;
  }
}

}  // namespace

branch& Transaction::enlist_shared(resource& target, const std::string& name, const MakeBranch& make) {
  await_session();
  send_enlistment(target.name(), branch_name(path_, target.name()), receipt_enlistment);
  std::unique_ptr<SharedBranch> taken = take_shared(target, name, make);

  // Never run a path twice. Unlike a branch of its own, the shared branch would commit both results.
  const bool is_new_path = taken->served_paths.insert(path_).second;
  if (!is_new_path) {
    core_.shared().put(std::move(taken));
    throw duplicate_call(xid_, target.name());
  }

  branch& work = add_branch({.resource = target.name(), .id = taken->id, .shared = std::move(taken)});
  work.begin_call();
  return work;
}

std::unique_ptr<SharedBranch> Transaction::take_shared(resource& target, const std::string& name,
                                                       const MakeBranch& make) {
  const Clock& clock = core_.clock();
  const Instant until = std::min(deadline_, clock.now() + core_.options().call_timeout);
  auto taken = core_.shared().take(xid_, name, clock.to_steady(until));
  if (taken.found == SharedBranches::Found::in_use) throw shared_in_use(xid_, target.name());
  if (taken.found == SharedBranches::Found::taken) return std::move(taken.branch);

  // Enlist before the first statement. If another process has the branch, the handler would otherwise miss the
  // writes of earlier calls, and respond with a false error.
  try {
    const preparation id{xid_, name, core_.random_nonce()};
    auto created =
        std::make_unique<SharedBranch>(SharedBranch{target.name(), id, core_.random_nonce(), deadline_, {}});
    send_enlistment(target.name(), name, created->enlistment);

    created->work = make(id);
    created->work->keep_alive(target.branch_dependencies());
    return created;
  } catch (...) {
    core_.shared().drop(xid_, name);
    throw;
  }
}

void Transaction::send_enlistment(const std::string& resource, const std::string& name,
                                  std::uint64_t number) {
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    wire::Enlistment enlistment;
    enlistment.xid = xid_;
    enlistment.branch = name;
    enlistment.resource = resource;
    enlistment.session = connection.session();
    enlistment.enlistment = static_cast<std::int64_t>(number);
    connection.client().enlist(enlistment, timeout, done);
  };

  const auto response = session_->request(call, deadline_, options_.stop);
  if (!response) throw in_doubt(xid_, name_, session_->last_error());
  if (response->verdict != wire::Verdict::accepted) throw_verdict(*response, xid_, name_);
}

void Transaction::end_shared_calls(bool keep) {
  for (const Enlisted& enlisted : branches_) {
    if (enlisted.shared) enlisted.shared->work->end_call(keep);
  }
}

std::vector<preparation> Transaction::hand_over_shared() {
  std::vector<preparation> result;
  for (Enlisted& enlisted : branches_) {
    if (!enlisted.shared) continue;
    result.push_back({.xid = xid_, .branch = enlisted.id.branch, .nonce = 0});
    result.push_back({.xid = xid_, .branch = branch_name(path_, enlisted.resource), .nonce = 0});
    core_.shared().put(std::move(enlisted.shared));
  }
  return result;
}

std::exception_ptr Transaction::fail_request(std::exception_ptr thrown) {
  close();
  if (state_ != State::active) return rollback_after(thrown);

  try {
    std::rethrow_exception(thrown);
  } catch (service::http_error& response) {
    const std::exception_ptr replacement = capture_exception([&] { fail_with_status(response); });
    thrown = replacement ? replacement : std::current_exception();
  } catch (...) {
    const std::exception_ptr recorded = recorded_error();
    if (makes_caller_retry(recorded)) thrown = recorded;
  }
  return rollback_after(thrown);
}

// The initiator's counterpart of an expected error: a result such as "sold out" must not hide a deadlock.
void Transaction::roll_back_for_result() {
  close();
  const std::exception_ptr recorded = recorded_error();
  if (makes_caller_retry(recorded)) std::rethrow_exception(recorded);
  throw RollbackRequested();
}

void Transaction::fail_with_status(service::http_error& response) {
  response.set_headers({});

  // Report a retryable error instead of any status, so that the caller does not trust a false 404. Report any
  // other error instead of a 5xx, so that the caller sees its remedy.
  const std::exception_ptr recorded = recorded_error();
  const bool is_server_error = response.status() >= 500;
  if (makes_caller_retry(recorded) || (recorded && is_server_error)) std::rethrow_exception(recorded);
  if (recorded) return;
  if (const auto cause = retryable_cause(response.nested_ptr())) std::rethrow_exception(cause);

  // rollback_after() converts the exception if the connection shows a transient error.
  if (is_transient(response) || !may_continue_after(response.status())) return;

  end_shared_calls(/*keep=*/false);
  response.set_headers({{std::string(branches_header), encode(hand_over_shared())}});
}

std::exception_ptr Transaction::recorded_error() {
  // A deadlock victim's statement was interrupted, which may have caused any other error.
  if (auto deadlock = capture_exception([&] { stop_deadlock_tracking(); })) return deadlock;
  if (auto cause = rollback_cause()) return cause;
  return call_failure();
}

std::exception_ptr Transaction::retryable_cause(const std::exception_ptr& caught) const {
  if (!caught) return nullptr;
  try {
    std::rethrow_exception(caught);
  } catch (const std::exception& cause) {
    return makes_caller_retry(caught) || is_transient(cause) ? caught : nullptr;
  } catch (...) {
    return nullptr;
  }
}

bool Transaction::may_continue_after(int status) const {
  constexpr int too_many_requests = 429;
  if (status / 100 != 4 || status == too_many_requests) return false;

  // A called service may have voted, and only the initiator can roll that back.
  return calls_.empty();
}

}  // namespace vow::sdk
