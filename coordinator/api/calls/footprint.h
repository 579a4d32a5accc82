// Estimates the memory that requests and responses occupy, for services::CallBudget.
#pragma once

#include <cstddef>
#include <string>

#include "coordinator/service/types/requests.h"
#include "thrift/gen/client/fields.h"

namespace vow::api {

// The memory of a pending request apart from its fields: callbacks, waiter, and verdict or error.
inline constexpr std::size_t request_overhead_bytes = 512;

// Returns the memory that a value of an IDL type owns, excluding its own size.
template <class T>
std::size_t heap_bytes(const T& value) {
  std::size_t bytes = 0;
  if constexpr (std::is_same_v<T, std::string>) {
    bytes = value.size();
  } else if constexpr (is_list<T>) {
    for (const auto& item : value) bytes += sizeof(item) + heap_bytes(item);
  } else if constexpr (std::is_class_v<T>) {
    visit_fields(value, [&](const Field&, const auto& member, bool) {
      bytes += heap_bytes(member);
      return true;
    });
  }
  return bytes;
}

inline std::size_t heap_bytes(const services::PollResponse& response) {
  std::size_t bytes = response.commands.size() * sizeof(services::Command);
  for (const services::Command& command : response.commands) {
    bytes += command.traceparent.size();
    if (command.branch)
      bytes += sizeof(wire::BranchTask) + command.branch->data.size() + command.resource.size();
    if (command.step) bytes += command.step->input.size() + command.step->output.size();
  }
  return bytes;
}

}  // namespace vow::api
