// Contract tests for storage/log/log_store.h. Each implementation provides a LogMedium and instantiates them:
//
//   INSTANTIATE_TEST_SUITE_P(Memory, LogContract, ::testing::Values(LogFactory{...}), factory_name);
//
// The tests are in log_contract.cc (one per clause) and log_contract_crash_test.cc (crashes at every step and
// random histories).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "common/base/random.h"
#include "storage/log/log_store.h"

namespace vow::storage {

// The storage under one log, with fault injection. Call create() first. store() then returns the open store
// until a reopen_...() call replaces it.
class LogMedium {
 public:
  virtual ~LogMedium() = default;

  [[nodiscard]] virtual Result<void> create(Identity identity) = 0;
  // Simulates kill -9 and reopens the store. Returns any error from opening it.
  [[nodiscard]] virtual Result<void> reopen_after_crash() = 0;
  // Simulates a power loss, which randomly discards unsynced data, and reopens the store.
  [[nodiscard]] virtual Result<void> reopen_after_power_loss() = 0;
  virtual LogStore& store() = 0;

  // While the medium is full, writes that need space fail with Fault::no_space.
  virtual void set_full(bool full) = 0;
  // Makes the next write() fail in a disk write or a sync.
  enum class Call : std::uint8_t { write, sync };
  virtual void fail_next(Call call) = 0;
  // Simulates a crash after `steps` more modifications of the disk. That write() and all later calls fail
  // until the store is reopened.
  virtual void crash_after(std::uint64_t steps) = 0;
  // Returns true once the simulated crash has happened.
  [[nodiscard]] virtual bool has_crashed() const = 0;
  // Closes the store and flips a random bit in its files. The next call must be reopen_after_crash(). Returns
  // false and does nothing if the implementation has no files.
  virtual bool close_and_flip_bit(Random& random) = 0;
};

struct LogFactory {
  std::string name;
  std::function<std::unique_ptr<LogMedium>(std::uint64_t seed)> make_medium;
};

inline std::string factory_name(const ::testing::TestParamInfo<LogFactory>& info) { return info.param.name; }

class LogContract : public ::testing::TestWithParam<LogFactory> {
 protected:
  static constexpr Identity identity_{ClusterId(7), NodeId(11)};

  // Returns a medium with a new, empty store.
  static std::unique_ptr<LogMedium> new_medium(std::uint64_t seed);
};

}  // namespace vow::storage
