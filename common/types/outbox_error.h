// The markers in the column `error` of vow_outbox (docs/internals/relay.md).
//
// The column has no field for a code, so two strings at fixed positions serve as codes. The relay writes them, and the
// coordinator and the command line of adjacent releases read them, so they must never change.
#pragma once

#include <string_view>

namespace vow::outbox_error {

// Starts the error of a valid message whose transaction is unfinished. The xid follows.
inline constexpr std::string_view awaits_branches = "waiting for the branches of transaction ";
// Precedes the first colon if the sink has failed. A rejection can quote any text after its colon.
inline constexpr std::string_view sink_outage = " is unavailable";

}  // namespace vow::outbox_error
