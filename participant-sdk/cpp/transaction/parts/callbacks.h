// The callbacks that an application registers with a transaction (vow/tx.h).
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>

#include "participant-sdk/cpp/transaction/parts/branches.h"
#include "participant-sdk/cpp/transaction/parts/completion_callbacks.h"

namespace vow::sdk {

// The functions that add a callback are thread-safe.
class Callbacks {
 public:
  using Callback = std::function<void()>;

  Callbacks(const TransactionContext& context, Gate& gate) : context_(context), gate_(gate) {}

  void add_before_prepare(Callback callback);
  void add_after_completion(bool if_committed, Callback callback);

  // Removes and returns the next before_prepare callback. Closes the gate if none is left, or if the transaction
  // cannot commit.
  [[nodiscard]] std::optional<Callback> take_next_or_close();
  // Runs the completion callbacks for this outcome, at most once.
  void complete(bool is_committed);
  // Leaves the completion callbacks to the prepared and shared branches, which will learn the outcome.
  void defer_to(Branches& branches);
  // Drops the completion callbacks. The outcome is unknown, and their captures may not outlive the caller.
  void abandon() { completion_.reset(); }

 private:
  const TransactionContext& context_;
  Gate& gate_;
  std::list<Callback> before_prepare_;
  std::shared_ptr<CompletionCallbacks> completion_;  // null if there are none, or they were deferred
};

}  // namespace vow::sdk
