#include "participant-sdk/cpp/support/work_scope.h"

#include <utility>

#include "participant-sdk/cpp/support/errors.h"

#include "vow/tx.h"

namespace vow::sdk {
namespace {

thread_local const WorkScope* innermost_scope = nullptr;

}  // namespace

WorkScope::WorkScope(PreventCommit prevent_commit)
    : prevent_commit_(std::move(prevent_commit)), outer_(std::exchange(innermost_scope, this)) {}

WorkScope::~WorkScope() { innermost_scope = outer_; }

bool WorkScope::is_in_transaction() { return innermost_scope != nullptr && innermost_scope->prevent_commit_; }

bool WorkScope::is_in_saga_function() { return innermost_scope != nullptr && !is_in_transaction(); }

void WorkScope::reject(const misuse& cause) {
  innermost_scope->prevent_commit_(std::make_exception_ptr(cause));
  throw cause;
}

void WorkScope::note_fenced(const std::string& lock_name) {
  if (is_in_transaction()) innermost_scope->fenced_locks_.insert(lock_name);
}

void WorkScope::note_released(const std::string& lock_name) {
  if (!is_in_transaction() || innermost_scope->fenced_locks_.contains(lock_name)) return;

  // Leave a failing body its own error, which a caller may expect.
  if (std::uncaught_exceptions() > 0) return;
  innermost_scope->prevent_commit_(std::make_exception_ptr(lock_released_early(lock_name)));
}

}  // namespace vow::sdk

namespace vow {

without_transaction::without_transaction() : hidden_(std::exchange(sdk::innermost_scope, nullptr)) {}

without_transaction::~without_transaction() { sdk::innermost_scope = hidden_; }

}  // namespace vow
