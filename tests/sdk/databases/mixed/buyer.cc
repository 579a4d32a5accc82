// Makes purchases until it is killed, and prints "." for each commit.
// Usage: buyer COORDINATORS ORDERS MONEY_SOCKET MONEY_DATABASE STOCK
#include <unistd.h>

#include "tests/sdk/databases/mixed/shop.h"

int main(int count, char** words) {
  if (count != 6) return 2;
  vow::sdk::Shop shop({words[1], words[2], words[3], words[4], words[5]});
  for (int nth = 0;; ++nth) {
    try {
      shop.buy(nth);
    } catch (const vow::error&) {
      continue;
    }
    if (::write(1, ".", 1) != 1) return 0;
  }
}
