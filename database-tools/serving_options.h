// The settings of a database that an agent serves.
#pragma once

#include <chrono>

namespace vow {

struct ServingOptions {
  bool allows_replica = false;  // accepts a server that applies another's changes
  std::chrono::milliseconds retention = std::chrono::hours(1);  // of markers, barrier rows and step rows
  bool is_development = false;                                  // the agent runs in `vow serve --dev`
  std::chrono::milliseconds check_interval = std::chrono::seconds(1);  // of the database
};

}  // namespace vow
