#include "examples/order-payment/demo/cluster.h"

#include <chrono>
#include <stdexcept>
#include <thread>

#include <fmt/format.h>

#include "examples/order-payment/demo/http.h"
#include "tests/support/free_ports.h"

namespace vow::demo {

Cluster::Cluster(const std::string& dir, const std::vector<std::string>& flags, bool with_seata)
    : ports_(testing::free_ports(5 * size)) {
  for (std::size_t i = 0; i < size; ++i) {
    const auto address = [&](std::size_t offset) { return fmt::format("127.0.0.1:{}", ports_[offset + i]); };
    Process::Command command{
        .args = {VOW_BINARY, "serve", "--node.data", fmt::format("{}/node-{}", dir, i + 1), "--node.name",
                 fmt::format("node-{}", i + 1), "--client.listen", address(0), "--peer.listen", address(size),
                 "--http.listen", address(2 * size), "--cluster.initial", join_addresses(size),
                 "--sagas.allowed_hosts", "127.0.0.1"},
        .environment = {},
        .log = fmt::format("{}/node-{}.log", dir, i + 1)};
    command.args.insert(command.args.end(), flags.begin(), flags.end());
    if (with_seata) {
      command.args.insert(command.args.end(), {"--seata.listen", address(3 * size), "--seata.metadata_listen",
                                               address(4 * size)});
    }

    nodes_[i] = std::make_unique<Process>(std::move(command));
    start(i);
  }

  (void)leader();
}

std::string Cluster::join_addresses(std::size_t offset, const char* separator) const {
  std::string list;
  for (std::size_t i = 0; i < size; ++i) {
    list += fmt::format("{}127.0.0.1:{}", i == 0 ? "" : separator, ports_[offset + i]);
  }
  return list;
}

std::string Cluster::endpoints() const {
  return "vow://" + join_addresses(0, ",vow://") + ",http://" + join_addresses(2 * size, ",http://");
}

std::optional<std::size_t> Cluster::find_leader() const {
  for (std::size_t i = 0; i < size; ++i) {
    const auto response = http::get(http_port(i), "/v1/cluster");
    if (response.status == 200 && response.json().optValue("is_leader", false)) return i;
  }
  return std::nullopt;
}

std::size_t Cluster::leader() const {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (std::chrono::steady_clock::now() < deadline) {
    if (const auto found = find_leader()) return *found;
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  throw std::runtime_error("timed out after 60 s waiting for a leader");
}

std::size_t Cluster::unfinished() const {
  std::size_t count = 0;
  for (const char* state : {"open", "preparing", "deciding", "committing", "rolling_back"}) {
    const auto response = http::get(http_port(leader()), std::string("/v1/transactions?state=") + state);
    const auto transactions = response.json().getArray("transactions");
    if (transactions) count += transactions->size();
  }
  return count;
}

}  // namespace vow::demo
