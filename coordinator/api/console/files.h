// Console files embedded by the build.
#pragma once

#include <map>
#include <string_view>

namespace vow::console {

// Returns the file contents by name, such as "index.html".
[[nodiscard]] const std::map<std::string_view, std::string_view>& files();

}  // namespace vow::console
