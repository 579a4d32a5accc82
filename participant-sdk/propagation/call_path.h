// Where in a transaction something happens. A repeated request has the same path, and so the same names.
//
// The initiator is at the root. Each outgoing call gets a path of its own, made of the caller's path and the
// call's number. A branch is named after its resource and the path where it is made. Names are short, so
// paths are hashed. If two branches got the same name by chance, one branch would get votes with two nonces,
// which rolls the transaction back.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace vow::sdk {

using Path = std::uint64_t;
inline constexpr Path root_path = 0;

// The path of branches that all calls of a transaction share.
inline constexpr Path shared_path = ~Path{0};

[[nodiscard]] Path call_path(Path caller, std::uint32_t nth_call);
// 10 characters.
[[nodiscard]] std::string branch_name(Path made_at, std::string_view resource);
// Likewise, of the nth branch there that is recorded rather than prepared (preparation::is_recorded).
[[nodiscard]] std::string recorded_branch_name(Path made_at, std::string_view resource, std::uint32_t nth);

}  // namespace vow::sdk
