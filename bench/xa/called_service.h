// Puts a database behind a service, which both Vow and the floor call over Unix sockets.
//
// The service has its own threads and its own vow::client, but shares the benchmark's process. The floor prepares
// before it responds, and commits with a second call. Vow prepares after the response, and its coordinator sends a command.
#pragma once

#include <memory>

#include "bench/xa/accounts.h"
#include "bench/xa/network.h"

namespace vow::bench {

// `accounts` and `network` must outlive the result.
[[nodiscard]] std::unique_ptr<Accounts> behind_service(Accounts& accounts, const client_options& options,
                                                       const Network& network);

}  // namespace vow::bench
