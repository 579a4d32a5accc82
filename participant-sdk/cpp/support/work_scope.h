// Marks the thread that runs a transaction's body, or a callback in its local transaction, so that the SDK can
// reject work that would commit alone there. Threads that the application starts are not marked.
#pragma once

#include <exception>
#include <functional>

#include "vow/error.h"

namespace vow::sdk {

// Scopes nest, and only the innermost one counts. vow::without_transaction hides them all.
class WorkScope {
 public:
  using PreventCommit = std::function<void(const std::exception_ptr& cause)>;

  explicit WorkScope(PreventCommit prevent_commit);
  ~WorkScope();
  WorkScope(const WorkScope&) = delete;
  WorkScope& operator=(const WorkScope&) = delete;

  [[nodiscard]] static bool is_active();
  // Throws `cause`, and makes the enclosing work fail with it even if the application catches it. Requires
  // is_active().
  [[noreturn]] static void reject(const misuse& cause);

 private:
  const PreventCommit prevent_commit_;
  const WorkScope* const outer_;
};

}  // namespace vow::sdk
