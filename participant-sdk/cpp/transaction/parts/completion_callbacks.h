// The after_commit() and after_rollback() callbacks of a transaction (vow/tx.h).
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

namespace vow::sdk {

class CompletionCallbacks {
 public:
  using Callback = std::function<void()>;

  void add(bool if_committed, Callback callback) {
    (if_committed ? if_committed_ : if_rolled_back_).push_back(std::move(callback));
  }
  [[nodiscard]] const std::vector<Callback>& for_outcome(bool is_committed) const {
    return is_committed ? if_committed_ : if_rolled_back_;
  }

  // Sets the number of branches from which a participant will learn the outcome.
  void expect_branches(std::size_t branches) { remaining_ = branches; }
  // Records a finished branch; `is_committed` is nullopt if it was read-only. After the last branch, returns
  // whether the transaction committed, if that is known.
  [[nodiscard]] std::optional<bool> on_branch_finished(std::optional<bool> is_committed) {
    if (is_committed) outcome_ = *is_committed ? Outcome::committed : Outcome::rolled_back;
    const std::size_t remaining = --remaining_;
    if (remaining > 0 || outcome_ == Outcome::unknown) return std::nullopt;
    return outcome_ == Outcome::committed;
  }

 private:
  enum class Outcome : std::uint8_t { unknown, committed, rolled_back };

  std::vector<Callback> if_committed_;
  std::vector<Callback> if_rolled_back_;
  std::atomic<std::size_t> remaining_{0};
  std::atomic<Outcome> outcome_{Outcome::unknown};
};

}  // namespace vow::sdk
