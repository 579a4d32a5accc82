#include "coordinator/state/machine/machine.h"

#include <gtest/gtest.h>

#include "coordinator/common/base/random.h"
#include "coordinator/state/machine/command.h"
#include "coordinator/state/machine/snapshot.h"

namespace vow::machine {
namespace {

constexpr std::uint32_t cell = 7;
constexpr std::uint32_t incarnation = 3;
constexpr std::uint32_t term = 2;

txn::Xid xid_of(std::uint32_t sequence, std::uint64_t begin_ms = 1'000'000) {
  return {.cell = cell,
          .incarnation = incarnation,
          .term = term,
          .timeout_s = 30,
          .begin_ms = begin_ms,
          .session = 1 + sequence % 3,
          .sequence = sequence};
}

txn::Preparation preparation_of(const char* branch, std::uint64_t nonce) {
  return {*txn::BranchName::from(branch), txn::Nonce(nonce)};
}

txn::Decide core_of(const txn::Xid& xid) {
  return {xid.begin_ms + 5,
          xid,
          {{preparation_of("a", xid.sequence + 1), "stock-" + std::to_string(xid.sequence % 50)},
           {preparation_of("b-1", 9), "money"}}};
}

Decide decide_of(const txn::Xid& xid) { return {core_of(xid)}; }

storage::LogPosition at(std::uint64_t index) { return {Index(index), Term(term)}; }

sagas::Definition trip() {
  sagas::Definition trip{.name = "trip", .input = R"({"city":"Oslo"})", .steps = {}};
  for (const char* name : {"hotel", "flight", "pay"}) {
    sagas::Step step;
    step.name = step.call = name;
    step.input = "$.input.city";
    if (!trip.steps.empty()) step.after = {trip.steps.size() - 1};
    step.is_pivot = trip.steps.size() == 2;
    if (!step.is_pivot) step.compensate = "undo";
    trip.steps.push_back(std::move(step));
  }
  return trip;
}

// Returns random commands, including some that a correct leader would not propose.
std::vector<Command> some_commands(Random& random, std::size_t count) {
  std::vector<Command> commands{Found{cell, incarnation}};
  std::uint64_t now = 1'000'000;
  for (std::uint32_t i = 0; i < count; ++i) {
    now += random.below(2'000);
    const auto any = [&] { return xid_of(static_cast<std::uint32_t>(random.below(i + 1)), 1'000'000); };
    const auto any_saga = [&] { return sagas::SagaId{any(), static_cast<std::uint32_t>(random.below(2))}; };
    switch (random.below(11)) {
      case 0:
      case 1: {
        Decide decide = decide_of(xid_of(i, 1'000'000));
        decide.stamp_ms = now;
        commands.push_back(decide);
        break;
      }
      case 2:
        commands.push_back(txn::Finish{now, {any(), any(), any()}});
        break;
      case 3:
        commands.push_back(txn::Advance{now, random.below(now)});
        break;
      case 4:
        commands.push_back(
            txn::Force{now, any(), *txn::BranchName::from("a"), random.chance(0.5), "ann", "gone"});
        break;
      case 5:
        commands.push_back(Describe{NodeId(random.below(3)), {"p:1", "c:2", std::to_string(i)}});
        break;
      case 6:
        if (random.chance(0.1)) commands.push_back(txn::SetTime{now - random.below(400'000)});
        break;
      case 7: {
        Decide decide{core_of(xid_of(i, 1'000'000)), random.chance(0.5) ? "order" : "", {}};
        if (random.chance(0.5))
          decide.step = {any_saga(), {random.below(3), random.chance(0.3)}, "7", decide.xid};
        decide.stamp_ms = now;
        for (std::uint32_t nth = 0; nth < random.below(3); ++nth)
          decide.sagas.push_back({{decide.xid, nth}, trip(), now});
        commands.push_back(std::move(decide));
        break;
      }
      case 8:
        commands.push_back(sagas::StepDone{any_saga(), random.below(3), "\"room 12\"", random.chance(0.5)});
        break;
      case 9:
        commands.push_back(
            sagas::StepUndone{any_saga(), random.below(3), random.chance(0.5), random.chance(0.5)});
        break;
      case 10:
        if (random.chance(0.5)) {
          commands.push_back(sagas::TurnBack{any_saga(), {random.below(3), "sold out"}, {}});
        } else {
          commands.push_back(sagas::TurnBack{any_saga(), {{}, "too late"}, Term(term + random.below(2))});
        }
        break;
    }
  }
  return commands;
}

std::unique_ptr<Machine> through_snapshot(Machine& machine) {
  SnapshotWriter writer(machine.freeze());
  SnapshotReader reader({});
  while (const auto piece = writer.next_piece()) EXPECT_TRUE(reader.take(*piece));
  return reader.finish();
}

TEST(Commands, RoundTrip) {
  Random random(1);
  for (const Command& command : some_commands(random, 2'000)) {
    const auto read = decode(encode(command));
    ASSERT_TRUE(read.has_value());
    EXPECT_EQ(*read, command);
  }
}

TEST(Commands, RejectTruncatedOrTrailingBytes) {
  Random random(2);
  for (const Command& command : some_commands(random, 60)) {
    const std::string bytes = encode(command);
    for (std::size_t size = 0; size < bytes.size(); ++size)
      EXPECT_FALSE(decode(bytes.substr(0, size)).has_value());
    EXPECT_FALSE(decode(bytes + '\0').has_value());
  }
}

TEST(Commands, RejectUnknownKind) {
  EXPECT_FALSE(decode(std::string("\x63\0\0\0\0", 5)).has_value());
}

TEST(Machine, AppliesDecisionOnceAndOnlyInItsTerm) {
  Machine machine;
  machine.apply(at(1), Found{cell, incarnation});
  EXPECT_EQ(machine.apply(at(2), decide_of(xid_of(1))), Effect::done);
  EXPECT_EQ(machine.apply(at(3), decide_of(xid_of(1))), Effect::nothing);
  EXPECT_EQ(machine.apply({Index(4), Term(term + 1)}, decide_of(xid_of(2))), Effect::nothing);
  EXPECT_NE(machine.decisions().find(xid_of(1)), nullptr);
  EXPECT_EQ(machine.decisions().find(xid_of(2)), nullptr);
}

TEST(Machine, StartsSagasOnceWithTheirTransaction) {
  Machine machine;
  machine.apply(at(1), Found{cell, incarnation});
  const txn::Xid xid = xid_of(1);
  const Decide decide{core_of(xid), "order", {{{xid, 0}, trip(), 5}, {{xid, 1}, trip(), 5}}};
  EXPECT_EQ(machine.apply({Index(2), Term(term + 1)}, decide), Effect::nothing);
  EXPECT_EQ(machine.sagas().size(), 0u) << "the transaction is not committed";
  EXPECT_EQ(machine.apply(at(3), decide), Effect::done);
  EXPECT_EQ(machine.sagas().size(), 2u);
  EXPECT_EQ(machine.apply(at(4), sagas::TurnBack{{xid, 0}, {std::size_t{0}, "full"}, {}}), Effect::done);
  EXPECT_EQ(machine.sagas().size(), 1u) << "the saga had nothing to compensate";
  EXPECT_EQ(machine.apply(at(5), decide), Effect::nothing);
  EXPECT_EQ(machine.sagas().size(), 1u);
}

TEST(Machine, CommitsTransactionalStepOnlyIfNeeded) {
  Machine machine;
  machine.apply(at(1), Found{cell, incarnation});
  const sagas::SagaId saga{xid_of(1), 0};
  machine.apply(at(2), Decide{core_of(saga.xid), "order", {{saga, trip(), 5}}});
  const auto decide = [&](int nth, sagas::Task task) {
    const txn::Xid xid = xid_of(nth);
    return Decide{core_of(xid), "", {}, sagas::StepDecided{saga, task, "7", xid}};
  };
  const sagas::Task doing{0, false};
  const sagas::Task undoing{0, true};
  EXPECT_EQ(machine.apply({Index(3), Term(term + 1)}, decide(2, doing)), Effect::nothing)
      << "wrong term";
  EXPECT_EQ(machine.apply(at(4), decide(3, undoing)), Effect::refused) << "the saga has not aborted";
  EXPECT_EQ(machine.apply(at(5), decide(4, doing)), Effect::done);
  EXPECT_EQ(machine.apply(at(6), decide(4, doing)), Effect::nothing) << "a duplicate";
  EXPECT_EQ(machine.apply(at(7), decide(5, doing)), Effect::refused) << "another attempt";
  EXPECT_NE(machine.decisions().find(xid_of(4)), nullptr);
  for (const int refused : {2, 3, 5})
    EXPECT_EQ(machine.decisions().find(xid_of(refused)), nullptr) << refused;
  EXPECT_EQ(machine.sagas().find(saga)->state_of(0), sagas::StepState::waiting)
      << "not all databases have confirmed";
  EXPECT_EQ(machine.apply(at(8), sagas::StepDone{saga, 0, "8"}), Effect::nothing)
      << "the proposer did not know of the transaction";
  machine.apply(at(8), sagas::StepDone{saga, 0, "7", true});
  machine.apply(at(9), sagas::TurnBack{saga, {std::nullopt, "late"}, Term(term)});
  EXPECT_EQ(machine.apply(at(10), sagas::StepUndone{saga, 0, false}), Effect::nothing)
      << "the compensation started without knowing that the step completed";
  EXPECT_EQ(machine.apply(at(10), decide(6, undoing)), Effect::done);
  EXPECT_EQ(machine.apply(at(11), decide(7, undoing)), Effect::refused);
}

TEST(Machine, ResetTimeMovesSagaDeadlines) {
  Machine machine;
  machine.apply(at(1), Found{cell, incarnation});
  const txn::Xid early = xid_of(1);
  const txn::Xid late = xid_of(2);
  machine.apply(at(2), Decide{core_of(early), "", {{{early, 0}, trip(), 1'000}}});
  machine.apply(at(3), Decide{core_of(late), "", {{{late, 0}, trip(), 900'000'000}}});
  const std::uint64_t timeout_ms = trip().timeout_ms;
  machine.apply({Index(4), Term(term + 1)}, txn::SetTime{5'000});
  EXPECT_EQ(machine.sagas().find({early, 0})->deadline_ms(), 1'000 + timeout_ms);
  EXPECT_EQ(machine.sagas().find({late, 0})->deadline_ms(), 5'000 + timeout_ms);
}

TEST(Machine, IgnoresSecondBootstrap) {
  Machine machine;
  EXPECT_EQ(machine.apply(at(1), Found{cell, incarnation}), Effect::done);
  EXPECT_EQ(machine.apply(at(2), Found{cell + 1, incarnation}), Effect::nothing);
  EXPECT_EQ(machine.decisions().cell(), cell);
}

// The snapshot is taken at a random point, and the remaining commands are applied to it.
TEST(Machine, SnapshotAndReplayMatchOriginal) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    Random random(seed);
    const auto commands = some_commands(random, 400);
    const std::size_t cut = random.below(commands.size());
    Machine whole;
    std::unique_ptr<Machine> resumed;
    for (std::size_t i = 0; i < commands.size(); ++i) {
      if (i == cut) resumed = through_snapshot(whole);
      const Effect effect = whole.apply(at(i + 1), commands[i]);
      if (!resumed) continue;
      EXPECT_EQ(resumed->apply(at(i + 1), commands[i]), effect);
    }
    EXPECT_EQ(whole.digest(), resumed->digest()) << "seed " << seed;
    resumed->check_invariants();
  }
}

TEST(Machine, FrozenStateIsUnaffectedByLaterCommands) {
  Random random(5);
  const auto commands = some_commands(random, 600);
  Machine machine;
  for (std::size_t i = 0; i < 300; ++i) machine.apply(at(i + 1), commands[i]);
  const std::uint64_t then = machine.digest();
  SnapshotWriter writer(machine.freeze());
  SnapshotReader reader({});
  for (std::size_t i = 300; i < commands.size(); ++i) machine.apply(at(i + 1), commands[i]);
  ASSERT_NE(machine.digest(), then);
  while (const auto piece = writer.next_piece()) ASSERT_TRUE(reader.take(*piece));
  EXPECT_EQ(reader.finish()->digest(), then);
}

TEST(Snapshots, RestoreSparseResourceNumbers) {
  Machine machine;
  machine.apply(at(1), Found{cell, incarnation});
  std::vector<txn::Xid> finished;
  for (std::uint32_t i = 0; i < 50; ++i) {
    machine.apply(at(2), decide_of(xid_of(i)));
    if (i % 10 != 0) finished.push_back(xid_of(i));
  }
  machine.apply(at(3), txn::Finish{1'000'000, finished});
  machine.apply(at(4), txn::Advance{2'000'000, 0});
  ASSERT_EQ(machine.decisions().size(), 5u);
  const auto restored = through_snapshot(machine);
  EXPECT_EQ(restored->decisions().resources().size(), 6u);
  EXPECT_EQ(restored->digest(), machine.digest());
}

TEST(Snapshots, RejectInvalidChunks) {
  Machine machine;
  machine.apply(at(1), Found{cell, incarnation});
  for (std::uint32_t i = 1; i < 50; ++i) machine.apply(at(i + 1), decide_of(xid_of(i)));
  SnapshotWriter writer(machine.freeze());
  const std::string head = *writer.next_piece();
  const std::string decisions = *writer.next_piece();

  EXPECT_FALSE(SnapshotReader({}).take(decisions)) << "before the header";
  for (std::size_t size = 0; size < head.size(); ++size)
    EXPECT_FALSE(SnapshotReader({}).take(head.substr(0, size)));
  SnapshotReader reader({});
  ASSERT_TRUE(reader.take(head));
  EXPECT_FALSE(reader.take(head)) << "a second header";
  EXPECT_FALSE(reader.take(decisions.substr(0, decisions.size() - 1)));
  SnapshotReader again({});
  ASSERT_TRUE(again.take(head));
  ASSERT_TRUE(again.take(decisions));
  EXPECT_FALSE(again.take(decisions)) << "the same decisions twice";
}

}  // namespace
}  // namespace vow::machine
