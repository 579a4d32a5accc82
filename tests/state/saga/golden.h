// Golden files: each unindented line is an input, and the indented lines below it are the expected output.
#pragma once

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <sstream>
#include <string>

#include <gtest/gtest.h>

namespace vow::sagas {

// Runs the inputs and compares the output with the file. VOW_REWRITE_SCRIPTS=1 updates the file; review the
// diff.
inline void expect_golden(const std::filesystem::path& file,
                          const std::function<std::string(const std::string& line)>& run) {
  std::stringstream text;
  text << std::ifstream(file).rdbuf();
  std::string actual;
  for (std::string line; std::getline(text, line);) {
    if (line.starts_with("  ")) continue;
    actual += line + "\n";
    if (!line.empty() && !line.starts_with('#')) actual += run(line);
  }
  if (std::getenv("VOW_REWRITE_SCRIPTS") != nullptr) std::ofstream(file) << actual;
  EXPECT_EQ(text.str(), actual) << file;
}

}  // namespace vow::sagas
