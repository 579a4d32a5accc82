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

#include "participant-sdk/propagation/call_path.h"

#include "vow/branch.h"
#include "vow/call.h"

namespace vow::sdk {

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
