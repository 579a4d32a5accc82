// The files of the console, which the build puts into the program.
#pragma once

#include <map>
#include <string_view>

namespace vow::console {

// By name: "index.html".
[[nodiscard]] const std::map<std::string_view, std::string_view>& files();

}  // namespace vow::console
