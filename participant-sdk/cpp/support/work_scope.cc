#include "participant-sdk/cpp/support/work_scope.h"

#include <utility>

#include "vow/tx.h"

namespace vow::sdk {
namespace {

thread_local const WorkScope* innermost_scope = nullptr;

}  // namespace

WorkScope::WorkScope(PreventCommit prevent_commit)
    : prevent_commit_(std::move(prevent_commit)), outer_(std::exchange(innermost_scope, this)) {}

WorkScope::~WorkScope() { innermost_scope = outer_; }

bool WorkScope::is_active() { return innermost_scope != nullptr; }

void WorkScope::reject(const misuse& cause) {
  innermost_scope->prevent_commit_(std::make_exception_ptr(cause));
  throw cause;
}

}  // namespace vow::sdk

namespace vow {

without_transaction::without_transaction() : hidden_(std::exchange(sdk::innermost_scope, nullptr)) {}

without_transaction::~without_transaction() { sdk::innermost_scope = hidden_; }

}  // namespace vow
