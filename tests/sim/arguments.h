// Command-line arguments of vow_sim.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/base/result.h"
#include "tests/sim/options.h"

namespace vow::sim {

struct Arguments {
  bool help = false;
  bool list_bugs = false;
  bool rare = false;
  std::uint64_t seeds = 200;
  std::optional<std::uint64_t> first_seed;  // random if unset
  std::optional<std::uint64_t> seed;        // run only this seed and print its trace
  std::size_t jobs = 1;
  std::string json;  // file that receives a copy of the JSON report
  std::string bug;   // name of the injected bug to enable
  bool shrink = true;
  Restrictions restrictions;
};

extern const char* const usage;

// Parses the command line, or returns an error message.
[[nodiscard]] Result<Arguments, std::string> parse(int argc, const char* const* argv);

}  // namespace vow::sim
