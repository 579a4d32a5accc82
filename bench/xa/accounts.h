// A database of accounts on which Vow and a baseline run the same work.
//
// The baseline is hand-written two-phase commit without a coordinator: the same statement on the same server,
// one connection per thread, and no unnecessary round trips. It does not recover from a crash between its two
// commits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "vow/client.h"
#include "vow/tx.h"

namespace vow::bench {

// Large enough to give each thread its own rows.
inline constexpr std::size_t max_accounts = 64'000;

// Resources that a database has consumed since it started.
struct DatabaseUsage {
  double cpu_s = 0;  // server CPU time; 0 for an embedded database
  std::uint64_t syncs = 0;
};

// One branch of a baseline transaction, with its own connection. Not thread-safe.
class BareBranch {
 public:
  virtual ~BareBranch() = default;
  virtual void work(std::size_t account, int amount) = 0;
  virtual void prepare() = 0;
  virtual void commit() = 0;
};

class Accounts {
 public:
  virtual ~Accounts() = default;

  [[nodiscard]] virtual std::unique_ptr<BareBranch> connect() = 0;
  // Registers the database as a resource. Until leave(), work() may be called from as many threads as were
  // passed to the constructor.
  virtual void serve(client& sdk_client, const std::string& name) = 0;
  virtual void leave() = 0;
  virtual void work(tx& txn, std::size_t account, int amount) = 0;

  [[nodiscard]] virtual DatabaseUsage usage() = 0;
  // Returns the sum of all balances, which is initially 0.
  [[nodiscard]] virtual std::int64_t sum() = 0;
  // Returns the number of currently prepared transactions.
  [[nodiscard]] virtual std::size_t prepared() = 0;
};

}  // namespace vow::bench
