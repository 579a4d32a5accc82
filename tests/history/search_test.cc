#include "coordinator/history/search.h"

#include <gmock/gmock.h>

#include "coordinator/state/machine/command.h"
#include "tests/history/sample_entries.h"

namespace vow::history {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using Series = Search::Series;

class HistorySearch : public ::testing::Test {
 protected:
  void committed(std::uint32_t sequence, const std::string& name, const std::string& resource,
                 const Labels& labels = {}) {
    const std::uint64_t at_ms = base_time_ms + sequence;
    const txn::Decide decide{
        at_ms, make_xid(sequence), {{{*txn::BranchName::parse("a"), txn::Nonce(1)}, resource}}};
    append(commits_, {Kind::command, at_ms, machine::encode(machine::Decide{decide, name, {}, {}, labels})});
  }
  void rolled_back(std::uint32_t sequence, const std::string& name, const std::string& reason) {
    const std::uint64_t at_ms = base_time_ms + sequence;
    append(others_, {Kind::rollback, at_ms,
                     encode_entry(services::RecentTransactions::Entry{
                         .xid = make_xid(sequence),
                         .response = {txn::Verdict::rolled_back, txn::Reason::requested},
                         .at_ms = at_ms,
                         .branches = {},
                         .name = name,
                         .reason = reason})});
  }
  void attempted(std::uint32_t sequence, const std::string& error) {
    wire::AttemptInfo attempt;
    attempt.step = "hotel";
    attempt.result = "error";
    attempt.error = error;
    append(others_,
           {Kind::attempt, base_time_ms + sequence, encode_entry({make_xid(sequence), 0}, "trip", attempt)});
  }
  // Adds a saga that has completed, or else was forced.
  void saga_ended(std::uint32_t sequence, bool is_completed, std::uint64_t start_ms = base_time_ms) {
    sagas::Definition trip;
    trip.name = "trip";
    trip.labels = {"order=" + std::to_string(sequence)};
    trip.key = sagas::StartKey{"k" + std::to_string(sequence)};
    trip.steps.emplace_back().name = "hotel";
    trip.steps.back().call = "hotels/book";
    sagas::Saga saga(trip, start_ms);
    EXPECT_TRUE(is_completed ? saga.complete_step(0, "7")
                             : saga.apply_action({.kind = sagas::AdminAction::Kind::force}));
    const std::uint64_t at_ms = base_time_ms + sequence + 10;
    append(
        others_,
        {Kind::saga, at_ms,
         encode_entry(services::RecentSagas::Finished{{{make_xid(sequence), 0}, std::move(saga)}, at_ms})});
  }

  wire::SearchHistoryResponse find(const wire::SearchHistoryRequest& request) {
    Search search(request);
    for (const auto& [series, entries] :
         {std::pair(Series::others, &others_), {Series::commits, &commits_}}) {
      const Search::Span span = search.begin(series);
      if (span.since_ms <= span.until_ms) (void)search.scan(*entries);
    }
    wire::SearchHistoryResponse found;
    search.move_to(found);
    return found;
  }
  template <class Configure>
  std::vector<std::uint32_t> search_sequences(Configure configure) {
    wire::SearchHistoryRequest request;
    configure(request);
    const wire::SearchHistoryResponse found = find(request);
    std::vector<std::uint32_t> result;
    for (const auto& entry : found.transactions) result.push_back(txn::parse_xid(entry.xid)->sequence);
    for (const auto& entry : found.sagas) result.push_back(txn::parse_xid(entry.saga)->sequence);
    return result;
  }

  std::string commits_;
  std::string others_;
};

TEST_F(HistorySearch, FindsWholeLabelsKeysAndAllAttemptsOfARun) {
  const std::string retry = "retry_of=" + to_string(make_xid(1));
  rolled_back(1, "order", "order=4");
  committed(2, "order", "stock", {"order=4", retry});
  committed(3, "k4", "stock", {"order=40"});
  saga_ended(4, true);
  saga_ended(40, true);
  EXPECT_THAT(search_sequences([](auto& request) { request.__set_label("order=4"); }), ElementsAre(2, 4));
  EXPECT_THAT(search_sequences([](auto& request) { request.__set_key("k4"); }), ElementsAre(4));
  EXPECT_THAT(search_sequences([&](auto& request) { request.__set_label(retry); }), ElementsAre(2, 1));
}

TEST_F(HistorySearch, FiltersByEachField) {
  committed(1, "order", "stock");
  committed(2, "refund", "money");
  rolled_back(3, "order", "out of stock");
  saga_ended(4, false);
  const auto no_filter = [](wire::SearchHistoryRequest&) {};
  EXPECT_THAT(search_sequences(no_filter), ElementsAre(3, 2, 1, 4)) << "newest first";
  EXPECT_THAT(search_sequences([](auto& request) { request.__set_state("forced"); }), ElementsAre(4));
  EXPECT_THAT(search_sequences([](auto& request) { request.__set_name("order"); }), ElementsAre(3, 1));
  EXPECT_THAT(search_sequences([](auto& request) { request.__set_name("orde"); }), IsEmpty());
  EXPECT_THAT(search_sequences([](auto& request) { request.__set_state("committed"); }), ElementsAre(2, 1));
  EXPECT_THAT(search_sequences([](auto& request) { request.__set_state("rolled_back"); }), ElementsAre(3));
  EXPECT_THAT(search_sequences([](auto& request) { request.__set_resource("money"); }), ElementsAre(2));
  EXPECT_THAT(search_sequences([](auto& request) { request.__set_resource("hotels"); }), ElementsAre(4));
  EXPECT_THAT(search_sequences([](auto& request) { request.__set_text("out of"); }), ElementsAre(3));
  EXPECT_THAT(search_sequences([](auto& request) { request.__set_kind(wire::HistoryKind::saga); }),
              ElementsAre(4));
  EXPECT_THAT(search_sequences([](auto& request) { request.__set_id(to_string(make_xid(2))); }),
              ElementsAre(2));
  EXPECT_THAT(search_sequences([](auto& request) { request.limit = 2; }), ElementsAre(3, 4))
      << "the limit covers both kinds";
  EXPECT_THAT(search_sequences([](auto& request) {
                request.since_ms = base_time_ms + 2;
                request.until_ms = base_time_ms + 3;
              }),
              ElementsAre(3, 2));
}

TEST_F(HistorySearch, MergesForcedBranchIntoTransaction) {
  committed(1, "order", "stock");
  append(others_,
         {Kind::command, base_time_ms + 5,
          machine::encode(txn::ForceBranch{base_time_ms + 5, make_xid(1), *txn::BranchName::parse("a"), true,
                                           "ann", "disk lost"})});
  wire::SearchHistoryRequest about;
  about.__set_id(to_string(make_xid(1)));
  const wire::SearchHistoryResponse found = find(about);
  ASSERT_EQ(found.transactions.size(), 1u);
  EXPECT_EQ(found.transactions[0].state, "committed");
  EXPECT_EQ(found.transactions[0].name, "order");
  ASSERT_EQ(found.transactions[0].forced.size(), 1u);
  EXPECT_EQ(found.transactions[0].forced[0].reason, "disk lost");
  EXPECT_THAT(search_sequences([](auto& request) { request.__set_state("forced"); }), ElementsAre(1));
}

TEST_F(HistorySearch, MergesAttemptsIntoSaga) {
  attempted(1, "sold out");
  saga_ended(1, true);
  attempted(2, "timed out");
  EXPECT_THAT(search_sequences([](wire::SearchHistoryRequest&) {}), ElementsAre(1))
      << "an attempt alone is not a result";
  EXPECT_THAT(search_sequences([](auto& request) { request.__set_text("timed out"); }), ElementsAre(2));
  wire::SearchHistoryRequest request;
  request.__set_id(to_string(make_xid(1)));
  const wire::SearchHistoryResponse found = find(request);
  ASSERT_EQ(found.sagas.size(), 1u);
  EXPECT_EQ(found.sagas[0].state, "completed");
  ASSERT_EQ(found.sagas[0].attempts.size(), 1u);
  EXPECT_EQ(found.sagas[0].attempts[0].error, "sold out");
}

TEST_F(HistorySearch, DeduplicatesResultsFromSeveralNodes) {
  attempted(1, "sold out");
  saga_ended(1, true);
  committed(2, "order", "stock");
  ResultMerger merged;
  wire::SearchHistoryRequest request;
  request.__set_text("");
  for (int node = 0; node < 3; ++node) {
    wire::SearchHistoryResponse found = find(request);
    for (auto& entry : found.transactions) merged.add(entry);
    for (auto& entry : found.sagas) merged.add(entry);
  }
  wire::SearchHistoryResponse result;
  merged.move_to(result, 100);
  ASSERT_EQ(result.transactions.size(), 1u);
  EXPECT_EQ(result.transactions[0].branches.size(), 1u);
  ASSERT_EQ(result.sagas.size(), 1u);
  EXPECT_EQ(result.sagas[0].attempts.size(), 1u);
}

TEST_F(HistorySearch, SearchForASagaEndsAtItsStart) {
  attempted(1, "of an earlier saga");
  attempted(5, "timeout");
  saga_ended(5, true, base_time_ms + 5);
  wire::SearchHistoryRequest request;
  request.__set_id(to_string(make_xid(5)));
  request.__set_kind(wire::HistoryKind::saga);

  Search search(request);
  (void)search.begin(Series::others);
  EXPECT_FALSE(search.scan(others_));
  EXPECT_EQ(search.reached_ms(), 0u) << "the result is complete";
  EXPECT_EQ(find(request).sagas.at(0).attempts.size(), 1u);
}

}  // namespace
}  // namespace vow::history
