// Provides the delaying proxies of xa/network.h to a script. The argument is the round-trip time in microseconds. For
// each line of input, which is the port of a server, it prints the port of a new proxy.
#include <iostream>
#include <string>

#include "bench/options.h"
#include "bench/xa/network.h"

int main(int argc, char** argv) {
  if (argc != 2) vow::bench::fatal("usage: vow_bench_delay MICROSECONDS");

  vow::bench::Network network(std::chrono::microseconds(std::stoi(argv[1])));
  for (std::uint16_t port = 0; std::cin >> port;) std::cout << network.route_to(port) << '\n' << std::flush;
  return 0;
}
