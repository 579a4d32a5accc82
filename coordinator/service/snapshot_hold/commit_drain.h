// Waits until the commits that exist now have confirmed their branches on the resources of a hold.
//
// The drain finds them in two indexes by resource, txn::CommitIndex and RegisteredIndex, so the transactions
// on other resources cost it nothing. A commit stays in its index until it has confirmed, so the drain misses
// only commits that began after its first advance().
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/service/registered/registered_service.h"
#include "coordinator/service/txn/txn_service.h"

namespace vow::services {

class CommitDrain {
 public:
  // The sources of the transactions. They must outlive the drain.
  struct Sources {
    const LeaderContext& leader;
    const TxnService& native;
    const RegisteredService& registered;
  };

  CommitDrain(const Sources& sources, const std::vector<std::string>& resources)
      : sources_(sources), resources_(resources) {}

  // Starts again, with the commits that exist at the next advance().
  void restart() { progress_ = Progress(); }
  // Adds a commit that the scan may have passed.
  void add(const txn::Xid& xid);
  // Examines about `budget` transactions and branches. Returns their number.
  std::size_t advance(std::size_t budget);

  [[nodiscard]] bool is_done() const {
    return is_scan_complete() && progress_.next_name == resources_.names().size() &&
           progress_.awaited.empty();
  }
  // Returns true if advance() can make progress without a further confirmation.
  [[nodiscard]] bool has_more() const { return can_scan() || (!is_done() && !progress_.is_blocked); }

  [[nodiscard]] const HeldResources& resources() const { return resources_; }
  // Names the transaction and the branch that the drain is waiting for.
  [[nodiscard]] std::string describe_blocker() const;
  // Returns the Seata branches that the drain has skipped, because their databases do not know them.
  [[nodiscard]] std::vector<wire::UnconfirmedBranch> unconfirmed() const;

 private:
  // The scan of the registered transactions stops while this many commits are awaited.
  static constexpr std::size_t max_awaited = 1'000;
  // Further unconfirmed branches are awaited like any other, which bounds the size of a grant.
  static constexpr std::size_t max_unconfirmed = 1'000;

  struct Awaited {
    txn::Xid xid;
    // The index of the awaited branch. For a registered transaction, the earlier branches are not examined
    // again: their indexes are stable, and a branch never becomes covered or invisible again.
    std::size_t branch = 0;
  };
  enum class Status : std::uint8_t { finished, blocked, out_of_budget };

  struct Progress {
    // The native commits before this position are awaited, for one resource after the other.
    std::optional<std::uint64_t> end_position;
    std::size_t next_name = 0;
    // The scan of the registered transactions.
    std::size_t next_key = 0;
    txn::Xid scanned_to;
    std::vector<Awaited> awaited;
    bool is_blocked = false;  // the last of `awaited` was unfinished at the last advance()
    std::set<std::pair<txn::Xid, std::uint64_t>> unconfirmed;
  };

  [[nodiscard]] const registered::Table& registered_table() const {
    return sources_.leader.machine.registered();
  }
  [[nodiscard]] bool is_scan_complete() const { return progress_.next_key == resources_.keys().size(); }
  [[nodiscard]] bool can_scan() const {
    return !is_scan_complete() && progress_.awaited.size() < max_awaited;
  }
  void scan_next_registered();
  // Awaits the oldest remaining native commit of a resource. Returns false if no resource has one.
  bool await_next_native();

  // Returns true if the transaction commits, or may commit without passing the queue.
  [[nodiscard]] bool may_commit(const registered::Transaction& entry) const;

  // These look for a covered branch that has yet to commit, and note its index.
  [[nodiscard]] Status examine(Awaited& commit, std::size_t budget);
  [[nodiscard]] Status examine(Awaited& commit, const txn::Transaction& transaction);
  [[nodiscard]] Status examine(Awaited& commit, const registered::Transaction& entry, std::size_t budget);
  // Returns false if the branch has to be awaited instead.
  [[nodiscard]] bool add_unconfirmed(const registered::Branch& branch);

  const Sources sources_;
  const HeldResources resources_;
  Progress progress_;
  std::size_t cost_ = 0;  // of the current advance()
};

}  // namespace vow::services
