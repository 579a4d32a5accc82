// Tests of SlotIndex and SlotMap.
#include "common/containers/slot_map.h"

#include <map>
#include <string>

#include <gtest/gtest.h>

#include "common/base/random.h"

namespace vow {
namespace {

using Slot = SlotIndex::Slot;

// A key with few distinct hashes, which causes long probe sequences.
struct CollidingKey {
  std::uint32_t number = 0;
  bool operator==(const CollidingKey&) const = default;
};

}  // namespace
}  // namespace vow

template <>
struct std::hash<vow::CollidingKey> {
  std::size_t operator()(const vow::CollidingKey& key) const noexcept {
    return std::uint64_t{key.number % 3} << 40 | key.number % 7;
  }
};

namespace vow {
namespace {

TEST(SlotIndex, DistinguishesSlotsWithSameHash) {
  SlotIndex index;
  for (Slot slot = 0; slot < 20; ++slot) index.insert(77, slot);
  EXPECT_EQ(index.find(77, [](Slot slot) { return slot == 13; }), 13u);
  EXPECT_EQ(index.find(77, [](Slot slot) { return slot == 20; }), SlotIndex::no_slot);
  EXPECT_EQ(index.find(78, [](Slot) { return true; }), SlotIndex::no_slot);
}

TEST(SlotIndex, FindsRemainingSlotsAfterErase) {
  // The hashes cluster at the end of a table, so that probe sequences wrap around.
  SlotIndex index;
  const auto hash = [](Slot slot) { return std::size_t{62 + slot % 5}; };
  for (Slot slot = 0; slot < 40; ++slot) index.insert(hash(slot), slot);
  for (Slot erased = 0; erased < 40; erased += 2) index.erase(hash(erased), erased);
  for (Slot slot = 0; slot < 40; ++slot) {
    const Slot found = index.find(hash(slot), [&](Slot candidate) { return candidate == slot; });
    EXPECT_EQ(found, slot % 2 == 0 ? SlotIndex::no_slot : slot);
  }
  EXPECT_EQ(index.size(), 20u);
}

TEST(SlotIndexDeathTest, RejectsEraseOfAbsentSlot) {
  SlotIndex index;
  index.insert(1, 1);
  EXPECT_DEATH(index.erase(1, 2), "slot 2 is not in the index");
}

TEST(SlotMap, MatchesStdMap) {
  SlotMap<CollidingKey, std::string> map;
  std::map<std::uint32_t, std::string> model;
  Random random(1);
  for (std::uint32_t step = 0; step < 20'000; ++step) {
    const auto number = static_cast<std::uint32_t>(random.below(300));
    if (random.below(2) == 0) {
      EXPECT_EQ(map.erase({number}), model.erase(number) == 1);
    } else {
      map[{number}] = model[number] = std::to_string(step);
    }
    const auto probe = static_cast<std::uint32_t>(random.below(300));
    const std::string* found = map.find({probe});
    ASSERT_EQ(found != nullptr, model.contains(probe)) << probe << " in step " << step;
    if (found != nullptr) {
      EXPECT_EQ(*found, model[probe]);
    }
  }
  EXPECT_EQ(map.size(), model.size());
  std::map<std::uint32_t, std::string> visited;
  map.for_each([&](const CollidingKey& key, const std::string& value) { visited[key.number] = value; });
  EXPECT_EQ(visited, model);
}

TEST(SlotMap, ValueAddressesAreStable) {
  SlotMap<CollidingKey, std::string> map;
  std::string& first = map[{1}];
  first = "first";
  for (std::uint32_t i = 2; i < 2'000; ++i) map[{i}] = "another";
  EXPECT_EQ(map.find({1}), &first);
  EXPECT_EQ(first, "first");
}

TEST(SlotMap, ReusedSlotIsCleared) {
  SlotMap<CollidingKey, std::string> map;
  map[{1}] = "first";
  map.erase({1});
  EXPECT_EQ(map[{2}], "");
}

}  // namespace
}  // namespace vow
