// The payment service as a process: `payments_process COORDINATOR KIND ADDRESS DATABASE`. It prints its port
// and serves until stdin is closed.
#include <cstdio>

#include "tests/sdk/propagation/http/payments.h"

int main(int argc, char** argv) {
  if (argc != 5) return 2;
  vow::client_options options;
  options.endpoints = {argv[1]};
  options.recovery_interval = std::chrono::milliseconds(200);
  const vow::poco::Payments payments(options, {argv[2], argv[3], argv[4]});
  std::printf("%d\n", payments.port());
  std::fflush(stdout);
  while (std::getchar() != EOF) {
  }
}
