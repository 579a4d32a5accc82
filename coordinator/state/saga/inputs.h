// Resolves step inputs. A string that starts with "$." in a step's input is a reference:
//
//   "$.input.city"          a member of the saga's input
//   "$.steps.hotel.price"   a member of a step's output; "$.steps.hotel" is the whole output
//   "$$.99"                 the literal string "$.99"
#pragma once

#include <string>
#include <vector>

#include <Poco/Dynamic/Var.h>

#include "coordinator/common/base/result.h"
#include "coordinator/state/saga/saga.h"

namespace vow::sagas {

inline constexpr std::size_t max_referenced_bytes = std::size_t{256} * 1024;

// Returns the JSON to send for the task, or an error that names the unresolved reference. A compensation
// receives both the input and the output of its step.
[[nodiscard]] Result<std::string, std::string> resolve_input(const Saga& saga, const Task& task);

// Returns the reference errors that can be detected before the saga starts. A reference must resolve in the
// saga's input, or name a step on which this step depends.
[[nodiscard]] std::vector<std::string> check_references(const Definition& definition, std::size_t step);

}  // namespace vow::sagas
