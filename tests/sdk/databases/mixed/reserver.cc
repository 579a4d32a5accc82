// Reserves goods, prints its xid, and crashes either right after the try (WHEN is `attempt`) or after the
// commit decision (`confirm`).
// Usage: reserver WHEN TIMEOUT_MS COORDINATORS ORDERS MONEY_SOCKET MONEY_DATABASE STOCK
#include <csignal>
#include <cstdlib>
#include <iostream>

#include <unistd.h>

#include "tests/sdk/databases/mixed/stores.h"
#include "tests/support/retrying.h"

int main(int argc, char** argv) {
  if (argc != 8) return 2;
  const std::string when = argv[1];
  const vow::sdk::ShopAddresses places{argv[3], argv[4], argv[5], argv[6], argv[7]};
  const auto die = [] { ::kill(::getpid(), SIGKILL); };
  vow::sdk::Stores stores(places, vow::sdk::client_options_for(places), die);
  vow::run_options options = vow::retrying;
  options.timeout = std::chrono::milliseconds(std::atoi(argv[2]));
  stores.client().run("reserve", options, [&](vow::tx& txn) {
    stores.reserve(txn);
    std::cout << txn.xid() << std::endl;
    if (when == "attempt") die();
  });
  return 1;
}
