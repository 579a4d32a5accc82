// Asks the coordinator whether the other branches of the messages' transactions have committed.
#pragma once

#include <stop_token>
#include <vector>

#include "participant-sdk/cpp/core/client_core.h"
#include "relay/postponements.h"

namespace vow::sdk {

// Leaves a row pending only if it has no xid, or if the leader of its cluster reports the transaction as
// complete. There must be at most 1,000 rows, with valid xids.
void check_completions(ClientCore& core, const std::vector<BatchRow*>& rows, const std::stop_token& stop);

}  // namespace vow::sdk
