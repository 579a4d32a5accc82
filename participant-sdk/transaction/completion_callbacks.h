// What a program wants done in its process once it is known how a transaction has ended (vow/tx.h).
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

  // For the part of a transaction that is told how it ends by its branches: so many of them will tell.
  void wait_for(std::size_t branches) { left_ = branches; }
  // One of them has ended; none: it had only read, and does not know. Returns how the transaction has ended, after
  // the last of them.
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
