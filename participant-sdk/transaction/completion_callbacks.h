// The after_commit() and after_rollback() callbacks of a transaction (vow/tx.h).
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

namespace vow::sdk {

class Afterwards {
 public:
  using Work = std::function<void()>;

  void add(bool if_committed, Work work) {
    (if_committed ? if_committed_ : if_rolled_back_).push_back(std::move(work));
  }
  [[nodiscard]] const std::vector<Work>& wanted(bool is_committed) const {
    return is_committed ? if_committed_ : if_rolled_back_;
  }

  // Sets the number of branches from which a participant will learn the outcome.
  void wait_for(std::size_t branches) { left_ = branches; }
  // Records a finished branch; `is_committed` is nullopt if it was read-only. After the last branch, returns
  // whether the transaction committed, if that is known.
  [[nodiscard]] std::optional<bool> told(std::optional<bool> is_committed) {
    if (is_committed) outcome_ = *is_committed ? Outcome::committed : Outcome::rolled_back;
    if (--left_ > 0 || outcome_ == Outcome::unknown) return std::nullopt;
    return outcome_ == Outcome::committed;
  }

 private:
  enum class Outcome : std::uint8_t { unknown, committed, rolled_back };

  std::vector<Work> if_committed_;
  std::vector<Work> if_rolled_back_;
  std::atomic<std::size_t> left_{0};
  std::atomic<Outcome> outcome_{Outcome::unknown};
};

}  // namespace vow::sdk
