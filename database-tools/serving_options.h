// The settings of a database that an agent serves.
#pragma once

#include <chrono>

namespace vow {

struct ServingOptions {
  bool allows_replica = false;  // accepts a server that applies another's changes
  std::chrono::milliseconds retention = std::chrono::hours(1);  // of markers, barrier rows and step rows
};

}  // namespace vow
