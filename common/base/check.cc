#include "common/base/check.h"

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <utility>

namespace vow {
namespace {
std::atomic<bool> checks_throw{false};
thread_local const CheckContext* innermost_context = nullptr;
}  // namespace

void make_checks_throw() { checks_throw = true; }

CheckContext::CheckContext(std::function<std::string()> description)
    : description_(std::move(description)), outer_(std::exchange(innermost_context, this)) {}

CheckContext::~CheckContext() { innermost_context = outer_; }

void check_failed(const char* file, int line, const char* condition, const std::string& detail) {
  std::string text = fmt::format("{}:{}: check failed: {}: {}", file, line, condition, detail);
  // The context is removed first, in case a check fails in its description.
  if (const CheckContext* const context = std::exchange(innermost_context, nullptr))
    text += fmt::format(" (while {})", context->describe());

  if (checks_throw) throw CheckFailed(text);
  std::fprintf(stderr, "%s\n", text.c_str());
  std::abort();
}

}  // namespace vow
