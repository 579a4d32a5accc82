// Assertions that stay enabled in release builds. Continuing after a violated invariant could spread
// corruption, so a failed check prints a message and aborts.
#pragma once

#include <functional>
#include <stdexcept>
#include <string>

#include <fmt/format.h>

namespace vow {

// Exception thrown by a failed check after make_checks_throw().
class CheckFailed : public std::logic_error {
 public:
  using std::logic_error::logic_error;
};

// Makes failed checks throw CheckFailed instead of aborting, process-wide. For tests and simulators only.
void make_checks_throw();

// A description of the thread's current work, which a failed check appends to its message. The function is
// called only then, so it costs nothing while all checks hold. The innermost context applies.
class CheckContext {
 public:
  explicit CheckContext(std::function<std::string()> description);
  ~CheckContext();
  CheckContext(const CheckContext&) = delete;
  CheckContext& operator=(const CheckContext&) = delete;

  [[nodiscard]] std::string describe() const { return description_(); }

 private:
  const std::function<std::string()> description_;
  const CheckContext* const outer_;
};

[[noreturn]] void check_failed(const char* file, int line, const char* condition, const std::string& detail);

}  // namespace vow

// VOW_CHECK(condition, "format", arguments...): the message describes the actual state.
#define VOW_CHECK(condition, ...)                                                      \
  do {                                                                                 \
    if (!(condition)) [[unlikely]]                                                     \
      ::vow::check_failed(__FILE__, __LINE__, #condition, ::fmt::format(__VA_ARGS__)); \
  } while (false)
