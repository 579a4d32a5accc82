// An invariant violation, which ends the run.
#pragma once

#include <stdexcept>
#include <string>
#include <utility>

namespace vow::sim {

class Violation : public std::runtime_error {
 public:
  // `check` states the invariant; `details` describes how it was violated.
  Violation(std::string check, const std::string& details)
      : std::runtime_error(details), check_(std::move(check)) {}
  [[nodiscard]] const std::string& check() const { return check_; }

 private:
  std::string check_;
};

}  // namespace vow::sim
