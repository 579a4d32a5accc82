// A child process that runs a workload until it is killed.
#pragma once

#include <string>
#include <vector>

#include "tests/sdk/databases/mixed/shop.h"
#include "tests/support/child_process.h"

namespace vow::sdk {

// Returns the command with the shop's addresses as further arguments.
inline std::vector<std::string> with_addresses(std::vector<std::string> command,
                                               const ShopAddresses& places) {
  command.insert(command.end(), {places.coordinators, places.orders, places.money_socket,
                                 places.money_database, places.stock});
  return command;
}

// The program prints one line for each purchase.
class Buyer {
 public:
  Buyer(const char* program, const ShopAddresses& places) : process_(with_addresses({program}, places)) {}

  // Waits for `more` further purchases. Returns false if the process ends first.
  bool wait_for(int more) {
    for (; more > 0 && process_.read_line(); --more) ++bought_;
    return more == 0;
  }
  // Sends SIGKILL. Returns the number of acknowledged purchases.
  int kill() {
    process_.kill();
    while (process_.read_line()) ++bought_;
    return bought_;
  }

 private:
  testing::ChildProcess process_;
  int bought_ = 0;
};

}  // namespace vow::sdk
