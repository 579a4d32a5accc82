// Finds the outcome of a transaction: at the coordinator, or in the one database that committed it in one
// phase.
#pragma once

#include "participant-sdk/cpp/branch/resource_registry.h"

namespace vow::sdk {

// Thread-safe.
class OutcomeResolver {
 public:
  OutcomeResolver(Runtime& runtime, Clusters& clusters, ResourceRegistry& resources)
      : runtime_(runtime), clusters_(clusters), resources_(resources) {}

  // Remembers a one-phase commit to which the database did not respond.
  void add_in_doubt(const preparation& id, const std::string& resource);
  // Implements client::wait_for_outcome().
  [[nodiscard]] outcome wait(const std::string& xid, Instant until, const std::stop_token& stop);
  // Waits briefly for the winner of a deadlock to finish. A victim that restarted immediately would block it
  // again.
  void wait_for_winner(const std::string& xid, const std::stop_token& stop);

 private:
  struct InDoubt {
    preparation id;
    std::string resource;
  };
  // Returns `unknown` if a database cannot be queried now, and nullopt if no database knows the transaction.
  [[nodiscard]] std::optional<outcome> local_outcome(const std::string& xid);
  [[nodiscard]] outcome resolve(const InDoubt& entry);

  Runtime& runtime_;
  Clusters& clusters_;
  ResourceRegistry& resources_;
  std::map<std::string, InDoubt> in_doubt_;  // by xid; guarded by the client mutex
};

}  // namespace vow::sdk
