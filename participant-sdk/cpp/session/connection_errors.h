// Remembers why a client has no session, for the messages of the requests that fail meanwhile.
//
// A search tries every member in turn, so its last error is often only that of a member that is down. A denial
// of access, or a response from another cluster, needs an operator. These two therefore take precedence, and
// are logged once rather than in each round.
#pragma once

#include <cstdint>
#include <mutex>
#include <string>

#include "participant-sdk/cpp/support/runtime.h"

namespace vow::sdk {

// Thread-safe. A `round` counts the passes of one search over all members.
class ConnectionErrors {
 public:
  explicit ConnectionErrors(const Runtime& runtime) : runtime_(runtime) {}

  void record_failure(const std::string& message) {
    const std::lock_guard lock(mutex_);
    if (last_ != message) runtime_.log(log_level::debug, message);
    last_ = message;
  }

  // Marks the failure that was just recorded as a denial of access.
  void record_denial(const std::string& message, std::uint32_t round) {
    const std::lock_guard lock(mutex_);
    if (denial_.empty()) runtime_.log(log_level::error, message);
    denial_ = message;
    denied_round_ = round;
  }

  void record_wrong_cluster(const std::string& message) {
    const std::lock_guard lock(mutex_);
    if (wrong_cluster_.empty()) runtime_.log(log_level::error, message);
    wrong_cluster_ = message;
  }

  // Forgets a denial that no member has repeated in the previous round.
  void begin_round(std::uint32_t round) {
    const std::lock_guard lock(mutex_);
    if (denied_round_ + 1 < round) denial_.clear();
  }

  void record_success() {
    const std::lock_guard lock(mutex_);
    denial_.clear();
    wrong_cluster_.clear();
  }

  void warn_unless_logged() const {
    const std::lock_guard lock(mutex_);
    const bool is_logged = !denial_.empty() || !wrong_cluster_.empty();
    if (!is_logged) runtime_.log(log_level::warning, "cannot reach the cluster's leader: " + last_);
  }

  [[nodiscard]] std::string most_relevant() const {
    const std::lock_guard lock(mutex_);
    if (!wrong_cluster_.empty()) return wrong_cluster_;
    if (!denial_.empty()) return denial_;
    return last_;
  }

  // Returns the access error of the current or the previous round, or an empty string.
  [[nodiscard]] std::string denial() const {
    const std::lock_guard lock(mutex_);
    return denial_;
  }

 private:
  const Runtime& runtime_;

  mutable std::mutex mutex_;  // guards the members below
  std::string last_ = "no coordinator has responded yet";
  std::string denial_;
  std::uint32_t denied_round_ = 0;
  std::string wrong_cluster_;  // set if another cluster has responded since the last session
};

}  // namespace vow::sdk
