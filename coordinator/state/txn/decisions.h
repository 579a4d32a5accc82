// The replicated commit decisions. Only applied commands change them.
//
//             decide                 finish                      deadline + grace period
//   (none) ───────────▶ unfinished ───────────▶ finished ──────────────────────────────▶ bit
//                            │  ▲                                                          │
//                            └──┘ force (one branch; a finish still follows)               │ horizon passes
//                                                                                          ▼
//                                                                                      forgotten
//
// Invariants:
//   - A decision takes effect only if its xid has this cluster's id and the term of
//     its log entry. (Otherwise a deposed leader that is re-elected with a decision still queued would
//     contradict a final outcome.) Later decisions for the same xid are ignored.
//   - An unfinished decision is never dropped.
//   - A dropped decision keeps its bit at least until the horizon has passed its deadline.
//   - The horizon and the time never decrease, except in reset_time(). The horizon is always at least an hour
//     behind the time.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/containers/paged_array.h"
#include "coordinator/state/txn/committed_bits.h"
#include "coordinator/state/txn/decision.h"
#include "coordinator/state/txn/decision_table.h"
#include "coordinator/state/txn/drop_queue.h"
#include "coordinator/state/txn/epochs.h"
#include "coordinator/state/txn/forced_outcomes.h"
#include "coordinator/state/txn/resource_names.h"
#include "coordinator/state/txn/time_resets.h"

namespace vow::txn {

struct DecisionOptions {
  // Time after its deadline for which a finished decision retains its preparations. The value is part of the
  // replicated state.
  std::uint64_t grace_period_ms = 60'000;
};

class Decisions {
 public:
  explicit Decisions(const DecisionOptions& options = {}) : options_(options) {}

  enum class DecideResult : std::uint8_t {
    applied,
    duplicate,  // the xid already has a decision
    ignored,    // wrong cluster or term, or a registered xid
  };

  // Sets the identity of a new cluster.
  void bootstrap(std::uint32_t cluster_id, std::uint32_t incarnation);
  // Records that the state was restored from a backup that ends within `last_term`.
  void begin_incarnation(std::uint32_t incarnation, Term last_term);
  bool begin_epoch(const BeginEpoch& command, Term entry_term);
  // Returns false if the history of the transaction is not lost, or if the command contradicts an earlier
  // one.
  bool force(const ForceOutcome& force);

  DecideResult decide(const Decide& decide, Term entry_term);
  // Returns the result that decide() would have, without changing the state.
  [[nodiscard]] DecideResult check_decide(const Xid& xid, Term entry_term) const;
  void finish(const Finish& finish);
  void advance(const AdvanceTime& advance);
  // Raises the replicated time to the timestamp of a command.
  void observe_time(std::uint64_t timestamp_ms);
  void reset_time(const ResetTime& reset, Term entry_term);
  // Returns false if the decision or the branch does not exist.
  bool force(const ForceBranch& force);

  // Registered transactions (state/registered) share the bits, the finish order and the forced outcomes.
  void set_bit(const Xid& xid);
  [[nodiscard]] std::uint64_t next_finish_order() { return ++finished_count_; }
  // Returns false if the outcome contradicts an earlier one.
  [[nodiscard]] bool add_forced_outcome(const ForceOutcome& outcome) { return forced_outcomes_.add(outcome); }
  // Returns the first second in which a finished transaction may be dropped.
  [[nodiscard]] std::uint64_t drop_second(const Xid& xid) const;

  // Returns a copy of the decision. contains() is cheaper.
  [[nodiscard]] std::optional<Decision> find(const Xid& xid) const {
    return decisions_.at(decisions_.find(xid));
  }
  [[nodiscard]] bool contains(const Xid& xid) const { return decisions_.find(xid) != DecisionTable::no_slot; }
  // Returns whether the decision was compacted to a bit.
  [[nodiscard]] bool has_bit(const Xid& xid) const { return bits_.contains(xid); }
  // Returns the branches that an operator finished manually, or null if there are none.
  [[nodiscard]] const std::vector<ForceBranch>* forced(const Xid& xid) const;

  [[nodiscard]] bool is_local(const Xid& xid) const {
    return cluster_id_ != 0 && xid.cluster_id == cluster_id_;
  }
  // Returns whether the transaction may have a decision that this state lacks. The result is final only for
  // xids of earlier terms than the last applied entry.
  [[nodiscard]] bool is_history_lost(const Xid& xid) const;
  [[nodiscard]] const Epochs& epochs() const { return epochs_; }
  [[nodiscard]] const ForcedOutcomes& forced_outcomes() const { return forced_outcomes_; }
  [[nodiscard]] std::uint32_t cluster_id() const { return cluster_id_; }
  // Returns one random number for the bootstrap and one for each restore since, oldest first.
  [[nodiscard]] const std::vector<std::uint32_t>& incarnations() const { return incarnations_; }
  [[nodiscard]] std::uint32_t incarnation() const { return incarnations_.empty() ? 0 : incarnations_.back(); }
  // Returns whether the xid is older than the horizon. If so, its outcome is unknown unless it has a decision
  // or a bit.
  [[nodiscard]] bool is_beyond_horizon(const Xid& xid) const { return resets_.is_beyond(horizon_ms_, xid); }
  // Returns the time from which the transaction counts as expired: its deadline, or an earlier time reset.
  [[nodiscard]] std::uint64_t expiry_time_ms(const Xid& xid) const { return resets_.expiry_time_ms(xid); }
  // Returns whether the replicated time has reached expiry_time_ms().
  [[nodiscard]] bool is_expired(const Xid& xid) const { return time_ms_ >= expiry_time_ms(xid); }
  // Returns the latest timestamp in the log.
  [[nodiscard]] std::uint64_t time_ms() const { return time_ms_; }
  [[nodiscard]] std::uint64_t grace_period_ms() const { return options_.grace_period_ms; }
  [[nodiscard]] std::size_t size() const { return decisions_.size(); }
  // Returns an upper estimate of the memory of the decisions, their resource names and the committed bits.
  [[nodiscard]] std::size_t bytes() const;
  // Returns the memory of one decision, which must exist.
  [[nodiscard]] std::size_t decision_bytes(const Xid& xid) const { return slot_bytes(decisions_.find(xid)); }
  // Returns the memory of the decisions from the session that began `xid`.
  [[nodiscard]] std::size_t session_bytes(const Xid& xid) const {
    const auto session = by_session_.find(session_of(xid));
    return session == by_session_.end() ? 0 : session->second;
  }
  [[nodiscard]] std::size_t unfinished() const { return unfinished_; }
  // Returns a higher horizon if the bitmaps exceed the budget and the horizon can rise.
  [[nodiscard]] std::optional<std::uint64_t> proposed_horizon(std::size_t budget_bytes) const;
  // Returns how many AdvanceTime commands are needed to drop all expired decisions, up to `limit`.
  [[nodiscard]] std::size_t advances_due(std::uint64_t now_ms, std::size_t limit) const {
    return drop_queue_.advances_due(now_ms, limit);
  }
  [[nodiscard]] const CommittedBits& bits() const { return bits_; }
  [[nodiscard]] const ResourceNames& resources() const { return resources_; }

  // Slots in [0, slots()) allow incremental iteration while the decisions change.
  [[nodiscard]] std::size_t slots() const { return decisions_.slots(); }
  [[nodiscard]] std::optional<Decision> at(std::size_t slot) const { return decisions_.at(slot); }

  void check_invariants() const;

  // The snapshot state other than decisions and bitmaps.
  struct Header {
    std::uint32_t cluster_id = 0;
    std::vector<std::uint32_t> incarnations;
    std::uint64_t grace_period_ms = 0;
    std::uint64_t horizon_ms = 0;
    std::uint64_t time_ms = 0;
    std::uint64_t finished_count = 0;
    std::vector<std::string> resources;  // indexed by number; unused numbers are empty
    std::vector<ForceBranch> forced;
    std::vector<TimeReset> time_resets;
    std::vector<TermEpochs> epochs;
    std::vector<ForceOutcome> forced_outcomes;
  };
  struct Frozen {
    Header header;
    DecisionTable::Frozen decisions;
    PagedArray<CommittedBits::Chunk>::Frozen bits;
  };
  [[nodiscard]] Header header() const;
  [[nodiscard]] Frozen freeze() { return {header(), decisions_.freeze(), bits_.freeze()}; }
  // Restores an empty instance: first the header, then the other records in any order, then
  // finish_restore().
  void restore(Header header);
  void restore(Decision decision);
  void restore(const CommittedBits::Chunk& chunk) { bits_.restore(chunk); }
  void restore(const ForceBranch& force) { forced_[force.xid].push_back(force); }
  void finish_restore();

 private:
  using Slot = DecisionTable::Slot;

  // Includes the entry in the drop queue.
  [[nodiscard]] std::size_t slot_bytes(Slot slot) const {
    return decisions_.bytes(slot) + DropQueue::entry_bytes;
  }
  void insert(const Decision& decision);
  [[nodiscard]] static SessionNumber session_of(const Xid& xid) {
    return session_number(xid.deciding_term(), xid.session);
  }
  void drop(Slot slot);
  void rebuild_drop_queue();

  DecisionOptions options_;
  std::uint32_t cluster_id_ = 0;
  std::vector<std::uint32_t> incarnations_;
  std::uint64_t horizon_ms_ = 0;
  std::uint64_t time_ms_ = 0;
  TimeResets resets_;
  Epochs epochs_;
  ForcedOutcomes forced_outcomes_;
  std::uint64_t finished_count_ = 0;
  std::size_t unfinished_ = 0;
  ResourceNames resources_;
  std::vector<std::string> restoring_resources_;  // indexed by the snapshot's numbers
  DecisionTable decisions_;
  std::size_t decision_bytes_ = 0;
  std::unordered_map<SessionNumber, std::size_t> by_session_;  // the parts of decision_bytes_
  std::map<Xid, std::vector<ForceBranch>> forced_;
  CommittedBits bits_;
  DropQueue drop_queue_;  // of the finished decisions
};

}  // namespace vow::txn
