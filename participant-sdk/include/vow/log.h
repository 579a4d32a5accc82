/// @file
/// How the SDK reports what happens while it works. It writes no log by itself.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "vow/export.h"

namespace vow {

/// `warning`: the SDK tries again by itself. `error`: a person should look at it.
enum class log_level : std::uint8_t { debug, info, warning, error };
/// Returns the name of the level.
[[nodiscard]] VOW_EXPORT std::string_view name(log_level level);

/// Called on any thread, also on several at once. It may not throw, nor call the SDK.
using log_handler = std::function<void(log_level level, std::string_view message)>;

}  // namespace vow
