#include "coordinator/state/machine/machine.h"

#include <gtest/gtest.h>

#include "common/base/limits.h"
#include "common/base/random.h"
#include "coordinator/state/machine/command.h"
#include "coordinator/state/machine/raft_snapshot.h"
#include "tests/state/machine/digest.h"

namespace vow::machine {
namespace {

constexpr std::uint32_t cluster_id = 7;
constexpr std::uint32_t incarnation = 3;
constexpr std::uint32_t term = 2;

txn::Xid make_xid(std::uint32_t sequence, std::uint64_t begin_ms = 1'000'000) {
  return {.cluster_id = cluster_id,
          .epoch = incarnation,
          .term = term,
          .timeout_s = 30,
          .begin_ms = begin_ms,
          .session = 1 + sequence % 3,
          .sequence = sequence};
}

txn::Preparation make_preparation(const char* branch, std::uint64_t nonce) {
  return {*txn::BranchName::parse(branch), txn::Nonce(nonce)};
}

txn::Decide make_core(const txn::Xid& xid) {
  return {xid.begin_ms + 5,
          xid,
          {{make_preparation("a", xid.sequence + 1), "stock-" + std::to_string(xid.sequence % 50)},
           {make_preparation("b-1", 9), "money"}}};
}

Decide make_decide(const txn::Xid& xid) { return {make_core(xid)}; }

storage::LogPosition position(std::uint64_t index) { return {Index(index), Term(term)}; }

sagas::Definition trip() {
  sagas::Definition trip{.name = "trip", .input = R"({"city":"Oslo"})", .steps = {}};
  for (const char* name : {"hotel", "flight", "pay"}) {
    sagas::Step step;
    step.name = step.call = name;
    step.input = "$.input.city";
    if (!trip.steps.empty()) step.dependencies = {trip.steps.size() - 1};
    step.pivot = trip.steps.size() == 2;
    if (!step.pivot) step.compensation = "undo";
    trip.steps.push_back(std::move(step));
  }
  return trip;
}

// Returns random commands, including some that a correct leader would not propose.
std::vector<Command> random_commands(Random& random, std::size_t count) {
  std::vector<Command> commands{Bootstrap{cluster_id, incarnation}};
  std::uint64_t now = 1'000'000;
  for (std::uint32_t i = 0; i < count; ++i) {
    now += random.below(2'000);
    const auto any = [&] { return make_xid(static_cast<std::uint32_t>(random.below(i + 1)), 1'000'000); };
    const auto any_saga = [&] { return sagas::SagaId{any(), static_cast<std::uint32_t>(random.below(2))}; };
    switch (random.below(11)) {
      case 0:
      case 1: {
        Decide decide = make_decide(make_xid(i, 1'000'000));
        decide.timestamp_ms = now;
        commands.emplace_back(decide);
        break;
      }
      case 2:
        commands.emplace_back(txn::Finish{now, {any(), any(), any()}});
        break;
      case 3:
        commands.emplace_back(txn::AdvanceTime{now, random.below(now)});
        break;
      case 4:
        commands.emplace_back(
            txn::ForceBranch{now, any(), *txn::BranchName::parse("a"), random.chance(0.5), "ann", "gone"});
        break;
      case 5:
        commands.emplace_back(UpdateMember{NodeId(random.below(3)), {"p:1", "c:2", std::to_string(i)}});
        break;
      case 6:
        if (random.chance(0.1)) commands.emplace_back(txn::ResetTime{now - random.below(400'000)});
        break;
      case 7: {
        Decide decide{make_core(make_xid(i, 1'000'000)), random.chance(0.5) ? "order" : "", {}};
        if (random.chance(0.5))
          decide.step = {any_saga(), {random.below(3), random.chance(0.3)}, "7", decide.xid};
        decide.timestamp_ms = now;
        for (std::uint32_t index = 0; index < random.below(3); ++index)
          decide.sagas.push_back({{decide.xid, index}, trip(), now});
        commands.emplace_back(std::move(decide));
        break;
      }
      case 8:
        commands.emplace_back(
            sagas::CompleteStep{any_saga(), random.below(3), "\"room 12\"", random.chance(0.5)});
        break;
      case 9:
        commands.emplace_back(
            sagas::CompensateStep{any_saga(), random.below(3), random.chance(0.5), random.chance(0.5)});
        break;
      case 10:
        if (random.chance(0.5)) {
          commands.emplace_back(sagas::AbortSaga{any_saga(), {random.below(3), "sold out"}, {}});
        } else {
          commands.emplace_back(sagas::AbortSaga{any_saga(), {{}, "too late"}, Term(term + random.below(2))});
        }
        break;
    }
  }
  return commands;
}

std::unique_ptr<Machine> restore_from_snapshot(Machine& machine) {
  SnapshotWriter writer(machine.freeze());
  SnapshotReader reader({});
  while (const auto chunk = writer.next_chunk()) EXPECT_TRUE(reader.add_chunk(*chunk));
  return reader.finish();
}

TEST(MachineCommands, RoundTrip) {
  Random random(1);
  for (const Command& command : random_commands(random, 2'000)) {
    const auto read = decode(encode(command));
    ASSERT_TRUE(read.has_value());
    EXPECT_EQ(*read, command);
  }
}

TEST(MachineCommands, RejectTruncatedOrTrailingBytes) {
  Random random(2);
  for (const Command& command : random_commands(random, 60)) {
    const std::string bytes = encode(command);
    for (std::size_t size = 0; size < bytes.size(); ++size)
      EXPECT_FALSE(decode(bytes.substr(0, size)).has_value());
    EXPECT_FALSE(decode(bytes + '\0').has_value());
  }
}

TEST(MachineCommands, RejectUnknownKind) { EXPECT_FALSE(decode(std::string("\x63\0\0\0\0", 5)).has_value()); }

TEST(Machine, AppliesDecisionOnceAndOnlyInItsTerm) {
  Machine machine;
  machine.apply(position(1), Bootstrap{cluster_id, incarnation});
  EXPECT_EQ(machine.apply(position(2), make_decide(make_xid(1))), Effect::applied);
  EXPECT_EQ(machine.apply(position(3), make_decide(make_xid(1))), Effect::ignored);
  EXPECT_EQ(machine.apply({Index(4), Term(term + 1)}, make_decide(make_xid(2))), Effect::ignored);
  EXPECT_TRUE(machine.decisions().find(make_xid(1)));
  EXPECT_FALSE(machine.decisions().find(make_xid(2)));
}

TEST(Machine, StartsSagasOnceWithTheirTransaction) {
  Machine machine;
  machine.apply(position(1), Bootstrap{cluster_id, incarnation});
  const txn::Xid xid = make_xid(1);
  const Decide decide{make_core(xid), "order", {{{xid, 0}, trip(), 5}, {{xid, 1}, trip(), 5}}};
  EXPECT_EQ(machine.apply({Index(2), Term(term + 1)}, decide), Effect::ignored);
  EXPECT_EQ(machine.sagas().size(), 0u) << "the transaction is not committed";
  EXPECT_EQ(machine.apply(position(3), decide), Effect::applied);
  EXPECT_EQ(machine.sagas().size(), 2u);
  EXPECT_EQ(machine.apply(position(4), sagas::AbortSaga{{xid, 0}, {std::size_t{0}, "full"}, {}}),
            Effect::applied);
  EXPECT_EQ(machine.sagas().size(), 1u) << "the saga had nothing to compensate";
  EXPECT_EQ(machine.apply(position(5), decide), Effect::ignored);
  EXPECT_EQ(machine.sagas().size(), 1u);
}

TEST(Machine, CommitsTransactionalStepOnlyIfNeeded) {
  Machine machine;
  machine.apply(position(1), Bootstrap{cluster_id, incarnation});
  const sagas::SagaId saga{make_xid(1), 0};
  machine.apply(position(2), Decide{make_core(saga.xid), "order", {{saga, trip(), 5}}});
  const auto decide = [&](int index, sagas::Task task) {
    const txn::Xid xid = make_xid(index);
    return Decide{make_core(xid), "", {}, sagas::TransactionalStep{saga, task, "7", xid}};
  };
  const sagas::Task execution{0, false};
  const sagas::Task compensation{0, true};
  EXPECT_EQ(machine.apply({Index(3), Term(term + 1)}, decide(2, execution)), Effect::ignored) << "wrong term";
  EXPECT_EQ(machine.apply(position(4), decide(3, compensation)), Effect::rejected)
      << "the saga has not aborted";
  EXPECT_EQ(machine.apply(position(5), decide(4, execution)), Effect::applied);
  EXPECT_EQ(machine.apply(position(6), decide(4, execution)), Effect::ignored) << "a duplicate";
  EXPECT_EQ(machine.apply(position(7), decide(5, execution)), Effect::rejected) << "another attempt";
  EXPECT_TRUE(machine.decisions().find(make_xid(4)));
  for (const int rejected : {2, 3, 5}) EXPECT_FALSE(machine.decisions().find(make_xid(rejected))) << rejected;
  EXPECT_EQ(machine.sagas().find(saga)->step_state(0), sagas::StepState::waiting)
      << "not all databases have confirmed";
  EXPECT_EQ(machine.apply(position(8), sagas::CompleteStep{saga, 0, "8"}), Effect::ignored)
      << "the proposer did not know of the transaction";
  machine.apply(position(8), sagas::CompleteStep{saga, 0, "7", true});
  machine.apply(position(9), sagas::AbortSaga{saga, {std::nullopt, "late"}, Term(term)});
  EXPECT_EQ(machine.apply(position(10), sagas::CompensateStep{saga, 0, false}), Effect::ignored)
      << "the compensation started without knowing that the step completed";
  EXPECT_EQ(machine.apply(position(10), decide(6, compensation)), Effect::applied);
  EXPECT_EQ(machine.apply(position(11), decide(7, compensation)), Effect::rejected);
}

TEST(Machine, ResetTimeMovesSagaDeadlines) {
  Machine machine;
  machine.apply(position(1), Bootstrap{cluster_id, incarnation});
  const txn::Xid early = make_xid(1);
  const txn::Xid late = make_xid(2);
  machine.apply(position(2), Decide{make_core(early), "", {{{early, 0}, trip(), 1'000}}});
  machine.apply(position(3), Decide{make_core(late), "", {{{late, 0}, trip(), 900'000'000}}});
  const std::uint64_t timeout_ms = trip().timeout_ms;
  machine.apply({Index(4), Term(term + 1)}, txn::ResetTime{5'000});
  EXPECT_EQ(machine.sagas().find({early, 0})->deadline_ms(), 1'000 + timeout_ms);
  EXPECT_EQ(machine.sagas().find({late, 0})->deadline_ms(), 5'000 + timeout_ms);
}

TEST(Machine, IgnoresSecondBootstrap) {
  Machine machine;
  EXPECT_EQ(machine.apply(position(1), Bootstrap{cluster_id, incarnation}), Effect::applied);
  EXPECT_EQ(machine.apply(position(2), Bootstrap{cluster_id + 1, incarnation}), Effect::ignored);
  EXPECT_EQ(machine.decisions().cluster_id(), cluster_id);
}

// The snapshot is taken at a random point, and the remaining commands are applied to it.
TEST(Machine, SnapshotAndReplayMatchOriginal) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    Random random(seed);
    const auto commands = random_commands(random, 400);
    const std::size_t cut = random.below(commands.size());
    Machine original;
    std::unique_ptr<Machine> resumed;
    for (std::size_t i = 0; i < commands.size(); ++i) {
      if (i == cut) resumed = restore_from_snapshot(original);
      const Effect effect = original.apply(position(i + 1), commands[i]);
      if (!resumed) continue;
      EXPECT_EQ(resumed->apply(position(i + 1), commands[i]), effect);
    }
    EXPECT_EQ(digest_of(original), digest_of(*resumed)) << "seed " << seed;
    resumed->check_invariants();
  }
}

TEST(Machine, FrozenStateIsUnaffectedByLaterCommands) {
  Random random(5);
  const auto commands = random_commands(random, 600);
  Machine machine;
  for (std::size_t i = 0; i < 300; ++i) machine.apply(position(i + 1), commands[i]);
  const std::uint64_t frozen_digest = digest_of(machine);
  SnapshotWriter writer(machine.freeze());
  SnapshotReader reader({});
  for (std::size_t i = 300; i < commands.size(); ++i) machine.apply(position(i + 1), commands[i]);
  ASSERT_NE(digest_of(machine), frozen_digest);
  while (const auto chunk = writer.next_chunk()) ASSERT_TRUE(reader.add_chunk(*chunk));
  EXPECT_EQ(digest_of(*reader.finish()), frozen_digest);
}

TEST(MachineSnapshots, RestoreSparseResourceNumbers) {
  Machine machine;
  machine.apply(position(1), Bootstrap{cluster_id, incarnation});
  std::vector<txn::Xid> finished;
  for (std::uint32_t i = 0; i < 50; ++i) {
    machine.apply(position(2), make_decide(make_xid(i)));
    if (i % 10 != 0) finished.push_back(make_xid(i));
  }
  machine.apply(position(3), txn::Finish{1'000'000, finished});
  machine.apply(position(4), txn::AdvanceTime{2'000'000, 0});
  ASSERT_EQ(machine.decisions().size(), 5u);
  const auto restored = restore_from_snapshot(machine);
  EXPECT_EQ(restored->decisions().resources().size(), 6u);
  EXPECT_EQ(digest_of(*restored), digest_of(machine));
}

TEST(MachineSnapshots, RejectInvalidChunks) {
  Machine machine;
  machine.apply(position(1), Bootstrap{cluster_id, incarnation});
  for (std::uint32_t i = 1; i < 50; ++i) machine.apply(position(i + 1), make_decide(make_xid(i)));
  SnapshotWriter writer(machine.freeze());
  const std::string header = *writer.next_chunk();
  const std::string decisions = *writer.next_chunk();

  EXPECT_FALSE(SnapshotReader({}).add_chunk(decisions)) << "before the header";
  for (std::size_t size = 0; size < header.size(); ++size)
    EXPECT_FALSE(SnapshotReader({}).add_chunk(header.substr(0, size)));
  SnapshotReader reader({});
  ASSERT_TRUE(reader.add_chunk(header));
  EXPECT_FALSE(reader.add_chunk(header)) << "a second header";
  EXPECT_FALSE(reader.add_chunk(decisions.substr(0, decisions.size() - 1)));
  SnapshotReader second_reader({});
  ASSERT_TRUE(second_reader.add_chunk(header));
  ASSERT_TRUE(second_reader.add_chunk(decisions));
  EXPECT_FALSE(second_reader.add_chunk(decisions)) << "the same decisions twice";
}

// The leader never withdraws a command, so one that exceeds an entry would be proposed forever. The sizes are
// the largest that thrift/client.thrift and the configuration accept.
TEST(MachineCommands, LargestOnesFitInAnEntry) {
  const std::string principal(512, 'p');
  const Labels labels(16, std::string(128, 'l'));
  Decide decide = make_decide(make_xid(1));
  decide.branches.assign(4'096, {make_preparation("0123456789", 1), std::string(64, 'r')});
  decide.name.assign(64, 'n');
  decide.labels = labels;
  decide.step = sagas::TransactionalStep{
      .saga = {}, .task = {}, .output = std::string(sagas::max_output_bytes, '1'), .xid = {}};
  const sagas::Definition saga{.input = std::string((512u << 10) / sagas::max_sagas_per_transaction, '1'),
                               .principal = principal,
                               .traceparent = std::string(55, 't')};
  decide.sagas.assign(sagas::max_sagas_per_transaction, {{}, saga, 0});

  const registered::Register branch{.resource = std::string(512, 'r'),
                                    .application = std::string(1'024, 'a'),
                                    .data = std::string(128u << 10, 'd'),
                                    .row_hashes = std::vector(50'000, registered::RowHash{1, 1}),
                                    .row_summary = std::string(200, 's')};

  constexpr std::size_t margin_bytes = 32u << 10;
  EXPECT_LT(encode(decide).size() + margin_bytes, limits::max_entry_bytes);
  EXPECT_LT(encode(registered::Record(branch)).size() + margin_bytes, limits::max_entry_bytes);
}

}  // namespace
}  // namespace vow::machine
