// Tests of the stored format: its exact bytes, its evolution, and malformed input.
#include "coordinator/state/machine/codec.h"

#include <gtest/gtest.h>

#include "common/base/checksum.h"
#include "coordinator/state/machine/raft_snapshot.h"
#include "coordinator/state/machine/record_fields.h"
#include "tests/state/machine/generator.h"

namespace vow::machine::test {
namespace {

using namespace std::string_literals;

constexpr txn::Xid sample_xid{1, 2, 3, 4, 5, 6, 7};
const std::string sample_xid_bytes = "\1\0\0\0\2\0\0\0\3\0\0\0\4\0\0\0\5\0\0\0\0\0\0\0\6\0\0\0\7\0\0\0"s;

// AdvanceTime as a later version might extend it.
struct ExtendedAdvance {
  txn::AdvanceTime advance;
  std::uint64_t added = 0;
};

void map_fields(auto& codec, Is<ExtendedAdvance> auto& v) {
  machine::map_fields(codec, v.advance);
  codec.template field<Field{.id = 3, .type = protocol::T_I64}>(v.added);
}

std::vector<std::string> snapshot_chunks(Machine& machine) {
  std::vector<std::string> chunks;
  SnapshotWriter writer(machine.freeze());
  while (auto chunk = writer.next_chunk()) chunks.push_back(*std::move(chunk));
  return chunks;
}

TEST(RecordFormat, DecideIsAFixedCoreAndAnExtension) {
  Decide decide{{9, sample_xid, {{{*txn::BranchName::parse("a"), txn::Nonce(8)}, "db"}}}, "pay"};
  const std::string core =
      "\1\x09\0\0\0\0\0\0\0"s + sample_xid_bytes + "\3\0\0\0pay\1\0"s + "\1a\x08\0\0\0\0\0\0\0\2\0\0\0db"s;
  EXPECT_EQ(encode(decide), core + '\0');
  decide.step = {{sample_xid, 0}, {1, true}, "", sample_xid};
  EXPECT_EQ(encode(decide), core + "\x2c\x1c\x18\x20" + sample_xid_bytes + "\0\x16\2\x11\0\0"s);
}

TEST(RecordFormat, WritesEachXidOfAListOnce) {
  const std::string element = "\x20" + sample_xid_bytes;
  EXPECT_EQ(encode(txn::Finish{0, {sample_xid, sample_xid}}), "\2\x29\x28" + element + element + '\0');
}

TEST(RecordFormat, RememberedResourcesAreStable) {
  const RememberedResource resource{
      .name = "db", .principal = "p", .is_active = true, .database = {.table_id = 7}};
  const std::string fields = "\x18\2db\x18\1p\x16\x0e\x11\0"s;
  EXPECT_EQ(encode(resource), "\x27" + fields);
  EXPECT_EQ(encode(ForgetResource{"db"}), "\x28\x18\2db\0"s);

  Machine machine;
  machine.apply({}, resource);
  const std::vector<std::string> chunks = snapshot_chunks(machine);
  EXPECT_EQ(chunks.back(), "\x0f" + fields);

  SnapshotReader reader({});
  for (const std::string& chunk : chunks) ASSERT_TRUE(reader.add_chunk(chunk));
  EXPECT_FALSE(reader.add_chunk(chunks.back())) << "a repeated resource";
}

TEST(RecordFormat, RememberedResourcesAreBounded) {
  Machine machine;
  for (std::size_t i = 0; i < max_remembered_resources; ++i)
    ASSERT_EQ(machine.apply({}, RememberedResource{.name = std::to_string(i)}), Effect::applied);

  EXPECT_EQ(machine.apply({}, RememberedResource{.name = "new"}), Effect::ignored);
  EXPECT_EQ(machine.apply({}, RememberedResource{.name = "0", .is_active = true}), Effect::applied);
}

// Round trips cannot detect two fields that are swapped in both directions. If this test fails, either stored
// records have become unreadable, or the generator produces other values, for example for a new field.
TEST(RecordFormat, IsStable) {
  Machine machine;
  Generator generator(1, &machine);
  machine.apply(generator.position(), generator.bootstrap());
  std::uint64_t sum = 0;
  for (int i = 0; i < 2'000; ++i) {
    const Command command = generator.command();
    machine.apply(generator.position(), command);
    sum = checksum(encode(command), sum);
  }
  for (const std::string& chunk : snapshot_chunks(machine)) sum = checksum(chunk, sum);
  EXPECT_EQ(sum, 14294499988642830113u);
}

TEST(RecordFormat, NewReaderAcceptsOldRecord) {
  ExtendedAdvance decoded{{}, 99};
  ASSERT_TRUE(decode_struct(encode_struct(txn::AdvanceTime{1, 2}), decoded));
  EXPECT_EQ(decoded.advance, (txn::AdvanceTime{1, 2}));
  EXPECT_EQ(decoded.added, 0u);
}

TEST(RecordFormat, OldReaderAcceptsNewRecordOnlyIfNewFieldIsUnused) {
  txn::AdvanceTime decoded;
  EXPECT_TRUE(decode_struct(encode_struct(ExtendedAdvance{{1, 2}, 0}), decoded));
  EXPECT_FALSE(decode_struct(encode_struct(ExtendedAdvance{{1, 2}, 3}), decoded));
}

TEST(RecordFormat, RejectsLengthsBeyondTheInput) {
  EXPECT_FALSE(decode("\2\x29\xf8\xff\xff\xff\xff\x07\0"s)) << "2^31 - 1 xids";
  EXPECT_FALSE(decode("\x12\x18\xff\xff\xff\xff\x07\0"s)) << "a lock name of 2 GiB";
  EXPECT_FALSE(decode("\1\0\0\0\0\0\0\0\0"s + sample_xid_bytes + "\0\0\0\0\xff\xff\0"s)) << "65,535 branches";
}

TEST(RecordFormat, RejectsInvalidValues) {
  EXPECT_TRUE(decode("\7\x16\2\0"s));
  EXPECT_FALSE(decode("\7\x15\2\0"s)) << "i32 in place of i64";
  EXPECT_FALSE(decode("\7\x16\2\x06\2\2\0"s)) << "a repeated field";
  EXPECT_FALSE(decode("\x0d\0"s)) << "a missing required field";
  EXPECT_FALSE(decode("\2\x29\x18\1x\0"s)) << "an xid of one byte";
  EXPECT_FALSE(decode(encode(txn::ForceBranch{1, sample_xid, {}, true, "", ""}))) << "an empty branch name";
  for (const int kind : {0, 7})
    EXPECT_FALSE(
        decode(encode(sagas::AdministerSaga{{}, {.kind = static_cast<sagas::AdminAction::Kind>(kind)}})))
        << kind;
  Decide decide;
  decide.sagas.emplace_back().definition.steps.emplace_back().dependencies = {0};
  EXPECT_FALSE(decode(encode(decide))) << "a step that depends on itself";
}

TEST(RecordFormat, CorruptCommandIsRejectedOrValid) {
  Generator generator(1);
  Random random(1);
  for (int i = 0; i < 3'000; ++i) {
    std::string bytes = encode(generator.command());
    bytes[random.below(bytes.size())] = static_cast<char>(random.below(256));
    if (const auto command = decode(bytes)) {
      EXPECT_TRUE(decode(encode(*command)) == command);
    }
  }
}

TEST(RecordFormat, SnapshotChunksAreBounded) {
  Machine machine;
  Generator generator(1);
  machine.apply(generator.position(), generator.bootstrap());
  for (int i = 0; i < 10'000; ++i) machine.apply(generator.position(), Decide{generator.make<txn::Decide>()});
  const std::vector<std::string> chunks = snapshot_chunks(machine);
  ASSERT_GT(chunks.size(), 3u);
  SnapshotReader reader({});
  ASSERT_TRUE(reader.add_chunk(chunks[0]));
  for (std::size_t i = 1; i < chunks.size(); ++i) {
    EXPECT_LT(chunks[i].size(), 257u << 10);
    ASSERT_TRUE(reader.add_chunk(chunks[i]));
  }
  EXPECT_EQ(reader.finish()->decisions().size(), 10'000u);
}

TEST(RecordFormat, ForcedBranchesAreSplitIntoChunks) {
  Machine machine;
  const storage::LogPosition position{Index(1), Term(sample_xid.term)};
  machine.apply(position, Bootstrap{sample_xid.cluster_id, sample_xid.epoch});
  const txn::BranchName branch = *txn::BranchName::parse("a");
  txn::Xid xid = sample_xid;
  for (xid.sequence = 0; xid.sequence < 600; ++xid.sequence) {
    machine.apply(position, Decide{{9, xid, {{{branch, txn::Nonce(8)}, "db"}}}});
    machine.apply(position, txn::ForceBranch{9, xid, branch, true, "ann", std::string(500, 'x')});
  }
  const std::vector<std::string> chunks = snapshot_chunks(machine);
  SnapshotReader reader({});
  for (const std::string& chunk : chunks) {
    EXPECT_LT(chunk.size(), 257u << 10);
    ASSERT_TRUE(reader.add_chunk(chunk));
  }
  const std::vector<txn::ForceBranch> restored = reader.finish()->decisions().header().forced;
  EXPECT_EQ(restored.size(), 600u);
  EXPECT_TRUE(restored == machine.decisions().header().forced);

  SnapshotReader without_decisions({});
  ASSERT_TRUE(without_decisions.add_chunk(chunks.front()));
  EXPECT_FALSE(without_decisions.add_chunk(chunks.back()));
}

TEST(RecordFormat, RejectsDecisionWithUnknownResource) {
  Machine empty;
  SnapshotReader reader({});
  ASSERT_TRUE(reader.add_chunk(snapshot_chunks(empty).at(0)));
  txn::Decision decision;
  decision.branches.push_back({{*txn::BranchName::parse("a"), txn::Nonce(1)}});
  EXPECT_FALSE(reader.add_chunk(encode_struct(decision, {static_cast<char>(schema::ChunkKind::decisions)})));
}

}  // namespace
}  // namespace vow::machine::test
