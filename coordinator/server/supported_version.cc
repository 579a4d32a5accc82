#include "coordinator/server/supported_version.h"

namespace vow::server {

std::uint32_t supported_version() { return 3; }

}  // namespace vow::server
