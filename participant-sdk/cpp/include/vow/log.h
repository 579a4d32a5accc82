/// @file
/// The logging callback. The SDK logs nothing unless client_options::log is set.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "vow/export.h"

namespace vow {

/// The severity of a log message. The SDK retries automatically after a `warning`; an `error` needs an
/// operator.
enum class log_level : std::uint8_t { debug, info, warning, error };
/// Returns the name of the level.
[[nodiscard]] VOW_EXPORT std::string_view name(log_level level);

/// A callback for log messages. It may be called concurrently from any thread, and must not throw or call the
/// SDK.
using log_handler = std::function<void(log_level level, std::string_view message)>;

}  // namespace vow
