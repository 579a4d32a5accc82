#include "participant-sdk/cpp/transaction/parts/callbacks.h"

#include <utility>

#include <fmt/format.h>

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {
namespace {

void run_callbacks(const Runtime& runtime, const CompletionCallbacks& callbacks, bool is_committed) {
  for (const auto& callback : callbacks.for_outcome(is_committed)) {
    std::string message;
    try {
      callback();
      continue;
    } catch (const std::exception& cause) {
      message = without_retry_advice(cause);
    } catch (...) {
      if (runtime.is_dead()) throw;  // injected crash
      message = "unknown exception (not a std::exception)";
    }

    runtime.log(log_level::warning, fmt::format("an after_{} callback failed: {}",
                                                is_committed ? "commit" : "rollback", message));
  }
}

}  // namespace

void Callbacks::add_before_prepare(Callback callback) {
  const auto lock = gate_.lock_open(context_.name);
  before_prepare_.push_back(std::move(callback));
}

void Callbacks::add_after_completion(bool if_committed, Callback callback) {
  const auto lock = gate_.lock_open(context_.name);
  if (!completion_) completion_ = std::make_shared<CompletionCallbacks>();
  completion_->add(if_committed, std::move(callback));
}

// One critical section finds the list empty and closes, so that a callback of another thread cannot be lost.
std::optional<Callbacks::Callback> Callbacks::take_next_or_close() {
  auto lock = gate_.lock();
  if (!gate_.may_commit(lock) || before_prepare_.empty()) {
    gate_.close(std::move(lock));
    return std::nullopt;
  }

  Callback next = std::move(before_prepare_.front());
  before_prepare_.pop_front();
  return next;
}

void Callbacks::complete(bool is_committed) {
  if (const auto callbacks = std::exchange(completion_, nullptr)) {
    run_callbacks(context_.core, *callbacks, is_committed);
  }
}

void Callbacks::defer_to(Branches& branches) {
  const auto callbacks = std::exchange(completion_, nullptr);
  if (!callbacks) return;

  std::vector<branch*> unfinished;
  for (const Enlisted& enlisted : branches.all()) {
    if (enlisted.held) unfinished.push_back(enlisted.held->work.get());
    if (enlisted.shared) unfinished.push_back(enlisted.shared->work.get());
  }

  callbacks->expect_branches(unfinished.size());
  for (branch* enlisted : unfinished) {
    // Run the callbacks on the pool, because the notifying thread has more branches to finish.
    enlisted->on_completion([callbacks, &core = context_.core](std::optional<bool> is_committed) {
      if (const auto outcome = callbacks->on_branch_finished(is_committed)) {
        core.tasks().post([callbacks, outcome, &core] { run_callbacks(core, *callbacks, *outcome); });
      }
    });
  }
}

}  // namespace vow::sdk
