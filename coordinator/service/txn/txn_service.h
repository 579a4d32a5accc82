// A leader's part for transactions: what clients ask of them, and what follows from it. The open transactions
// are in txn/open_transactions.h, which is pure. This part carries out their output and answers who waits.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>
#include <vector>

#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/txn/decision_latency.h"
#include "coordinator/service/txn/outcome_waiters.h"
#include "coordinator/service/types/interfaces.h"
#include "coordinator/service/types/limits.h"
#include "coordinator/state/saga/quota.h"
#include "coordinator/state/txn/open_transactions.h"

namespace vow::services {

struct TransactionsOptions {
  txn::OpenOptions open;
  std::uint32_t timeout_s_default = 60;
  // Decisions whose branches have all confirmed are recorded together: when there are this many, or when one
  // has waited this long.
  std::size_t finish_count = 1'000;
  std::uint64_t finish_after_ms = 1'000;
  // How much memory the bits of dropped decisions may take before the horizon rises.
  std::size_t committed_bits_bytes = 64u << 20;
  // How many decisions on record a new leader looks through in one turn, to find those that it must resume.
  std::size_t resume_at_once = 4'096;
  // What the texts of all running sagas may take together.
  std::size_t saga_bytes_max = 1u << 30;
};

class TxnService final : public TxnApi {
 public:
  // `leader` must outlive this object.
  TxnService(const TransactionsOptions& options, LeaderContext& leader);

  Result<Begun, Problem> begin(std::uint32_t timeout_s) override;
  txn::Answer enlist(const txn::Enlistment& enlistment) override;
  txn::Answer vote(const txn::Vote& vote) override;
  void commit(Commit commit, AnswerDone done) override;
  void rollback(Rollback rollback, AnswerDone done) override;
  txn::Answer outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& of,
                      txn::Asker asker) override;

  // What a watcher is told. The question settles nothing.
  [[nodiscard]] txn::Answer look(const txn::Xid& xid);
  // It is a transaction of this leader that has begun and may still be committed.
  [[nodiscard]] bool is_open(const txn::Xid& xid);

  // --- what happens
  // `told` is called when a transaction has ended either way, and so have all branches that this leader knows of.
  void on_finished(std::function<void(const txn::Xid&)> told) { on_finished_ = std::move(told); }
  void time_passed() { table_.set_event_time(leader_.clock_ms()); }
  void session_opened(txn::SessionNumber session);
  void decided(const txn::Decide& decide);
  // Its decision was refused on record.
  void refused(const txn::Xid& xid);
  void forced(const txn::Force& force);
  void confirmed(const Delivery::Confirmed& confirmed);

  // --- what a leader does by itself (txn_background.cc)
  void tick();
  // Looks through some of the decisions of earlier terms, for those that are not finished.
  void resume_some();
  [[nodiscard]] bool is_resuming() const { return resume_slot_ < leader_.machine.decisions().slots(); }
  // Returns which transactions have now been committed by all who take part.
  std::vector<txn::Xid> carry_out();
  [[nodiscard]] bool has_output() const { return table_.has_output(); }
  void end();

  [[nodiscard]] const TransactionsOptions& options() const { return options_; }
  [[nodiscard]] const txn::OpenTransactions& open() const { return table_; }
  struct Counters {
    std::uint64_t committed = 0;
    std::uint64_t rolled_back = 0;
    std::uint64_t unserved = 0;  // of them, those that nobody was there to undo
    std::uint64_t only_read = 0;
    std::uint64_t finished = 0;
    std::uint64_t resumed = 0;
    std::uint64_t votes = 0;
  };
  [[nodiscard]] const Counters& counters() const { return counters_; }
  [[nodiscard]] sagas::Room& room_for_sagas() { return room_; }
  [[nodiscard]] const sagas::Room& room_for_sagas() const { return room_; }
  [[nodiscard]] std::vector<Limit> limits() const;
  [[nodiscard]] const DecisionTimes& decision_times() const { return decision_times_; }
  [[nodiscard]] std::size_t waiting() const { return waiters_.size(); }
  void check_invariants() const { table_.check_invariants(); }

 private:
  // What came with the request to end a transaction.
  struct Told {
    std::string name;
    std::string why;
    std::vector<sagas::Definition> sagas;
    std::optional<sagas::StepDecided> step;
  };
  [[nodiscard]] bool is_overloaded(const txn::Xid& xid, const std::string& resource) const;
  [[nodiscard]] bool is_open_or_new(const txn::Xid& xid) const;
  void keep_told(const txn::Xid& xid, Told told);
  void propose(txn::Decide decide);
  // Counts the answer if it is a refusal for lack of room.
  [[nodiscard]] txn::Answer counted(const txn::Answer& answer);
  void record_finished();
  void advance();
  // Takes up a decision of an earlier term that was not looked at yet, before any answer about it is given.
  void resume(const txn::Xid& xid);
  void settle(txn::Settled settled);

  const TransactionsOptions options_;
  LeaderContext& leader_;
  RecentTransactions& recent_;
  txn::OpenTransactions table_;
  Waiters waiters_;
  std::function<void(const txn::Xid&)> on_finished_ = [](const txn::Xid&) {};
  sagas::Room room_;
  std::unordered_map<txn::Xid, Told> told_;  // until it is on record, or all branches have undone their work
  Counters counters_;
  DecisionTimes decision_times_;
  // For transactions that begin() creates.
  txn::SessionNumber own_session_;
  std::uint32_t own_sequence_ = 0;
  std::uint64_t own_second_ = 0;  // in which own_session_ was taken
  std::vector<txn::Xid> finished_;
  std::uint64_t finished_since_ms_ = 0;
  std::uint64_t advanced_to_ms_ = 0;  // by the last Advance that was proposed
  std::size_t resume_slot_ = 0;
};

}  // namespace vow::services
