// Finds the injected bugs in source files, for comparison with a catalog.
#pragma once

#include <filesystem>
#include <regex>
#include <set>
#include <string>

#include "tests/support/read_file.h"

namespace vow {

// Returns the names of the bugs in the directory's sources. The path is relative to the repository root.
inline std::set<std::string> bugs_in(const std::string& directory) {
  const std::regex pattern("VOW_INJECTED_BUG\\((\\w+)\\)");
  std::set<std::string> names;
  for (const auto& file : std::filesystem::recursive_directory_iterator(directory)) {
    if (file.path().extension() != ".cc" && file.path().extension() != ".h") continue;
    if (file.path().filename() == "bug_injection.h") continue;
    const std::string content = read_file(file.path());
    for (std::sregex_iterator it(content.begin(), content.end(), pattern), end; it != end; ++it)
      names.insert((*it)[1]);
  }
  return names;
}

}  // namespace vow
