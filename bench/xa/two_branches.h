// The driver of the xa benchmarks: compares two-branch transactions through Vow with the baseline.
//
// Each transaction debits an account in one database and credits one in another. Threads use disjoint
// accounts, so there is no row contention. The coordinator is one durable in-process node.
#pragma once

#include <memory>
#include <string>

#include "bench/xa/accounts.h"

namespace vow::bench {

struct TwoBranchesOptions {
  double seconds;
  std::size_t threads;
  std::string json;

  [[nodiscard]] static TwoBranchesOptions parse(int argc, char** argv);
};

// Prints the results, ending with one line of JSON. Exits with an error if the balances do not sum to zero or
// a branch is left prepared.
void compare_two_branches(const std::string& name, const TwoBranchesOptions& options, Accounts& from,
                          Accounts& to);

}  // namespace vow::bench
