// Counts the system calls of this process with ptrace.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

namespace vow::bench {

// Runs `work`, and returns the number of system calls that all threads have made meanwhile, apart from those of
// traffic.h. Returns nullopt if the system forbids ptrace.
[[nodiscard]] std::optional<std::uint64_t> count_system_calls(const std::function<void()>& work);

}  // namespace vow::bench
