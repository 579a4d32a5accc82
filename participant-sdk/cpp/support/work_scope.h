// Marks the thread that runs a transaction's body, or a callback in its local transaction, so that the SDK can
// reject work that would commit alone there. Threads that the application starts are not marked.
#pragma once

#include <exception>
#include <functional>
#include <set>
#include <string>

#include "vow/error.h"

namespace vow::sdk {

// Scopes nest, and only the innermost one counts. vow::without_transaction hides them all.
class WorkScope {
 public:
  using PreventCommit = std::function<void(const std::exception_ptr& cause)>;

  explicit WorkScope(PreventCommit prevent_commit);
  // Marks a saga's function, which is replayed, and has no transaction.
  struct SagaFunction {};
  explicit WorkScope(SagaFunction) : WorkScope(nullptr) {}
  ~WorkScope();
  WorkScope(const WorkScope&) = delete;
  WorkScope& operator=(const WorkScope&) = delete;

  [[nodiscard]] static bool is_in_transaction();
  [[nodiscard]] static bool is_in_saga_function();
  // Throws `cause`, and makes the enclosing work fail with it even if the application catches it. Requires
  // is_in_transaction().
  [[noreturn]] static void reject(const misuse& cause);

  // These prevent the commit if the work releases a named lock, because the next holder
  // would miss its writes. A fence makes that safe: its row stays locked until the commit.
  static void note_fenced(const std::string& lock_name);
  static void note_released(const std::string& lock_name);

 private:
  const PreventCommit prevent_commit_;  // empty in a saga's function
  const WorkScope* const outer_;
  mutable std::set<std::string> fenced_locks_;  // Only the scope's own thread uses it.
};

}  // namespace vow::sdk
