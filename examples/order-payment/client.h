// SDK options shared by all services: configured from the environment, logging to standard error.
#pragma once

#include <cstdio>
#include <string>
#include <string_view>

#include <vow/client.h>

#include "tracing.h"

namespace shop {

// The shop's transactions keep no state between attempts, so they may run again after a deadlock or a restart.
inline constexpr vow::retry retries{.max_attempts = 12};

inline vow::client_options client_options() {
  vow::client_options options;
  options.log = [](vow::log_level level, std::string_view message) {
    if (level == vow::log_level::debug) return;
    const std::string line = std::string(vow::name(level)) + ": " + std::string(message) + "\n";
    std::fputs(line.c_str(), stderr);
  };
  options.tracer = make_tracer();
  return options;
}

}  // namespace shop
