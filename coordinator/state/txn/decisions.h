// All decisions, as every replica holds them. Only applied commands change them.
//
//             decide                 finish                      deadline + grace past
//   (none) ───────────▶ unfinished ───────────▶ finished ──────────────────────────────▶ bit
//                            │  ▲                                                          │
//                            └──┘ force (one branch; a finish still follows)               │ horizon beyond
//                                                                                          ▼
//                                                                                      forgotten
//
// What holds:
//   - A decision counts only if its xid is of this cell, of an incarnation adopted here, and of the term of
//     the entry that carries it. The first one for an xid counts; a second is ignored. (A deposed leader that
//     is elected again with a decision still queued would otherwise contradict itself.)
//   - An unfinished decision is never dropped.
//   - A dropped decision keeps its bit at least until the horizon has passed its deadline.
//   - The horizon and the time only rise, except in set_time(). The horizon is always at least an hour behind
//     the time.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "coordinator/common/base/paged_array.h"
#include "coordinator/common/base/slot_index.h"
#include "coordinator/state/txn/committed_bits.h"
#include "coordinator/state/txn/decision.h"
#include "coordinator/state/txn/resource_names.h"
#include "coordinator/state/txn/time_resets.h"

namespace vow::txn {

struct DecisionOptions {
  // How long after its deadline a finished decision is kept with its preparations. This is part of the
  // replicated state, and so the same on all replicas.
  std::uint64_t grace_ms = 60'000;
};

// What an operator did to a branch.
struct Forced {
  BranchName branch;
  bool committed = false;
  std::uint64_t at_ms = 0;
  std::string who;
  std::string why;

  bool operator==(const Forced&) const = default;
};

class Decisions {
 public:
  explicit Decisions(const DecisionOptions& options = {}) : options_(options) {}

  enum class Taken : std::uint8_t {
    now,
    before,   // there is one for this xid already
    ignored,  // another cell, incarnation or term
  };

  // The cell's identity, given once, when it is founded or restored.
  void found(std::uint32_t cell, std::uint32_t incarnation);

  Taken decide(const Decide& decide, Term entry_term);
  // What decide() would say.
  [[nodiscard]] Taken would_take(const Xid& xid, Term entry_term) const;
  void finish(const Finish& finish);
  void advance(const Advance& advance);
  void set_time(const SetTime& set, Term entry_term);
  // False if there is no such decision or branch.
  bool force(const Force& force);

  [[nodiscard]] const Decision* find(const Xid& xid) const;
  // The decision is gone and has left its bit.
  [[nodiscard]] bool has_bit(const Xid& xid) const { return bits_.has(xid); }
  [[nodiscard]] const std::vector<Forced>* forced(const Xid& xid) const;

  [[nodiscard]] bool is_ours(const Xid& xid) const { return xid.cell == cell_ && adopted(xid.incarnation); }
  [[nodiscard]] std::uint32_t cell() const { return cell_; }
  // The incarnation of transactions that begin now.
  [[nodiscard]] std::uint32_t incarnation() const { return incarnations_.empty() ? 0 : incarnations_.back(); }
  [[nodiscard]] std::uint64_t horizon_ms() const { return horizon_ms_; }
  // The transaction is older than the horizon. Without a decision or a bit, nothing is known of it.
  [[nodiscard]] bool is_beyond_horizon(const Xid& xid) const { return resets_.is_beyond(horizon_ms_, xid); }
  // The latest stamp in the log.
  [[nodiscard]] std::uint64_t time_ms() const { return time_ms_; }
  [[nodiscard]] std::size_t size() const { return decisions_.size(); }
  // How many of them are of transactions that the same session began.
  [[nodiscard]] std::size_t size_of_session(const Xid& xid) const {
    const auto session = by_session_.find(session_of(xid));
    return session == by_session_.end() ? 0 : session->second;
  }
  [[nodiscard]] std::size_t unfinished() const { return unfinished_; }
  [[nodiscard]] std::size_t bit_bytes() const { return bits_.bytes(); }
  // Where the horizon should go if the bits have outgrown this budget; none if they have not.
  [[nodiscard]] std::optional<std::uint64_t> wanted_horizon(std::size_t budget_bytes) const;
  // How many Advances at this time would each drop something; no more than `at_most` are counted.
  [[nodiscard]] std::size_t advances_due(std::uint64_t now_ms, std::size_t at_most) const;
  [[nodiscard]] bool has_droppable(std::uint64_t now_ms) const { return advances_due(now_ms, 1) > 0; }
  [[nodiscard]] const ResourceNames& resources() const { return resources_; }

  // For walking through all decisions a few at a time, while they change. Slots go from 0 up to slots().
  [[nodiscard]] std::size_t slots() const { return decisions_.slots(); }
  [[nodiscard]] const Decision* at(std::size_t slot) const { return decisions_.at(slot); }

  // The same on every replica that has applied the same commands.
  [[nodiscard]] std::uint64_t digest() const;
  void check_invariants() const;

  // For snapshots: everything, at this moment.
  struct Head {
    std::uint32_t cell = 0;
    std::vector<std::uint32_t> incarnations;
    std::uint64_t grace_ms = 0;
    std::uint64_t horizon_ms = 0;
    std::uint64_t time_ms = 0;
    std::uint64_t finished_count = 0;
    std::vector<std::string> resources;  // by number; empty where that is free
    std::map<Xid, std::vector<Forced>> forced;
    std::vector<TimeReset> resets;
  };
  struct Frozen {
    Head head;
    Pages<Decision>::Frozen decisions;
    Pages<CommittedBits::Chunk>::Frozen bits;
  };
  [[nodiscard]] Frozen freeze();
  // Rebuilds an empty instance: first the head, then every decision and chunk in any order, then restored().
  void restore(Head head);
  void restore(Decision decision);
  void restore(const CommittedBits::Chunk& chunk) { bits_.restore(chunk); }
  void restored();

 private:
  using Slot = Pages<Decision>::Slot;

  [[nodiscard]] Slot slot_of(const Xid& xid) const {
    return index_.find(std::hash<Xid>{}(xid), [&](Slot slot) { return decisions_.at(slot)->xid == xid; });
  }
  [[nodiscard]] static SessionNumber session_of(const Xid& xid) {
    return session_number(xid.decided_in(), xid.session);
  }
  [[nodiscard]] bool adopted(std::uint32_t incarnation) const;
  void pass(std::uint64_t stamp_ms);
  // The second from which on the decision may be dropped.
  [[nodiscard]] std::uint64_t drop_second(const Xid& xid) const;
  void drop_some(std::size_t at_most);
  void drop(Slot slot);
  void plan_drops();

  DecisionOptions options_;
  std::uint32_t cell_ = 0;
  std::vector<std::uint32_t> incarnations_;
  std::uint64_t horizon_ms_ = 0;
  std::uint64_t time_ms_ = 0;
  TimeResets resets_;
  std::uint64_t finished_count_ = 0;
  std::size_t unfinished_ = 0;
  ResourceNames resources_;
  std::vector<std::string> restoring_resources_;  // as the snapshot numbers them
  Pages<Decision> decisions_;
  SlotIndex index_;  // of decisions_
  std::unordered_map<SessionNumber, std::size_t> by_session_;
  std::map<Xid, std::vector<Forced>> forced_;
  CommittedBits bits_;
  // Finished decisions, by the second from which they may be dropped. Within a second they are in the order
  // in which they finished, so that all replicas drop the same ones in the same step.
  std::map<std::uint64_t, std::deque<Slot>> to_drop_;
};

}  // namespace vow::txn
