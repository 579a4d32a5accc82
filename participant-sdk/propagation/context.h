// The two headers in which a transaction travels (vow/call.h).
//
//   vow-context   1.<xid>.<path, 16 hexadecimal digits>.<when it was first begun, in ms since 1970>.<resources where it
//                 has work, with commas between>. The last two are for the search for deadlocks, and may be missing
//   vow-branches  1.<branch>.<nonce in decimal>, once for each preparation, with commas between; "1" if there
//                 is none. Nonce 0: a branch that several calls share, and that is not prepared yet
//
// The first number is the version of the format. A reader refuses a version that it does not know: a context
// that is half understood would lose work.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "vow/branch.h"
#include "vow/call.h"

namespace vow::sdk {

// Where in a transaction something happens. A repeated request has the same path, and so the same names.
//
// The initiator is at the root. Each outgoing call gets a path of its own, made of the caller's path and the
// call's number. A branch is named after its resource and the path where it is made. Names are short, so
// paths are hashed. If two branches got the same name by chance, one branch would get votes with two nonces,
// which rolls the transaction back.
using Path = std::uint64_t;
inline constexpr Path root_path = 0;

// The path of branches that all calls of a transaction share.
inline constexpr Path shared_path = ~Path{0};

[[nodiscard]] Path call_path(Path caller, std::uint32_t nth_call);
// 10 characters.
[[nodiscard]] std::string branch_name(Path made_at, std::string_view resource);
// Likewise, of the nth branch there that is recorded rather than prepared (preparation::is_recorded).
[[nodiscard]] std::string recorded_branch_name(Path made_at, std::string_view resource, std::uint32_t nth);

// How many resources are named where a transaction has work, as in thrift/client.thrift.
inline constexpr std::size_t resources_max = 64;

struct Context {
  std::string xid;
  Path path = root_path;
  std::uint64_t begun_ms = 0;
  std::vector<std::string> works_in{};
  bool operator==(const Context&) const = default;
};

[[nodiscard]] std::string encode(const Context& context);
[[nodiscard]] std::optional<Context> parse_context(std::string_view text);
// None: there is no such header, or it cannot be read.
[[nodiscard]] std::optional<Context> context_of(const headers& request);
[[nodiscard]] bool is_header(std::string_view name, std::string_view wanted);

[[nodiscard]] std::string encode(const std::vector<preparation>& branches);
// `xid` is the transaction of all these branches.
[[nodiscard]] std::optional<std::vector<preparation>> parse_branches(std::string_view text,
                                                                     const std::string& xid);

}  // namespace vow::sdk
