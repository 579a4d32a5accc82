// Configuration from environment variables.
#pragma once

#include <cstdlib>
#include <string>

namespace shop {

// Returns the value of the variable, or the default if it is unset or empty.
inline std::string setting(const char* name, const std::string& otherwise) {
  const char* const is = std::getenv(name);
  return is == nullptr || *is == 0 ? otherwise : is;
}

}  // namespace shop
