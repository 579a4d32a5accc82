#include "tests/sim/register_machine.h"

#include <gtest/gtest.h>

namespace vow::sim {
namespace {

storage::LogPosition at(std::uint64_t index) { return {Index(index), Term(1)}; }

RegisterResult apply(RegisterMachine& machine, std::uint64_t index, const Operation& operation) {
  return *decode_result(machine.apply(at(index), encode(Command{index, operation, 0})));
}

void load(RegisterMachine& to, const std::vector<std::string>& chunks) {
  auto loader = to.begin_load();
  for (const std::string& chunk : chunks) ASSERT_TRUE(loader->add_chunk(chunk));
  to.adopt(std::move(loader));
}

std::vector<std::string> chunks_of(RegisterMachine& machine) {
  std::vector<std::string> chunks;
  const auto frozen = machine.freeze();
  while (auto chunk = frozen->next_chunk()) chunks.push_back(*std::move(chunk));
  return chunks;
}

TEST(RegisterMachine, AppliesPutCasAndGet) {
  RegisterMachine machine(0);
  EXPECT_EQ(apply(machine, 1, {OperationKind::put, 3, 0, 10, false, 0}).found, 0u);
  const RegisterResult missed = apply(machine, 2, {OperationKind::cas, 3, 9, 11, false, 0});
  EXPECT_FALSE(missed.swapped);
  EXPECT_EQ(missed.found, 10u);
  EXPECT_TRUE(apply(machine, 3, {OperationKind::cas, 3, 10, 12, false, 0}).swapped);
  EXPECT_EQ(machine.get(3), 12u);
  EXPECT_EQ(machine.get(4), 0u);
}

TEST(RegisterMachine, HashDetectsReorderingAndDuplication) {
  const Operation put1{OperationKind::put, 1, 0, 1, false, 0}, put2{OperationKind::put, 2, 0, 2, false, 0};
  RegisterMachine forward(0), backward(0), repeated(0), same(0);
  apply(forward, 1, put1);
  apply(forward, 2, put2);
  apply(backward, 1, put2);
  apply(backward, 2, put1);
  apply(repeated, 1, put1);
  apply(repeated, 2, put2);
  apply(repeated, 2, put2);
  apply(same, 1, put1);
  apply(same, 2, put2);
  EXPECT_NE(forward.hash(), backward.hash());
  EXPECT_NE(forward.hash(), repeated.hash());
  EXPECT_EQ(forward.hash(), same.hash());
}

TEST(RegisterMachine, SnapshotRestoresState) {
  for (const std::uint64_t ballast : {0u, 8u, 64u << 10, 200'000u}) {
    RegisterMachine machine(ballast), other(0);
    apply(machine, 1, {OperationKind::put, 1, 0, 5, false, 0});
    load(other, chunks_of(machine));
    EXPECT_EQ(other.hash(), machine.hash());
    EXPECT_EQ(chunks_of(other), chunks_of(machine)) << "the ballast is restored too";
  }
}

TEST(RegisterMachine, FrozenStateIgnoresLaterWrites) {
  RegisterMachine machine(0), other(0);
  apply(machine, 1, {OperationKind::put, 1, 0, 5, false, 0});
  const std::uint64_t hash = machine.hash();
  const auto frozen = machine.freeze();
  apply(machine, 2, {OperationKind::put, 1, 0, 6, false, 0});
  load(other, {*frozen->next_chunk()});
  EXPECT_EQ(other.hash(), hash);
}

TEST(RegisterMachine, RejectsInvalidChunks) {
  RegisterMachine machine(200'000);
  const auto chunks = chunks_of(machine);
  auto truncated = machine.begin_load();
  EXPECT_FALSE(truncated->add_chunk(chunks[0].substr(1)));
  auto swapped = machine.begin_load();
  EXPECT_TRUE(swapped->add_chunk(chunks[0]));
  EXPECT_FALSE(swapped->add_chunk(chunks[2]));
  RegisterMachine small(0);
  auto beyond = small.begin_load();
  EXPECT_TRUE(beyond->add_chunk(chunks_of(small)[0]));
  EXPECT_FALSE(beyond->add_chunk("")) << "nothing may follow the last chunk";
}

}  // namespace
}  // namespace vow::sim
