// Configuration from environment variables.
#pragma once

#include <cstdlib>
#include <string>

namespace shop {

// Returns the value of the variable, or the default if it is unset or empty.
inline std::string setting(const char* name, const std::string& default_value) {
  const char* const value = std::getenv(name);
  return value == nullptr || *value == 0 ? default_value : value;
}

}  // namespace shop
