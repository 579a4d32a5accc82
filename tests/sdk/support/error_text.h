// Checks for one particular error of a code that has several.
#pragma once

#include <string>

#include <gmock/gmock.h>

#include "vow/error.h"

namespace vow {

// Returns the text of the vow::error that `work` throws, or an empty string.
template <class Work>
std::string thrown_text(Work&& work) {
  try {
    (void)work();
  } catch (const error& cause) {
    return cause.what();
  }
  return {};
}

// Matches the text of an error that has this code and contains `part`.
inline auto error_with(const std::string& code, const std::string& part) {
  return ::testing::AllOf(::testing::StartsWith(code + ": "), ::testing::HasSubstr(part));
}

}  // namespace vow
