// Test data in which what was given stands at the beginning of a line, and what came of it is indented below.
#pragma once

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <sstream>
#include <string>

#include <gtest/gtest.h>

namespace vow::sagas {

// Compares the file with what comes of it now. VOW_REWRITE_SCRIPTS=1 writes it anew; then read the difference.
inline void expect_as_written(const std::filesystem::path& file,
                              const std::function<std::string(const std::string& line)>& outcome_of) {
  std::stringstream text;
  text << std::ifstream(file).rdbuf();
  std::string now;
  for (std::string line; std::getline(text, line);) {
    if (line.starts_with("  ")) continue;
    now += line + "\n";
    if (!line.empty() && !line.starts_with('#')) now += outcome_of(line);
  }
  if (std::getenv("VOW_REWRITE_SCRIPTS") != nullptr) std::ofstream(file) << now;
  EXPECT_EQ(text.str(), now) << file;
}

}  // namespace vow::sagas
