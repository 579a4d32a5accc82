// The implementations of a transfer on the same databases: Vow, the floor (floor.h), plain commits and Atomikos.
//
// Each transaction debits an account in one database, then credits the account with the same id in another. The lock
// order is fixed, so there are no deadlocks. The coordinator is one durable node in its own process.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "bench/processes.h"
#include "bench/xa/accounts.h"
#include "bench/xa/atomikos.h"
#include "bench/xa/comparison.h"
#include "bench/xa/floor.h"
#include "bench/xa/network.h"
#include "tests/support/temporary_directory.h"

namespace vow::bench {

// The rows of a branch: one that no other thread uses, one of eight that all share, or ten of its own.
enum class Rows : std::uint8_t { disjoint, hot, ten };
// The owner of the databases.
enum class Topology : std::uint8_t { initiator, called_services };

class Environment {
 public:
  struct Options {
    Topology topology = Topology::initiator;
    std::size_t threads = 1;
    bool is_floor_parallel = true;
  };

  Environment(const Options& options, Network& network, Accounts& from, Accounts& to);

  [[nodiscard]] Side vow_side(Rows rows);
  [[nodiscard]] Side floor_side(Rows rows);
  [[nodiscard]] Side plain_side(Rows rows);
  // `atomikos` must outlive the result.
  [[nodiscard]] Side atomikos_side(Atomikos& atomikos, Rows rows);
  // Exits with an error unless the balances match the number of transactions.
  void finish();

 private:
  using Transfer = std::function<void(std::size_t thread, const Work& debit, const Work& credit)>;

  [[nodiscard]] Accounts& place(Accounts& accounts, Topology topology);
  [[nodiscard]] client_options connection_options();
  [[nodiscard]] std::size_t account(Rows rows, std::size_t thread, std::uint64_t index) const;
  void verify();
  [[nodiscard]] Side side(const char* name, Rows rows, const Transfer& transfer);
  [[nodiscard]] Usage used();

  const std::size_t threads_;
  Network& network_;
  std::atomic<std::int64_t> transfers_;
  const testing::TemporaryDirectory dir_;
  const ProcessCluster coordinator_{dir_.path(), 1};
  const client_options client_options_ = connection_options();
  client client_{client_options_};
  std::vector<std::unique_ptr<Accounts>> services_;
  Accounts& from_;
  Accounts& to_;
  Floor floor_;
};

}  // namespace vow::bench
