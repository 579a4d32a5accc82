// Catches the errors of the SDK, so that tests can inspect them.
#pragma once

#include <stdexcept>
#include <string>

#include <gmock/gmock.h>

#include "vow/error.h"

namespace vow {

// Returns the `Error` that `work` throws. Fails and ends the test if it throws nothing.
template <class Error = error, class Work>
Error error_of(Work&& work) {
  try {
    (void)work();
  } catch (const Error& cause) {
    return cause;
  }
  ADD_FAILURE() << "nothing was thrown";  // in case the caller swallows the exception
  throw std::logic_error("expected a vow::error");
}

// Returns the code of the vow::error that `work` throws, or an empty string.
template <class Work>
std::string code_of(Work&& work) {
  try {
    (void)work();
  } catch (const error& cause) {
    return cause.code();
  }
  return {};
}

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

// Matches the text of an error that has this code and contains `part`, for codes that have several errors.
inline auto error_with(const std::string& code, const std::string& part) {
  return ::testing::AllOf(::testing::StartsWith(code + ": "), ::testing::HasSubstr(part));
}

}  // namespace vow
