// Compares Decisions with a simple model, and replicas with each other, under random commands.
#include <algorithm>
#include <memory>
#include <set>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/random.h"
#include "coordinator/state/txn/decisions.h"
#include "tests/state/txn/digest.h"
#include "tests/state/txn/test_util.h"

namespace vow::txn {
namespace {

using namespace test;

struct DecideEntry {
  Decide decide;
  Term term;
};
using Command = std::variant<DecideEntry, Finish, AdvanceTime, ForceBranch>;

// A list of records with linear search.
class Model {
 public:
  void apply(const Command& command) {
    std::visit([this](const auto& item) { on(item); }, command);
  }
  [[nodiscard]] const Decide* find(const Xid& xid) const {
    for (const Record& record : records_) {
      if (record.decide.xid == xid && !record.dropped) return &record.decide;
    }
    return nullptr;
  }
  // Returns whether the xid was ever decided.
  [[nodiscard]] bool committed(const Xid& xid) const {
    return std::any_of(records_.begin(), records_.end(),
                       [&](const Record& record) { return record.decide.xid == xid; });
  }
  [[nodiscard]] std::uint64_t horizon_ms() const { return horizon_ms_; }
  [[nodiscard]] std::size_t unfinished() const {
    return static_cast<std::size_t>(std::count_if(records_.begin(), records_.end(),
                                                  [](const Record& record) { return !record.finished; }));
  }

 private:
  struct Record {
    Decide decide;
    bool finished = false;
    bool dropped = false;
  };
  void on(const DecideEntry& entry) {
    time_ms_ = std::max(time_ms_, entry.decide.timestamp_ms);
    const Xid& xid = entry.decide.xid;
    const bool applies = xid.cluster_id == cluster_id && xid.deciding_term() == entry.term;
    if (applies && !committed(xid)) records_.push_back({entry.decide});
  }
  void on(const Finish& finish) {
    time_ms_ = std::max(time_ms_, finish.timestamp_ms);
    for (Record& record : records_) {
      if (std::count(finish.xids.begin(), finish.xids.end(), record.decide.xid) > 0) record.finished = true;
    }
  }
  void on(const AdvanceTime& advance) {
    time_ms_ = std::max(time_ms_, advance.timestamp_ms);
    for (Record& record : records_) {
      if (record.finished && (record.decide.xid.deadline_ms() + 60'000) / 1000 < time_ms_ / 1000)
        record.dropped = true;
    }
    horizon_ms_ = std::max(horizon_ms_, std::min(advance.horizon_ms, time_ms_ - 3'600'000));
  }
  void on(const ForceBranch& force) { time_ms_ = std::max(time_ms_, force.timestamp_ms); }

  std::vector<Record> records_;
  std::uint64_t time_ms_ = 0;
  std::uint64_t horizon_ms_ = 0;
};

void apply(Decisions& decisions, const Command& command) {
  if (const auto* entry = std::get_if<DecideEntry>(&command))
    (void)decisions.decide(entry->decide, entry->term);
  if (const auto* finish = std::get_if<Finish>(&command)) decisions.finish(*finish);
  if (const auto* advance = std::get_if<AdvanceTime>(&command)) decisions.advance(*advance);
  if (const auto* force = std::get_if<ForceBranch>(&command)) (void)decisions.force(*force);
}

// Generates random commands, including some that a correct leader would not propose.
class CommandGenerator {
 public:
  explicit CommandGenerator(std::uint64_t seed) : random_(seed) {}

  [[nodiscard]] Xid random_xid() {
    Xid xid = make_xid(static_cast<std::uint32_t>(random_.below(60)));
    xid.session = 1 + static_cast<std::uint32_t>(random_.below(2));
    xid.term = term + static_cast<std::uint32_t>(random_.below(2));
    xid.begin_ms += (xid.sequence * 31 + xid.session + xid.term) % 50 * std::uint64_t{60'000};
    if (random_.chance(0.02)) xid.cluster_id += 1;
    if (random_.chance(0.02)) xid.cluster_id += 1;
    return xid;
  }
  Command next() {
    now_ms_ += random_.below(20'000);
    const std::uint64_t timestamp_ms = now_ms_ - random_.below(5'000);
    switch (random_.below(5)) {
      case 0:
      case 1: {
        std::vector<Preparation> listed{prep("a", 1 + random_.below(3))};
        if (random_.chance(0.5)) listed.push_back(prep("b", 1 + random_.below(3)));
        Decide decide = make_decide(random_xid(), listed, timestamp_ms);
        for (ProposedBranch& entry : decide.branches) entry.resource = std::to_string(random_.below(40));
        return DecideEntry{std::move(decide), Term(term + random_.below(2))};
      }
      case 2:
        return Finish{timestamp_ms, {random_xid(), random_xid(), random_xid()}};
      case 3:
        return AdvanceTime{timestamp_ms, random_.chance(0.3) ? now_ms_ - random_.below(7'200'000) : 0};
      default:
        return ForceBranch{timestamp_ms, random_xid(), branch(random_.chance(0.5) ? "a" : "b"),
                           true,         "ann",        "gone"};
    }
  }
  Random& random() { return random_; }

 private:
  Random random_;
  std::uint64_t now_ms_ = begin_ms;
};

std::unique_ptr<Decisions> bootstrapped() {
  auto decisions = std::make_unique<Decisions>();
  decisions->bootstrap(cluster_id, incarnation);
  return decisions;
}

std::unique_ptr<Decisions> restore_from_snapshot(Decisions& from) {
  Decisions::Frozen frozen = from.freeze();
  auto to = std::make_unique<Decisions>();
  to->restore(std::move(frozen.header));
  // Restore in reverse slot order.
  for (std::size_t slot = frozen.decisions.slots(); slot-- > 0;) {
    if (const auto decision = frozen.decisions.at(slot)) to->restore(Decision(*decision));
  }
  for (std::size_t slot = frozen.bits.slots(); slot-- > 0;) {
    if (const CommittedBits::Chunk* chunk = frozen.bits.at(slot)) to->restore(*chunk);
  }
  to->finish_restore();
  return to;
}

void expect_same(const Decisions& decisions, const Model& model, const Xid& xid) {
  // Bits are keyed by session and sequence number, so they are meaningless for foreign xids.
  if (!decisions.is_local(xid)) {
    ASSERT_FALSE(decisions.find(xid));
    return;
  }
  const auto decision = decisions.find(xid);
  const Decide* expected = model.find(xid);
  ASSERT_EQ(decision.has_value(), expected != nullptr) << to_string(xid);
  if (decision) {
    ASSERT_EQ(decision->branches.size(), expected->branches.size());
    for (const ProposedBranch& listed : expected->branches)
      ASSERT_TRUE(decision->includes(listed.preparation));
  } else if (xid.deadline_ms() >= model.horizon_ms()) {
    ASSERT_EQ(decisions.has_bit(xid), model.committed(xid)) << to_string(xid);
  } else if (decisions.has_bit(xid)) {
    ASSERT_TRUE(model.committed(xid)) << "a bit may outlive the horizon, but requires a commit";
  }
}

TEST(DecisionsModel, MatchesDecisions) {
  std::size_t retained = 0;
  std::size_t compacted = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    CommandGenerator generator(seed);
    const auto decisions = bootstrapped();
    Model model;
    for (int i = 0; i < 400; ++i) {
      const Command command = generator.next();
      apply(*decisions, command);
      model.apply(command);
      for (int n = 0; n < 5; ++n) {
        const Xid xid = generator.random_xid();
        ASSERT_NO_FATAL_FAILURE(expect_same(*decisions, model, xid)) << "seed " << seed << ", step " << i;
        retained += decisions->contains(xid) ? 1 : 0;
        compacted += decisions->has_bit(xid) ? 1 : 0;
      }
      ASSERT_EQ(decisions->unfinished(), model.unfinished());
      ASSERT_EQ(decisions->header().horizon_ms, model.horizon_ms());
    }
    decisions->check_invariants();
  }
  EXPECT_GT(retained, 1'000u) << "the generator no longer covers this case";
  EXPECT_GT(compacted, 1'000u);
}

TEST(DecisionReplicas, HaveEqualDigests) {
  CommandGenerator generator(77);
  const auto first = bootstrapped();
  const auto other = bootstrapped();
  int changes = 0;
  for (int i = 0; i < 2'000; ++i) {
    const Command command = generator.next();
    const std::uint64_t before = digest_of(*first);
    apply(*first, command);
    changes += digest_of(*first) != before ? 1 : 0;
    apply(*other, command);
    ASSERT_EQ(digest_of(*first), digest_of(*other));
  }
  EXPECT_GT(changes, 1'000) << "a digest that never changes would be equal too";
}

TEST(DecisionReplicas, ConvergeAfterSnapshot) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CommandGenerator generator(seed);
    auto applied = bootstrapped();
    auto loaded = bootstrapped();
    for (int i = 0; i < 400; ++i) {
      const Command command = generator.next();
      apply(*applied, command);
      apply(*loaded, command);
      if (generator.random().chance(0.05)) loaded = restore_from_snapshot(*loaded);
      ASSERT_EQ(digest_of(*applied), digest_of(*loaded)) << "seed " << seed << ", step " << i;
    }
    loaded->check_invariants();
    EXPECT_EQ(restore_from_snapshot(*applied)->freeze().header.resources, applied->freeze().header.resources);
    EXPECT_GT(loaded->size(), 0u);
    EXPECT_GT(loaded->bits().bytes(), 0u);
  }
}

TEST(DecisionReplicas, DropSameDecisionsAfterSnapshot) {
  constexpr std::uint32_t many = 9'000;
  const auto applied = bootstrapped();
  for (std::uint32_t i = 0; i < many; ++i)
    (void)applied->decide(make_decide(make_xid(i), {prep("a")}), Term(term));
  for (std::uint32_t i = 0; i < many; ++i)
    applied->finish({.timestamp_ms = begin_ms, .xids = {make_xid(i * 7 % many)}});
  const auto loaded = restore_from_snapshot(*applied);
  const std::uint64_t now_ms = begin_ms + 200'000;
  std::size_t steps = 0;
  for (; applied->advances_due(now_ms, 1) > 0; ++steps) {
    applied->advance({.timestamp_ms = now_ms, .horizon_ms = 0});
    loaded->advance({.timestamp_ms = now_ms, .horizon_ms = 0});
    ASSERT_EQ(digest_of(*applied), digest_of(*loaded));
  }
  EXPECT_GT(steps, 1u) << "the test needs more than one batch";
  EXPECT_EQ(applied->size(), 0u);
}

TEST(DecisionsSnapshot, IgnoresLaterChanges) {
  const auto decisions = bootstrapped();
  (void)decisions->decide(make_decide(make_xid(1), {prep("a")}), Term(term));
  const std::uint64_t digest = digest_of(*decisions);
  const Decisions::Frozen frozen = decisions->freeze();
  (void)decisions->decide(make_decide(make_xid(2), {prep("a")}), Term(term));
  decisions->finish({.timestamp_ms = begin_ms, .xids = {make_xid(1)}});

  Decisions loaded;
  loaded.restore(Decisions::Header(frozen.header));
  for (std::size_t slot = 0; slot < frozen.decisions.slots(); ++slot) {
    if (const auto decision = frozen.decisions.at(slot)) loaded.restore(Decision(*decision));
  }
  loaded.finish_restore();
  EXPECT_EQ(digest_of(loaded), digest);
  EXPECT_NE(digest_of(*decisions), digest);
}

}  // namespace
}  // namespace vow::txn
