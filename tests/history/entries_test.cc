// Property tests: an entry read from the history gives the same view as the value from which it was written.
#include "coordinator/history/entries.h"

#include <gmock/gmock.h>

#include "coordinator/service/registered/registered_view.h"
#include "coordinator/service/saga/saga_view.h"
#include "coordinator/service/txn/txn_view.h"
#include "tests/state/machine/generator.h"

namespace vow::history {
namespace {

class HistoryEntries : public ::testing::Test {
 protected:
  // Assigns a random value to the field.
  template <class T>
  void vary(const std::string& name, T& field) {
    field = generator_.make<T>();
    printer_.field(name, field);
  }
  static void expect_view(Kind kind, std::uint64_t at_ms, const std::string& bytes,
                          const EntryInfo& expected) {
    std::string block;
    append(block, {kind, at_ms, bytes});
    EXPECT_EQ(decode_entry(parse_entries(block).at(0)), expected);
    EXPECT_FALSE(decode_entry({kind, at_ms, std::string_view(bytes).substr(0, bytes.size() - 1)}));
    EXPECT_FALSE(decode_entry({kind, at_ms, bytes + '\0'}));
  }

  machine::test::Generator generator_{1};
  machine::test::Printer printer_;
};

TEST_F(HistoryEntries, PreserveCommitsAndForcedBranches) {
  for (int i = 0; i < 100; ++i) {
    machine::Decide decide;
    txn::ForceBranch force;
    vary("decide", decide);
    vary("force", force);
    expect_view(Kind::command, 1, machine::encode(decide), services::to_info(decide));
    expect_view(Kind::command, 1, machine::encode(force), services::to_info(force));
  }
  EXPECT_THAT(printer_.constant_fields(), ::testing::IsEmpty());
}

TEST_F(HistoryEntries, PreserveRollbacks) {
  for (std::size_t i = 0; i < 100; ++i) {
    services::RecentTransactions::Entry ended;
    ended.response = {txn::Verdict::rolled_back, static_cast<txn::Reason>(i % 12)};
    vary("xid", ended.xid);
    vary("at_ms", ended.at_ms);
    vary("name", ended.name);
    vary("message", ended.reason);
    vary("labels", ended.labels);
    ended.branches.resize(i % 7);
    std::size_t state = 0;
    for (txn::OpenBranch& branch : ended.branches) {
      vary("preparation", branch.preparation);
      vary("resource", branch.resource);
      branch.state = static_cast<txn::OpenBranch::BranchState>(state++);
    }
    expect_view(Kind::rollback, ended.at_ms, encode_entry(ended), services::to_info(ended));
  }
  EXPECT_THAT(printer_.constant_fields(), ::testing::IsEmpty());
}

TEST_F(HistoryEntries, PreserveRegisteredTransactionsWithoutTheirData) {
  registered::Transaction finished;
  vary("xid", finished.xid);
  finished.name = "checkout";
  finished.state = registered::State::rolling_back;
  finished.conclusion = {
      5, txn::Reason::requested, "out of stock", {{.branch_id = 7, .reason = "unconfirmed"}}};
  finished.branches.push_back({registered::Register{.xid = finished.xid,
                                                    .branch_id = 7,
                                                    .protocol = registered::Protocol::xa,
                                                    .resource = "db",
                                                    .application = "orders",
                                                    .data = "secret"}});
  EXPECT_EQ(encode_entry(finished).find("secret"), std::string::npos);
  expect_view(Kind::registered, 9, encode_entry(finished), services::to_info(finished, 9));
}

TEST_F(HistoryEntries, PreserveAttempts) {
  for (std::int64_t i = 0; i < 100; ++i) {
    sagas::SagaId id;
    wire::SagaInfo saga;
    wire::AttemptInfo& attempt = saga.attempts.emplace_back();
    vary("id", id);
    vary("name", saga.name);
    vary("step", attempt.step);
    vary("compensation", attempt.compensation);
    vary("duration_ms", attempt.duration_ms);
    vary("result", attempt.result);
    vary("error", attempt.error);
    attempt.attempt = i;
    attempt.at_ms = 7;
    saga.saga = to_string(id);
    expect_view(Kind::attempt, 7, encode_entry(id, saga.name, attempt), saga);
  }
  EXPECT_THAT(printer_.constant_fields(), ::testing::IsEmpty());
}

TEST_F(HistoryEntries, PreserveFinishedSagas) {
  machine::Machine state;
  machine::test::Generator workload(6, &state);  // this seed reaches the rarest fields early
  state.apply(workload.position(), workload.bootstrap());
  std::set<sagas::State> final_states;
  for (std::uint64_t i = 0; i < 200'000; ++i) {
    // Continues only until the rarest fields have varied.
    if (i >= 40'000 && i % 5'000 == 0 && printer_.constant_fields().size() <= 3) break;
    const machine::Command command = workload.command();
    state.apply(workload.position(), command);
    if (!state.finished_saga()) continue;
    const services::RecentSagas::Finished ended{*state.finished_saga(), i};
    printer_.print(*state.finished_saga());
    final_states.insert(ended.saga.state());
    expect_view(Kind::saga, i, encode_entry(ended), services::to_info(ended));
  }
  EXPECT_EQ(final_states.size(), 3u);
  // A saga moves the output of an admin action into the step, and this state was not restored from a backup.
  EXPECT_THAT(
      printer_.constant_fields(),
      ::testing::IsSubsetOf({"sagas::AdminAction.output", "sagas::Saga.restored", "sagas::Saga.suspended"}));
}

}  // namespace
}  // namespace vow::history
