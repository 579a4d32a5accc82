// The branch registrations that wait for a locked row, and the wait-for graph of their transactions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "coordinator/service/types/requests.h"
#include "coordinator/state/registered/records.h"

namespace vow::services {

// A request to register a branch, from its admission until its response.
struct Registration {
  std::uint64_t arrival = 0;  // unique, and lower for older requests
  registered::Register record{};
  std::uint64_t wait_until_ms = 0;  // monotonic
  Callback<wire::BranchResponse> done{};
  bool has_waited = false;
};

class RowWaits {
 public:
  // `holder` holds the request's first row, or has a proposal for it in flight.
  void add(Registration request, const txn::Xid& holder);
  // Removes and returns the requests that wait for `holder`, oldest first.
  [[nodiscard]] std::vector<Registration> take(const txn::Xid& holder);
  // Removes and returns the requests whose wait has ended at `now_ms`.
  [[nodiscard]] std::vector<Registration> take_expired(std::uint64_t now_ms);
  [[nodiscard]] std::vector<Registration> take_cancelled();
  // Returns the time until the first wait ends, if there is one.
  [[nodiscard]] std::optional<std::uint64_t> remaining_ms(std::uint64_t now_ms) const;
  // Returns true if `holder` waits for `waiter`, directly or not. A search that grows too large gives up,
  // which leaves the deadlock to the timeout.
  [[nodiscard]] bool closes_cycle(const txn::Xid& waiter, const txn::Xid& holder) const;
  [[nodiscard]] std::size_t size() const { return waits_.size(); }

 private:
  struct Wait {
    Registration request;
    txn::Xid holder;
  };
  using Index = std::set<std::pair<txn::Xid, std::uint64_t>>;
  [[nodiscard]] std::vector<Registration> remove(const std::vector<std::uint64_t>& arrivals);

  std::map<std::uint64_t, Wait> waits_;  // by arrival, which is also the order of expiry
  Index by_holder_;
  Index by_waiter_;
};

}  // namespace vow::services
