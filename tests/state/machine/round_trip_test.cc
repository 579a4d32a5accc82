// Property tests: commands and states survive encoding. The comparisons do not use the codec, and neither do
// they rely on digest_of(), which does.
#include <gmock/gmock.h>

#include "coordinator/state/machine/raft_snapshot.h"
#include "tests/state/machine/digest.h"
#include "tests/state/machine/generator.h"

namespace vow::machine::test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Returns one line for each record of the state. Slots and resource numbers differ between replicas, so the
// lines are sorted and resources appear by name.
std::multiset<std::string> print_state(Machine& machine, Printer& printer) {
  Machine::Frozen state = machine.freeze();
  std::multiset<std::string> lines;
  const auto add_table = [&](const std::string& name, const auto& table, auto normalize) {
    for (std::size_t slot = 0; slot < table.slots(); ++slot) {
      if (const auto record = table.at(slot)) lines.insert(printer.print(normalize(*record)));
    }
    lines.insert(printer.field(name, lines.size()));
  };
  add_table("decisions", state.decisions.decisions, [&](txn::Decision decision) {
    for (txn::DecidedBranch& branch : decision.branches) {
      const std::string& name = machine.decisions().resources().name(branch.resource_index);
      branch.resource_index = static_cast<txn::ResourceNumber>(std::hash<std::string>()(name));
    }
    return decision;
  });
  add_table("bits", state.decisions.bits, std::identity());
  add_table("registered", state.registered.unfinished, std::identity());
  add_table("finished", state.registered.finished, std::identity());
  add_table("sagas", state.sagas, std::identity());
  add_table("keys", state.keys, std::identity());
  add_table("leases", state.locks.leases, std::identity());
  add_table("locks", state.locks.entries, std::identity());
  for (const auto& [principal, grant] : state.access->grants()) lines.insert(printer.print(*grant));
  for (const auto& [id, token] : state.access->tokens()) lines.insert(printer.print(*token));
  lines.insert(printer.field("grants", state.access->grants().size()));
  lines.insert(printer.field("tokens", state.access->tokens().size()));
  lines.insert(printer.field("resources", state.resources));
  std::erase(state.decisions.header.resources, "");
  std::ranges::sort(state.decisions.header.resources);
  lines.insert(printer.print(state.decisions.header));
  lines.insert(printer.print(state.restore_info));
  lines.insert(printer.field("last backup", state.last_backup_ms));
  lines.insert(printer.field("members", state.members));
  lines.insert(printer.print(state.roster));
  lines.insert(printer.field("lock counter", state.locks.counter));
  return lines;
}

std::unique_ptr<Machine> restore_from_snapshot(Machine& machine) {
  SnapshotWriter writer(machine.freeze());
  SnapshotReader reader({});
  while (const auto chunk = writer.next_chunk()) EXPECT_TRUE(reader.add_chunk(*chunk));
  return reader.finish();
}

TEST(RoundTrip, PreservesEveryFieldOfEveryCommand) {
  Generator generator(1);
  Printer printer;
  std::set<std::size_t> kinds;
  std::set<std::size_t> lock_kinds;
  for (int i = 0; i < 3'100; ++i) {
    const Command command = i < 3'000 ? generator.command() : generator.version_2_command();
    const std::string text = printer.print(command);
    ASSERT_TRUE(decode(encode(command)) == command) << text;
    kinds.insert(command.index());
    if (const auto record = std::get_if<locks::Record>(&command)) lock_kinds.insert(record->index());
  }
  EXPECT_EQ(kinds.size(), std::variant_size_v<Command>);
  EXPECT_EQ(lock_kinds.size(), std::variant_size_v<locks::Record>);
  EXPECT_THAT(printer.constant_fields(), IsEmpty());
}

// One replica is repeatedly replaced by its own snapshot; the other never is.
TEST(RoundTrip, PreservesEveryFieldOfTheStateAndItsBehavior) {
  Printer printer;
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    SCOPED_TRACE(seed);
    Machine original({.grace_period_ms = 1'000 * seed});
    Generator generator(seed, &original);
    Generator newer(seed, &original);
    original.apply(generator.position(), generator.bootstrap());
    std::unique_ptr<Machine> restored = restore_from_snapshot(original);
    for (int i = 1; i <= 900; ++i) {
      const Command command = generator.command();
      ASSERT_EQ(restored->apply(generator.position(), command),
                original.apply(generator.position(), command));
      ASSERT_EQ(restored->finished_saga().has_value(), original.finished_saga().has_value());
      if (std::holds_alternative<locks::Record>(command)) {
        ASSERT_EQ(restored->lock_effect().kind, original.lock_effect().kind);
        ASSERT_EQ(restored->lock_effect().changed, original.lock_effect().changed);
      }
      if (std::holds_alternative<registered::Record>(command)) {
        ASSERT_EQ(restored->registered().effect().result, original.registered().effect().result);
      }
      if (i % 10 == 0) {
        const Command added = newer.version_2_command();
        ASSERT_EQ(restored->apply(generator.position(), added), original.apply(generator.position(), added));
      }
      if (i % 100 != 0) continue;
      if (i % 300 == 0) {
        const Restore restore = generator.restore();
        for (Machine* machine : {&original, restored.get()}) {
          machine->set_applied(generator.position());
          machine->restore_from_backup(restore);
        }
      }
      restored = restore_from_snapshot(*restored);
      restored->check_invariants();
      std::vector<std::string> differences;
      std::ranges::set_symmetric_difference(print_state(original, printer), print_state(*restored, printer),
                                            std::back_inserter(differences));
      ASSERT_THAT(differences, IsEmpty());
      ASSERT_EQ(digest_of(*restored), digest_of(original));
    }
  }
  // A saga moves the output of an admin action into the step, and leaves the state once it has a result.
  EXPECT_THAT(printer.constant_fields(),
              ElementsAre("sagas::AdminAction.output", "sagas::Saga.result_unusable"));
}

}  // namespace
}  // namespace vow::machine::test
