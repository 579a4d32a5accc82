// Reads a whole file.
#pragma once

#include <fstream>
#include <sstream>
#include <string>

namespace vow {

// Returns an empty string if the file cannot be read.
inline std::string read_file(const std::string& path) {
  std::ostringstream contents;
  contents << std::ifstream(path).rdbuf();
  return contents.str();
}

}  // namespace vow
