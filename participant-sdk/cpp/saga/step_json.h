// Encodes the steps of a saga as code in the JSON syntax of definitions. The coordinator validates their
// meaning.
#pragma once

#include <chrono>
#include <string>

#include "vow/saga.h"

namespace vow::sdk {

// Returns the text that stands for an unusable output. No concatenation makes it valid JSON.
[[nodiscard]] std::string unusable_output_marker(const std::string& cause);
// Throws misuse with the cause if `value` contains such a text.
void throw_if_unusable(const char* member, const std::string& value);

// Each function throws misuse if a value that must be JSON is not, so that no value can add members to the
// step.
[[nodiscard]] std::string encode_call_step(const std::string& name, const step_options& options);
[[nodiscard]] std::string encode_value_step(const std::string& name, const std::string& value);
[[nodiscard]] std::string encode_sleep_step(const std::string& name, std::chrono::milliseconds duration);
[[nodiscard]] std::string encode_sleep_step(const std::string& name,
                                            std::chrono::system_clock::time_point until);
[[nodiscard]] std::string encode_wait_step(const std::string& signal, std::chrono::milliseconds timeout,
                                           const std::string& fallback);

}  // namespace vow::sdk
