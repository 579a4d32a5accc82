// Proposes the records of registered transactions, and reports their results.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "coordinator/service/context/leader_context.h"

namespace vow::services {

// Returns the error for a call whose record may or may not be applied.
[[nodiscard]] Failure<Error> leadership_lost();

class RegisteredProposals {
 public:
  // Receives the record and its result. There is no result if leadership was lost first.
  using OnApplied = std::function<void(registered::Record, std::optional<registered::Result>)>;

  explicit RegisteredProposals(LeaderContext& leader) : leader_(leader) {}

  // Calls `done` exactly once, and never before returning. `charge` is held until then. `proposer` is as for
  // LeaderContext::propose().
  void propose(registered::Record record, Account* proposer, OnApplied done, Charge charge = {});
  // Completes the proposal of this record, if there is one. The log may reorder proposals.
  void on_applied(const registered::Record& record, registered::Result result);
  void shutdown();

 private:
  using Key = std::pair<txn::Xid, std::uint64_t>;  // with the branch id, or 0
  struct Pending {
    registered::Record record;
    OnApplied done;
    Charge charge;
  };
  [[nodiscard]] static Key key_of(const registered::Record& record);

  LeaderContext& leader_;
  std::multimap<Key, Pending> pending_;
};

}  // namespace vow::services
