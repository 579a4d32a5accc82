#include "coordinator/service/context/replica.h"

#include <gmock/gmock.h>

#include "common/base/check.h"
#include "coordinator/node/batch.h"

namespace vow::services {
namespace {

using machine::UpdateMember;

storage::Entry entry(std::uint64_t index, const std::vector<machine::Command>& commands) {
  std::vector<Payload> payloads;
  for (const machine::Command& command : commands) payloads.emplace_back(machine::encode(command));
  return {.index = Index(index),
          .term = Term(1),
          .kind = storage::EntryKind::command,
          .payload = node::pack(payloads)};
}

TEST(Replica, FindsAddressesInTheLogBeforeTheyAreApplied) {
  const NodeId a(1);
  const NodeId b(2);
  const NodeId c(3);
  Replica replica;
  replica.initialize({7, 1}, {{a, {"a:1", "", ""}}, {b, {"b:1", "", ""}}, {c, {"c:1", "", ""}}});
  raft::RecoveredState restored;
  restored.snapshot = {.index = Index(5), .term = Term(1)};
  restored.entries = {entry(5, {UpdateMember{a, {"older:1", "", ""}}}),
                      entry(6, {machine::Bootstrap{7, 1}, UpdateMember{b, {"b:2", "", ""}}}),
                      {.index = Index(7), .term = Term(1), .kind = storage::EntryKind::empty, .payload = {}},
                      entry(8, {UpdateMember{b, {"b:3", "", ""}}})};
  const machine::Members members = replica.latest_members(restored);
  EXPECT_EQ(members.at(a).peer, "a:1");
  EXPECT_EQ(members.at(b).peer, "b:3");
  EXPECT_EQ(members.at(c).peer, "c:1");
  EXPECT_EQ(replica.machine().members().at(b).peer, "b:1");
}

TEST(Replica, ReportsIndexOfAdoptedSnapshot) {
  Replica other;
  other.initialize({7, 1}, {});
  Replica replica;
  std::vector<Index> adopted;
  replica.on_adopted([&] { adopted.push_back(replica.machine().applied().index); });
  replica.applied_to({Index(3), Term(1)});
  auto loader = replica.begin_load();
  const auto frozen = other.freeze();
  while (const auto chunk = frozen->next_chunk()) ASSERT_TRUE(loader->add_chunk(*chunk));
  replica.adopt(std::move(loader));
  replica.applied_to({Index(9), Term(1)});
  replica.applied_to({Index(10), Term(1)});
  EXPECT_EQ(adopted, std::vector{Index(9)});
}

TEST(Replica, RejectsSnapshotBeyondItsQuotaAndNamesTheRequiredBudget) {
  Replica large;
  large.initialize({7, 1}, {});
  for (std::uint32_t i = 0; i < 35; ++i) {
    machine::Decide decide;
    decide.xid = {7, 1, 1, 60, 1, 1, i};
    sagas::Definition saga;
    saga.input.assign(100'000, 'x');
    saga.steps.emplace_back();
    decide.sagas.push_back({{decide.xid, 0}, saga, 1});
    (void)large.apply({Index(i + 1), Term(1)}, machine::encode(decide));
  }
  const auto load = [&](std::size_t quota_bytes) {
    const auto loader = Replica({}, quota_bytes).begin_load();
    const auto frozen = large.freeze();
    while (const auto chunk = frozen->next_chunk()) EXPECT_TRUE(loader->add_chunk(*chunk));
    return loader->error().value_or("");
  };
  EXPECT_EQ(load(3u << 20), "");
  EXPECT_THAT(load(1u << 20), ::testing::ContainsRegex("VOW-1027.* takes 4 MiB.* at least 12MiB"));
}

TEST(Replica, FailedCheckNamesTheEntryAndTheObject) {
  Replica replica;
  replica.on_applied([](const Replica::Change&) { VOW_CHECK(false, "broken"); });
  const sagas::SagaId id{{7, 1, 1, 60, 1, 1, 1}, 2};
  const auto apply = [&] {
    (void)replica.apply({Index(42), Term(1)}, machine::encode(sagas::FireTimer{id}));
  };
  make_checks_throw();
  EXPECT_THAT(apply, ::testing::ThrowsMessage<CheckFailed>(
                         ::testing::HasSubstr("while applying entry 42 to saga " + to_string(id))));
}

}  // namespace
}  // namespace vow::services
