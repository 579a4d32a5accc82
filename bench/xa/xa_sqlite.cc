// Measures transactions across two SQLite files, with Vow and with a non-atomic floor (see
// accounts_sqlite.h).
#include "bench/xa/accounts_sqlite.h"
#include "bench/xa/two_branches.h"

int main(int argc, char** argv) {
  using namespace vow::bench;
  auto options = TwoBranchesOptions::parse(argc, argv);
  const auto from = accounts_in_sqlite();
  const auto to = accounts_in_sqlite();
  compare_two_branches("xa_sqlite", options, *from, *to);
  return 0;
}
