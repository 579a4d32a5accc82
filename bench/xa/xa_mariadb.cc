// Measures transactions across two MariaDB servers, with Vow and with hand-written two-phase commit.
#include "bench/xa/accounts_mysql.h"
#include "bench/xa/two_branches.h"

int main(int argc, char** argv) {
  using namespace vow::bench;
  auto options = TwoBranchesOptions::parse(argc, argv);
  const auto from = accounts_in_mariadb(options.threads, options.network);
  const auto to = accounts_in_mariadb(options.threads, options.network);
  compare_two_branches("xa_mariadb", options, *from, *to);
  return 0;
}
