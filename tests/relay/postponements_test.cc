// Tests which rows the relay postpones and when it retries them, in virtual time and on a model of the outbox.
#include "relay/postponements.h"

#include <algorithm>
#include <functional>

#include <gtest/gtest.h>

namespace vow::sdk {
namespace {

class RelayPostponements : public ::testing::Test {
 protected:
  using Millis = std::chrono::milliseconds;

  void add(const std::string& key, std::size_t count = 1, const std::string& topic = "orders") {
    for (std::size_t i = 0; i < count; ++i) rows_.push_back({.seq = ++last_seq_, .topic = topic, .key = key});
  }
  void add_keys(const std::string& prefix, std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) add(prefix + std::to_string(i));
  }
  // Gives the keys that begin with "bad" this result, and delivers the others.
  void fail_with(RowState state) {
    respond_ = [state](const sql::OutboxRow& row) {
      return row.key.starts_with("bad") ? state : RowState::delivered;
    };
  }

  // Runs one batch, which takes `duration`. Returns the result of end_batch().
  bool run_batch(Millis duration = Millis(0)) {
    RelayBatch batch = poll(postponements_.begin_batch(now_));
    for (BatchRow& item : batch) {
      item.state = respond_(item.row);
      item.reason = "reason";
      ++attempts_[item.row.key];
    }

    std::set<std::int64_t> delivered;
    for (const BatchRow* item : leading_rows(batch, RowState::delivered)) delivered.insert(item->row.seq);
    std::erase_if(rows_, [&](const sql::OutboxRow& row) { return delivered.contains(row.seq); });

    now_ += duration;
    return postponements_.end_batch(batch, batch.size() == limit_, now_);
  }
  [[nodiscard]] bool has(const std::string& key) const {
    return std::ranges::find(rows_, key, &sql::OutboxRow::key) != rows_.end();
  }
  [[nodiscard]] std::int64_t delay_ms() const {
    return std::chrono::duration_cast<Millis>(postponements_.next_retry() - now_).count();
  }

  Postponements postponements_;
  Instant now_{std::chrono::hours(1)};
  std::size_t limit_ = 10;
  std::vector<sql::OutboxRow> rows_;
  std::function<RowState(const sql::OutboxRow&)> respond_;
  std::map<std::string, int> attempts_;

 private:
  [[nodiscard]] RelayBatch poll(const sql::Exclusions& excluded) const {
    std::set<std::pair<std::string, std::string>> keys;
    for (const auto& [topic, names] : excluded.keys) {
      for (const std::string& name : names) keys.emplace(topic, name);
    }

    RelayBatch batch;
    for (const sql::OutboxRow& row : rows_) {
      const bool is_postponed = excluded.topics.contains(row.topic) || keys.contains({row.topic, row.key});
      if (!is_postponed && batch.size() < limit_) batch.push_back({.row = row});
    }
    return batch;
  }

  std::int64_t last_seq_ = 0;
};

TEST_F(RelayPostponements, BackOffUpToTenSecondsAndStartOverAfterProgress) {
  add("bad", 2);
  fail_with(RowState::rejected);
  for (const int expected : {100, 200, 400, 800, 1'600, 3'200, 6'400, 10'000, 10'000}) {
    EXPECT_FALSE(run_batch());
    EXPECT_EQ(delay_ms(), expected);
    now_ = postponements_.next_retry();
  }
  EXPECT_EQ(postponements_.errors(), (std::map<std::int64_t, std::string>{{1, "reason"}}));

  respond_ = [](const sql::OutboxRow& row) {
    return row.seq == 1 ? RowState::delivered : RowState::rejected;
  };
  EXPECT_TRUE(run_batch());
  EXPECT_EQ(delay_ms(), 100);
  EXPECT_EQ(postponements_.errors(), (std::map<std::int64_t, std::string>{{2, "reason"}}));
}

TEST_F(RelayPostponements, ReportAWaitOnlyAfterTenSeconds) {
  add("bad");
  fail_with(RowState::waiting);
  const Instant start = now_;
  run_batch();
  EXPECT_EQ(delay_ms(), 2);

  while (postponements_.errors().empty()) {
    ASSERT_LE(delay_ms(), 1'000);
    now_ = postponements_.next_retry();
    run_batch();
    ASSERT_LT(now_ - start, Millis(11'000));
  }
  EXPECT_GE(now_ - start, Millis(10'000));
  EXPECT_EQ(postponements_.blocked_keys(), 1U);
}

TEST_F(RelayPostponements, KeepThePredecessorsErrorForAWait) {
  add("bad");
  rows_[0].has_error = true;
  fail_with(RowState::waiting);
  run_batch();
  EXPECT_EQ(postponements_.blocked_keys(), 1U);
}

TEST_F(RelayPostponements, KeepTheErrorWhileARetryIsOutstanding) {
  for (const RowState rejection : {RowState::rejected, RowState::topic_rejected}) {
    postponements_ = Postponements();
    rows_.clear();
    add("bad");
    for (const RowState state : {rejection, RowState::deferred, rejection}) {
      fail_with(state);
      run_batch();
      EXPECT_EQ(postponements_.errors().size(), 1U);
      EXPECT_EQ(postponements_.blocked_topics(), rejection == RowState::topic_rejected ? 1U : 0U);
      now_ = postponements_.next_retry();
    }
  }
}

// Each batch takes longer than any backoff, so the postponements are always due.
TEST_F(RelayPostponements, StarveNeitherOtherKeysNorOtherPostponements) {
  for (const RowState state : {RowState::rejected, RowState::waiting, RowState::deferred}) {
    postponements_ = Postponements();
    rows_.clear();
    for (const char* key : {"bad1", "bad2", "bad3"}) add(key, 30);
    add("good");

    fail_with(state);
    for (int i = 0; i < 10; ++i) run_batch(Millis(60'000));
    EXPECT_FALSE(has("good"));

    attempts_.clear();
    for (int i = 0; i < 10; ++i) run_batch(Millis(60'000));
    EXPECT_GT(attempts_["bad3"], 0);
  }
}

TEST_F(RelayPostponements, LetOtherKeysPassABacklogThatDrainsSlowly) {
  add("busy", 100);
  respond_ = [&](const sql::OutboxRow& row) {
    const bool is_accepted = row.key != "busy" || row.seq == rows_.front().seq;
    return is_accepted ? RowState::delivered : RowState::deferred;
  };

  // Without other keys, few batches are spent on looking for them.
  for (int i = 0; i < 20; ++i) run_batch(Millis(100));
  EXPECT_LE(rows_.size(), 84U);

  add("other");
  for (int i = 0; i < 8; ++i) run_batch(Millis(100));
  EXPECT_FALSE(has("other"));
}

TEST_F(RelayPostponements, PauseBeforeOfferingDeferredRowsAgain) {
  add("bad");
  fail_with(RowState::deferred);
  for (int i = 0; i < 30; ++i) {
    EXPECT_FALSE(run_batch());
    EXPECT_GE(delay_ms(), 2);
    EXPECT_LE(delay_ms(), 100);
    now_ = postponements_.next_retry();
  }
  EXPECT_TRUE(postponements_.errors().empty());
}

TEST_F(RelayPostponements, BlockTheTopicBeyondAThousandRejectedKeys) {
  limit_ = 1'000;
  add_keys("bad", 1'500);
  add("good", 1, "invoices");
  fail_with(RowState::rejected);
  EXPECT_TRUE(run_batch());
  EXPECT_TRUE(run_batch());

  EXPECT_EQ(postponements_.blocked_keys(), 1'000U);
  EXPECT_EQ(postponements_.blocked_topics(), 1U);
  EXPECT_FALSE(has("good"));
}

TEST_F(RelayPostponements, LetOtherKeysPassThousandsThatWait) {
  limit_ = 1'000;
  add_keys("bad", 3'000);
  add("good");
  fail_with(RowState::waiting);
  for (int i = 0; i < 8; ++i) run_batch(Millis(50));
  EXPECT_FALSE(has("good"));
}

TEST_F(RelayPostponements, EndWithTheirRows) {
  add("bad1");
  add("bad2");
  fail_with(RowState::rejected);
  run_batch();

  postponements_.release_dropped({2});
  EXPECT_EQ(postponements_.errors(), (std::map<std::int64_t, std::string>{{2, "reason"}}));

  rows_.clear();
  now_ = postponements_.next_retry();
  run_batch();
  EXPECT_EQ(postponements_.next_retry(), Instant::max())
      << "a postponement that stays due would make the relay spin";
}

}  // namespace
}  // namespace vow::sdk
