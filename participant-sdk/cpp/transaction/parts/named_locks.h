// The named locks of a transaction (tx::lock()). The coordinator releases them when the transaction ends.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "participant-sdk/cpp/transaction/parts/gate.h"

#include "vow/lock.h"

namespace vow::sdk {

class NamedLocks {
 public:
  // All names share this subject of a Gate::Operation, so that a transaction waits for one lock at a time.
  static constexpr const char* subject = "a named lock";

  explicit NamedLocks(const TransactionContext& context) : context_(context) {}

  // Returns the token if the transaction holds the lock. Throws if it would have to upgrade a shared lock.
  [[nodiscard]] std::optional<std::uint64_t> find(const Gate::Lock&, std::string_view name,
                                                  bool is_shared) const;
  // Waits for the lock, and returns its token. Releases `lock` meanwhile.
  [[nodiscard]] std::uint64_t acquire(Gate::Lock lock, std::string_view name, lock_options options);

  // Returns true after the first request. The coordinator must then decide the transaction, because only it knows
  // whether the locks are still held.
  [[nodiscard]] bool were_requested() const { return were_requested_; }
  // Throws if the coordinator has rolled back because the lease of a lock ended.
  void throw_if_lease_ended(const wire::TransactionResponse& response) const;

 private:
  struct OwnLock {
    std::uint64_t token = 0;
    bool is_shared = false;
    std::int64_t lease = 0;
  };

  const TransactionContext& context_;
  std::map<std::string, OwnLock, std::less<>> locks_;
  bool were_requested_ = false;
};

}  // namespace vow::sdk
