// Options for a transaction that meets conflicts, restarts or injected faults.
#pragma once

#include "vow/client.h"

namespace vow {

inline const run_options retrying{.retry = {.max_attempts = 12}};

}  // namespace vow
