// The database user of the programs under test. It has exactly the privileges in docs/operate/databases.md.
#pragma once

namespace vow::testing {

inline constexpr const char* service_user = "service";

}  // namespace vow::testing
