// The driver of the xa benchmarks: compares two-branch transactions through Vow with the other sides (environment.h).
#pragma once

#include <memory>
#include <string>

#include "bench/xa/accounts.h"
#include "bench/xa/network.h"

namespace vow::bench {

struct TwoBranchesOptions {
  double seconds;
  std::size_t rounds;
  std::size_t threads;
  bool is_floor_parallel;
  std::string only;      // the names of the variants to run, or empty for all
  std::string atomikos;  // its class path, or empty to omit it
  std::string json;
  Network network;

  [[nodiscard]] static TwoBranchesOptions parse(int argc, char** argv);
};

// Prints the results, ending with one line of JSON. Exits with an error if the balances do not match the number of
// transactions, or if a transaction returned before its phase two had finished.
void compare_two_branches(const std::string& name, TwoBranchesOptions& options, Accounts& from, Accounts& to);

}  // namespace vow::bench
