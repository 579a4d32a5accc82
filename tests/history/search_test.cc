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
  void committed(std::uint32_t sequence, const std::string& name, const std::string& resource) {
    const std::uint64_t at_ms = began_ms + sequence;
    const txn::Decide decide{
        at_ms, xid_of(sequence), {{{*txn::BranchName::from("a"), txn::Nonce(1)}, resource}}};
    append(commits_, {Kind::command, at_ms, machine::encode(machine::Decide{decide, name, {}})});
  }
  void rolled_back(std::uint32_t sequence, const std::string& name, const std::string& why) {
    const std::uint64_t at_ms = began_ms + sequence;
    append(others_, {Kind::rollback, at_ms,
                     bytes_of(services::RecentTransactions::Ended{
                         .xid = xid_of(sequence),
                         .answer = {txn::Verdict::rolled_back, txn::Reason::asked},
                         .at_ms = at_ms,
                         .branches = {},
                         .name = name,
                         .why = why})});
  }
  void attempted(std::uint32_t sequence, const std::string& error) {
    wire::AttemptShown attempt;
    attempt.step = "hotel";
    attempt.came_to = "error";
    attempt.text = error;
    append(others_, {Kind::attempt, began_ms + sequence, bytes_of({xid_of(sequence), 0}, "trip", attempt)});
  }
  // Adds a saga that has completed, or else was forced.
  void saga_ended(std::uint32_t sequence, bool is_done) {
    sagas::Definition trip;
    trip.name = "trip";
    trip.steps.emplace_back().name = "hotel";
    trip.steps.back().call = "hotels/book";
    sagas::Saga saga(trip, began_ms);
    EXPECT_TRUE(is_done ? saga.done(0, "7") : saga.act({.kind = sagas::Act::Kind::force}));
    const std::uint64_t at_ms = began_ms + sequence + 10;
    append(others_,
           {Kind::saga, at_ms,
            bytes_of(services::RecentSagas::Ended{{{xid_of(sequence), 0}, std::move(saga)}, at_ms})});
  }

  wire::History find(const wire::SearchHistory& about) {
    Search search(about);
    for (const auto& [series, entries] :
         {std::pair(Series::others, &others_), {Series::commits, &commits_}}) {
      const Search::Span span = search.begin(series);
      if (span.since_ms <= span.until_ms) (void)search.look_at(*entries);
    }
    wire::History found;
    search.move_to(found);
    return found;
  }
  template <class Set>
  std::vector<std::uint32_t> found_by(Set set) {
    wire::SearchHistory about;
    set(about);
    const wire::History found = find(about);
    std::vector<std::uint32_t> all;
    for (const auto& each : found.transactions) all.push_back(txn::parse_xid(each.xid)->sequence);
    for (const auto& each : found.sagas) all.push_back(txn::parse_xid(each.saga)->sequence);
    return all;
  }

  std::string commits_;
  std::string others_;
};

TEST_F(HistorySearch, FiltersByEachField) {
  committed(1, "order", "stock");
  committed(2, "refund", "money");
  rolled_back(3, "order", "out of stock");
  saga_ended(4, false);
  const auto all = [](wire::SearchHistory&) {};
  EXPECT_THAT(found_by(all), ElementsAre(3, 2, 1, 4)) << "newest first";
  EXPECT_THAT(found_by([](auto& about) { about.__set_state("forced"); }), ElementsAre(4));
  EXPECT_THAT(found_by([](auto& about) { about.__set_name("order"); }), ElementsAre(3, 1));
  EXPECT_THAT(found_by([](auto& about) { about.__set_name("orde"); }), IsEmpty());
  EXPECT_THAT(found_by([](auto& about) { about.__set_state("committed"); }), ElementsAre(2, 1));
  EXPECT_THAT(found_by([](auto& about) { about.__set_state("rolled_back"); }), ElementsAre(3));
  EXPECT_THAT(found_by([](auto& about) { about.__set_resource("money"); }), ElementsAre(2));
  EXPECT_THAT(found_by([](auto& about) { about.__set_resource("hotels"); }), ElementsAre(4));
  EXPECT_THAT(found_by([](auto& about) { about.__set_text("out of"); }), ElementsAre(3));
  EXPECT_THAT(found_by([](auto& about) { about.__set_kind(wire::Kind::saga); }), ElementsAre(4));
  EXPECT_THAT(found_by([](auto& about) { about.__set_id(to_string(xid_of(2))); }), ElementsAre(2));
  EXPECT_THAT(found_by([](auto& about) { about.limit = 2; }), ElementsAre(3, 4)) << "the limit covers both kinds";
  EXPECT_THAT(found_by([](auto& about) {
                about.since_ms = began_ms + 2;
                about.until_ms = began_ms + 3;
              }),
              ElementsAre(3, 2));
}

TEST_F(HistorySearch, MergesForcedBranchIntoTransaction) {
  committed(1, "order", "stock");
  append(others_, {Kind::command, began_ms + 5,
                   machine::encode(txn::Force{began_ms + 5, xid_of(1), *txn::BranchName::from("a"), true,
                                              "ann", "disk lost"})});
  wire::SearchHistory about;
  about.__set_id(to_string(xid_of(1)));
  const wire::History found = find(about);
  ASSERT_EQ(found.transactions.size(), 1u);
  EXPECT_EQ(found.transactions[0].state, "committed");
  EXPECT_EQ(found.transactions[0].name, "order");
  ASSERT_EQ(found.transactions[0].forced.size(), 1u);
  EXPECT_EQ(found.transactions[0].forced[0].why, "disk lost");
  EXPECT_THAT(found_by([](auto& by) { by.__set_state("forced"); }), ElementsAre(1));
}

TEST_F(HistorySearch, MergesAttemptsIntoSaga) {
  attempted(1, "sold out");
  saga_ended(1, true);
  attempted(2, "timed out");
  EXPECT_THAT(found_by([](wire::SearchHistory&) {}), ElementsAre(1)) << "an attempt alone is not a result";
  EXPECT_THAT(found_by([](auto& about) { about.__set_text("timed out"); }), ElementsAre(2));
  wire::SearchHistory about;
  about.__set_id(to_string(xid_of(1)));
  const wire::History found = find(about);
  ASSERT_EQ(found.sagas.size(), 1u);
  EXPECT_EQ(found.sagas[0].state, "completed");
  ASSERT_EQ(found.sagas[0].attempts.size(), 1u);
  EXPECT_EQ(found.sagas[0].attempts[0].text, "sold out");
}

TEST_F(HistorySearch, DeduplicatesResultsFromSeveralNodes) {
  attempted(1, "sold out");
  saga_ended(1, true);
  committed(2, "order", "stock");
  Merged merged;
  wire::SearchHistory about;
  about.__set_text("");
  for (int node = 0; node < 3; ++node) {
    wire::History found = find(about);
    for (auto& each : found.transactions) merged.add(each);
    for (auto& each : found.sagas) merged.add(each);
  }
  wire::History all;
  merged.move_to(all, 100);
  ASSERT_EQ(all.transactions.size(), 1u);
  EXPECT_EQ(all.transactions[0].branches.size(), 1u);
  ASSERT_EQ(all.sagas.size(), 1u);
  EXPECT_EQ(all.sagas[0].attempts.size(), 1u);
}

}  // namespace
}  // namespace vow::history
