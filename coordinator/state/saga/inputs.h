// What steps are given. In a step's input, a text that begins with "$." stands for a value that is known by then:
//
//   "$.input.city"          of the saga's input
//   "$.steps.hotel.price"   of what the step has returned; "$.steps.hotel" is all of it
//   "$$.99"                 the text "$.99" itself
#pragma once

#include <string>
#include <vector>

#include <Poco/Dynamic/Var.h>

#include "coordinator/common/base/result.h"
#include "coordinator/state/saga/saga.h"

namespace vow::sagas {

inline constexpr std::size_t referred_bytes_max = 256 * 1024;

// What to send for this task, as JSON. A compensation is given both the input and the output of its step. The error says
// what could not be found.
[[nodiscard]] Result<std::string, std::string> input_of(const Saga& saga, const Task& task);

// What is wrong with the references in a step's input, as far as that can be known before the saga begins: they must lead to
// a value of the saga's input, or to a step that is done before.
[[nodiscard]] std::vector<std::string> check_references(const Definition& definition, std::size_t step);

}  // namespace vow::sagas
