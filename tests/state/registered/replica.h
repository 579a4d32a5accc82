// A state machine with helpers for the commands of registered transactions.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>

#include "coordinator/state/machine/raft_snapshot.h"

namespace vow::registered::test {

using txn::Reason;
using txn::Verdict;

inline constexpr std::uint64_t start_ms = 1'700'000'000'000;
inline constexpr std::uint64_t deadline_ms = start_ms + 10'000;
inline constexpr std::uint64_t drop_ms = deadline_ms + 61'000;
inline constexpr std::uint64_t day_ms = 86'400'000;

// Returns an xid of term 1.
constexpr txn::Xid xid_of(std::uint32_t sequence) {
  return {.cluster_id = 7,
          .epoch = 1,
          .term = 1,
          .timeout_s = 10,
          .begin_ms = start_ms,
          .session = txn::Xid::registered_bit,
          .sequence = sequence};
}
inline constexpr txn::Xid first = xid_of(1), second = xid_of(2), third = xid_of(3);

inline txn::Preparation prepared(const char* branch, std::uint64_t nonce) {
  return {*txn::BranchName::parse(branch), txn::Nonce(nonce)};
}

inline std::vector<RowHash> rows_of(const std::vector<std::uint64_t>& keys) {
  std::vector<RowHash> rows;
  for (const std::uint64_t key : keys) rows.push_back({5, key});
  return rows;
}

class Replica : public ::testing::Test {
 protected:
  Replica() {
    apply(machine::Bootstrap{7, 1});
    elect();
  }

  bool apply(const machine::Command& command) {
    const storage::LogPosition position{state->applied().index.next(), term};
    const machine::Effect effect = state->apply(position, machine::decode(machine::encode(command)).value());
    state->set_applied(position);
    if (checks_invariants) state->check_invariants();
    return effect == machine::Effect::applied;
  }
  Result run(const Record& record) {
    const bool is_applied = apply(record);
    EXPECT_EQ(is_applied, table().effect().result == Result::applied);
    return table().effect().result;
  }
  // Begins the next term, whose epoch has the same number.
  void elect() {
    term = term.next();
    apply(txn::BeginEpoch{0, term, static_cast<std::uint32_t>(term.value())});
  }
  void advance_to(std::uint64_t time_ms, std::uint64_t horizon_ms = 0) {
    apply(txn::AdvanceTime{time_ms, horizon_ms});
  }
  std::vector<std::string> snapshot() {
    std::vector<std::string> chunks;
    machine::SnapshotWriter writer(state->freeze());
    while (auto chunk = writer.next_chunk()) chunks.push_back(*chunk);
    return chunks;
  }
  // Replaces the state with its snapshot.
  void reload() {
    const storage::LogPosition position = state->applied();
    machine::SnapshotReader reader({});
    for (const std::string& chunk : snapshot()) ASSERT_TRUE(reader.add_chunk(chunk));
    state = reader.finish();
    state->set_applied(position);
    state->check_invariants();
  }
  void restore_backup() {
    state->restore_from_backup({start_ms, 2, NodeId(1), "peer", 0, "ann", "disks lost"});
    term = state->applied().term;
    reload();
    elect();
  }

  // The commands have the timestamp `start_ms`, as if they were delayed, so the replicated time alone decides.
  Result open(const txn::Xid& xid) { return run(Open{start_ms, xid, "checkout", "", "orders"}); }
  Result add(const txn::Xid& xid, std::uint64_t id, Protocol protocol) {
    return run(Register{start_ms, xid, id, protocol, "stock-db", "stock", 9, "context"});
  }
  Result lock(const txn::Xid& xid, std::uint64_t id, const std::vector<std::uint64_t>& keys) {
    return run(Register{.timestamp_ms = start_ms, .xid = xid, .branch_id = id, .row_hashes = rows_of(keys)});
  }
  Result vote(const txn::Xid& xid, std::uint64_t id, const txn::Preparation& preparation) {
    return run(Register{.xid = xid, .branch_id = id, .protocol = Protocol::vow, .preparation = preparation});
  }
  Result withdraw(const txn::Xid& xid, std::uint64_t id, Withdrawal withdrawal) {
    return run(UpdateBranch{start_ms, xid, id, std::nullopt, withdrawal});
  }
  Result commit(const txn::Xid& xid) { return run(Conclude{start_ms, xid, true}); }
  Result roll_back(const txn::Xid& xid) {
    return run(Conclude{start_ms, xid, false, Reason::requested, "out of stock"});
  }
  void finish(const txn::Xid& xid) { apply(txn::Finish{start_ms, {xid}}); }

  [[nodiscard]] const Table& table() const { return state->registered(); }
  [[nodiscard]] const Branch& branch(const txn::Xid& xid, std::uint64_t id) const {
    return *table().find(xid)->find(id);
  }
  [[nodiscard]] Status status(const txn::Xid& xid) const {
    return state->resolve_registered(xid, true).status;
  }
  [[nodiscard]] Status follower_status(const txn::Xid& xid) const {
    return state->resolve_registered(xid, false).status;
  }
  [[nodiscard]] Reason reason(const txn::Xid& xid) const {
    return state->resolve_registered(xid, true).reason;
  }
  [[nodiscard]] std::optional<Holder> holder(std::uint64_t key) const {
    return table().find_conflict(rows_of({key}), {});
  }
  [[nodiscard]] txn::Response outcome(const txn::Xid& xid,
                                      std::optional<txn::Preparation> preparation) const {
    return to_response(xid, state->resolve_registered(xid, true), preparation, state->decisions());
  }

  std::unique_ptr<machine::Machine> state = std::make_unique<machine::Machine>();
  Term term;
  bool checks_invariants = true;
};

}  // namespace vow::registered::test
