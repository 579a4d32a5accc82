// Tests of the frame encoding and its corruption detection.
#include "coordinator/cluster/peers/codec.h"

#include <gtest/gtest.h>

#include "coordinator/common/base/checksum.h"
#include "tests/cluster/peers/messages.h"

namespace vow::peers {
namespace {

using node::PeerMessage;

const FrameHeader header{CellId(7), NodeId(1), NodeId(2), "a:7401"};

std::string frame_of(const std::vector<PeerMessage>& messages) {
  FrameWriter writer(header);
  for (const PeerMessage& message : messages) writer.add(message);
  EXPECT_EQ(writer.messages(), messages.size());
  return writer.take();
}

struct WhatIsRead {
  bool opened = false;
  bool damaged = false;
  std::vector<PeerMessage> messages;
};
WhatIsRead read(std::string_view frame) {
  WhatIsRead result;
  auto reader = FrameReader::open(frame);
  if (!reader) return result;
  result.opened = true;
  while (auto message = reader->next()) result.messages.push_back(*std::move(message));
  result.damaged = reader->damaged();
  return result;
}

TEST(PeerCodec, RoundTripsEveryMessageKind) {
  Random random(1);
  for (int round = 0; round < 500; ++round) {
    std::vector<PeerMessage> messages;
    for (std::size_t kind = 0; kind < message_kinds; ++kind)
      messages.push_back(random_message(random, kind, header.from, header.to));
    const std::string frame = frame_of(messages);
    auto reader = FrameReader::open(frame);
    ASSERT_TRUE(reader.ok()) << reader.error();
    EXPECT_EQ(reader->header(), header);
    for (const PeerMessage& message : messages) {
      const auto read = reader->next();
      ASSERT_TRUE(read.has_value());
      EXPECT_TRUE(same(*read, message)) << "kind " << message.index();
    }
    EXPECT_FALSE(reader->next());
    EXPECT_FALSE(reader->damaged());
  }
}

TEST(PeerCodec, PredictsEncodedSize) {
  Random random(2);
  for (std::size_t kind = 0; kind < message_kinds; ++kind) {
    const PeerMessage message = random_message(random, kind, header.from, header.to);
    EXPECT_EQ(frame_of({message}).size(), frame_of({}).size() + encoded_size(message));
  }
}

// Checks that a corrupt frame yields only an unmodified prefix of the sent messages.
void expect_no_forgery(const std::string& damaged, const std::vector<PeerMessage>& sent,
                       bool whole_messages) {
  const WhatIsRead result = read(damaged);
  ASSERT_LT(result.messages.size(), sent.size());
  for (std::size_t i = 0; i < result.messages.size(); ++i) ASSERT_TRUE(same(result.messages[i], sent[i]));
  ASSERT_TRUE(!result.opened || result.damaged || whole_messages);
}

TEST(PeerCodec, DetectsEveryBitFlip) {
  Random random(3);
  for (std::size_t kind = 0; kind < message_kinds; ++kind) {
    const std::vector<PeerMessage> sent = {random_message(random, 6, header.from, header.to),
                                           random_message(random, kind, header.from, header.to)};
    const std::string frame = frame_of(sent);
    for (std::size_t bit = 0; bit < 8 * frame.size(); ++bit) {
      std::string damaged = frame;
      damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ (1 << bit % 8));
      ASSERT_NO_FATAL_FAILURE(expect_no_forgery(damaged, sent, false)) << "kind " << kind << ", bit " << bit;
    }
  }
}

TEST(PeerCodec, DetectsTruncation) {
  Random random(4);
  for (std::size_t kind = 0; kind < message_kinds; ++kind) {
    const std::vector<PeerMessage> sent = {random_message(random, kind, header.from, header.to)};
    const std::string frame = frame_of(sent);
    for (std::size_t size = 0; size < frame.size(); ++size) {
      const bool at_a_boundary = size == frame_of({}).size();
      ASSERT_NO_FATAL_FAILURE(expect_no_forgery(frame.substr(0, size), sent, at_a_boundary));
    }
    EXPECT_TRUE(read(frame + "x").damaged) << "trailing bytes";
  }
}

TEST(PeerCodec, EncodesProcessIdAndConfirmedFlag) {
  const PeerMessage message = raft::Message{header.from, header.to, Term(3), raft::TimeoutNow{}};
  for (const bool confirmed : {false, true}) {
    FrameHeader said = header;
    said.process = 0x123456789abcdef0;
    said.confirmed = confirmed;
    said.name = "node-1";
    FrameWriter writer(said);
    writer.add(message);
    const std::string frame = writer.take();
    auto reader = FrameReader::open(frame);
    ASSERT_TRUE(reader.ok());
    EXPECT_EQ(reader->header(), said);
    EXPECT_TRUE(reader->next());
    EXPECT_FALSE(reader->next());
    EXPECT_FALSE(reader->damaged());
    for (std::size_t bit = 0; bit < 8 * frame.size(); ++bit) {
      std::string damaged = frame;
      damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ (1 << bit % 8));
      ASSERT_NO_FATAL_FAILURE(expect_no_forgery(damaged, {message}, false)) << "bit " << bit;
    }
  }
}

TEST(PeerCodec, BindsMessagesToTheirFrame) {
  const PeerMessage message = raft::Message{header.from, header.to, Term(3), raft::TimeoutNow{}};
  const std::string frame = frame_of({message});
  const std::size_t header_size = frame_of({}).size();
  FrameHeader other = header;
  other.to = NodeId(3);
  FrameWriter elsewhere(other);
  EXPECT_TRUE(read(elsewhere.take() + frame.substr(header_size)).damaged);
}

// Builds a frame with one message and valid checksums.
std::string frame_with(std::uint8_t kind, std::string_view body) {
  const std::string head = frame_of({});
  ByteWriter out;
  out.u32(static_cast<std::uint32_t>(body.size()));
  out.u8(kind);
  std::string message = out.take() + std::string(body);
  ByteWriter sum;
  sum.u64(checksum(message, ByteReader(std::string_view(head).substr(head.size() - 8)).u64()));
  return head + message + sum.take();
}

// To an older version, the header extension is a message of an unknown kind.
TEST(PeerCodec, EncodesProcessIdAsSkippableMessage) {
  FrameHeader said = header;
  said.process = 77;
  const std::string frame = FrameWriter(said).take();
  constexpr std::uint8_t process_kind = 13;
  EXPECT_EQ(frame, frame_with(process_kind, std::string_view(frame).substr(frame_of({}).size() + 5, 9)));
}

TEST(PeerCodec, SkipsUnknownKinds) {
  const std::string frame = frame_with(200, "whatever");
  auto reader = FrameReader::open(frame);
  ASSERT_TRUE(reader.ok());
  EXPECT_FALSE(reader->next());
  EXPECT_FALSE(reader->damaged());
  EXPECT_EQ(reader->skipped(), 1U);
}

TEST(PeerCodec, RejectsImpossibleEntryCount) {
  ByteWriter body;
  for (int i = 0; i < 4; ++i) body.u64(1);  // term, previous position, commit
  body.u32(0xffffffff);
  EXPECT_TRUE(read(frame_with(5, body.view())).damaged);
}

TEST(PeerCodec, RejectsInvalidFields) {
  ByteWriter granted;
  granted.u64(1);
  granted.u8(2);
  EXPECT_TRUE(read(frame_with(4, granted.view())).damaged) << "neither true nor false";
  ByteWriter longer;
  longer.u64(1);
  longer.u8(1);
  EXPECT_FALSE(read(frame_with(4, longer.view())).damaged);
  longer.u8(0);
  EXPECT_TRUE(read(frame_with(4, longer.view())).damaged) << "trailing byte";
  ByteWriter entries;
  for (int i = 0; i < 4; ++i) entries.u64(1);
  entries.u32(1);
  entries.u64(1);
  entries.u8(9);
  entries.bytes("payload");
  EXPECT_TRUE(read(frame_with(5, entries.view())).damaged) << "invalid entry kind";
}

TEST(PeerCodec, RejectsUnknownFrameVersion) {
  std::string frame = frame_of({});
  frame[0] = 2;
  const std::size_t covered = frame.size() - 8;
  ByteWriter sum;
  sum.u64(checksum(std::string_view(frame).substr(0, covered)));
  const auto reader = FrameReader::open(frame.replace(covered, 8, sum.view()));
  ASSERT_FALSE(reader.ok());
  EXPECT_EQ(reader.error(), "unsupported frame version 2, expected 1");
}

}  // namespace
}  // namespace vow::peers
