// Tests of the components that need no socket: frame splitting, message decoding and pending calls.
#include <algorithm>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/random.h"
#include "common/net/frame_reader.h"
#include "common/net/message.h"
#include "common/rpc/pending_calls.h"
#include "tests/common/rpc/frames.h"
#include "thrift/gen/client/Coordinator.h"

namespace vow::rpc {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Status = net::FrameReader::Status;

net::Bytes as_bytes(const std::string& text) {
  return {reinterpret_cast<const std::uint8_t*>(text.data()), text.size()};
}

class FrameReaderTest : public ::testing::Test {
 protected:
  Status feed(const std::string& bytes) {
    return frame_reader_.feed(as_bytes(bytes), [this](net::Bytes message) {
      messages_.emplace_back(reinterpret_cast<const char*>(message.data()), message.size());
      return messages_.size() < stop_after_;
    });
  }
  net::FrameReader frame_reader_{1000};
  std::vector<std::string> messages_;
  std::size_t stop_after_ = SIZE_MAX;
};

TEST_F(FrameReaderTest, ReassemblesFragmentedFrames) {
  Random random(7);
  std::string stream;
  std::vector<std::string> sent;
  for (int i = 0; i < 500; ++i) {
    sent.emplace_back(random.between(1, 300), static_cast<char>('a' + i % 26));
    stream += framed(sent.back());
  }
  while (!stream.empty()) {
    const std::size_t piece = std::min<std::size_t>(stream.size(), random.between(1, 700));
    EXPECT_EQ(feed(stream.substr(0, piece)), Status::ok);
    stream.erase(0, piece);
  }
  EXPECT_EQ(messages_, sent);
  EXPECT_EQ(frame_reader_.buffered(), 0u);
}

TEST_F(FrameReaderTest, BuffersUndeliveredFrames) {
  stop_after_ = 1;
  EXPECT_EQ(feed(framed("one") + framed("two") + framed("three")), Status::stopped);
  EXPECT_THAT(messages_, ElementsAre("one"));
  stop_after_ = 2;
  EXPECT_EQ(feed(""), Status::stopped);
  stop_after_ = SIZE_MAX;
  EXPECT_EQ(feed(""), Status::ok);
  EXPECT_THAT(messages_, ElementsAre("one", "two", "three"));
}

TEST_F(FrameReaderTest, DoesNotAllocateForDeclaredLength) {
  net::FrameReader frame_reader(1u << 30);
  const auto ignore = [](net::Bytes) { return true; };
  EXPECT_EQ(frame_reader.feed(as_bytes(std::string("\x3f\xff\xff\xff", 4)), ignore), Status::ok);
  EXPECT_LT(frame_reader.capacity(), 64u);
  EXPECT_EQ(frame_reader.feed(as_bytes(std::string(1000, 'x')), ignore), Status::ok);
  EXPECT_LT(frame_reader.capacity(), 4096u);
}

TEST_F(FrameReaderTest, RejectsOversizedAndEmptyFrames) {
  EXPECT_EQ(feed(framed(std::string(1000, 'x'))), Status::ok);
  EXPECT_EQ(feed(std::string("\x00\x00\x03\xe9", 4)), Status::too_large);
  net::FrameReader other(1000);
  EXPECT_EQ(other.feed(as_bytes(std::string("\xff\xff\xff\xff", 4)), [](net::Bytes) { return true; }),
            Status::too_large);
  net::FrameReader third(1000);
  EXPECT_EQ(third.feed(as_bytes(std::string(4, '\0')), [](net::Bytes) { return true; }), Status::empty);
}

namespace protocol = apache::thrift::protocol;

std::string encode_vote(const wire::Vote& vote) {
  std::string out;
  wire::Coordinator_vote_pargs args;
  args.request = &vote;
  net::MessageWriter().write(out, protocol::T_CALL, "vote", 41, args);
  return out;
}

std::string read_vote(net::MessageReader& reader, const std::string& message, wire::Vote& to) {
  const auto header = reader.begin(as_bytes(message));
  if (!header) return "no message";
  wire::Coordinator_vote_args args;
  std::string reason = reader.read(args);
  to = args.request;
  return reason;
}

TEST(Messages, RoundTrip) {
  wire::Vote vote;
  vote.xid = "an xid";
  vote.nonce = 12345678901;
  net::MessageReader reader({});
  for (int i = 0; i < 3; ++i) {
    const std::string message = encode_vote(vote);
    const auto header = reader.begin(as_bytes(message));
    ASSERT_TRUE(header.has_value());
    EXPECT_EQ(header->name, "vote");
    EXPECT_EQ(header->seqid, 41);
    EXPECT_EQ(header->type, protocol::T_CALL);
    wire::Vote read;
    EXPECT_EQ(read_vote(reader, message, read), "");
    EXPECT_EQ(read, vote);
  }
}

TEST(Messages, SkipsUnknownAndMistypedFieldsOfResults) {
  using namespace std::string_literals;
  const std::string header = "\x80\1\0\2\0\0\0\4poll\0\0\0\7"s;
  const std::string integer_as_success = "\x08\0\0\0\0\0\5"s;
  const std::string unknown_struct = "\x0c\0\7\0"s;
  const std::string error = "\x0c\0\1\x0b\0\2\0\0\0\2no\0"s;
  const std::string message = header + integer_as_success + error + unknown_struct + '\0';

  net::MessageReader reader({});
  wire::Coordinator_poll_result results;
  ASSERT_TRUE(reader.begin(as_bytes(message)).has_value());
  EXPECT_EQ(reader.read(results), "");

  EXPECT_FALSE(results.__isset.success);
  EXPECT_TRUE(results.__isset.error);
  EXPECT_EQ(results.error.message, "no");
}

TEST(Messages, RejectsTruncationAndTrailingBytes) {
  wire::Vote vote;
  vote.xid = "an xid";
  const std::string whole = encode_vote(vote);
  net::MessageReader reader({});
  wire::Vote read;
  for (std::size_t size = 0; size < whole.size(); ++size)
    EXPECT_NE(read_vote(reader, whole.substr(0, size), read), "") << size;
  EXPECT_THAT(read_vote(reader, whole + "x", read), HasSubstr("trailing bytes"));
  EXPECT_EQ(read_vote(reader, whole, read), "");
}

TEST(Messages, SurvivesEveryByteMutation) {
  wire::Vote vote;
  vote.xid = "an xid";
  vote.resource = "db";
  const std::string whole = encode_vote(vote);
  net::MessageReader reader({});
  wire::Vote read;
  std::size_t rejected = 0;
  for (std::size_t offset = 0; offset < whole.size(); ++offset)
    for (int bits = 1; bits < 256; ++bits) {
      std::string changed = whole;
      changed[offset] = static_cast<char>(changed[offset] ^ bits);
      if (!read_vote(reader, changed, read).empty()) ++rejected;
    }
  EXPECT_GT(rejected, 0u);
}

// Returns a `votes` call with raw argument bytes.
std::string crafted(const std::string& body) {
  std::string out;
  struct Raw {
    const std::string& body;
    void write(protocol::TProtocol* to) const {
      to->getTransport()->write(reinterpret_cast<const std::uint8_t*>(body.data()),
                                static_cast<std::uint32_t>(body.size()));
    }
  };
  net::MessageWriter().write(out, protocol::T_CALL, "votes", 1, Raw{body});
  return out;
}

std::string list_field_header(char element, std::uint32_t size, char field = 1) {
  std::string out{protocol::T_LIST, '\0', field, element};
  out.append(4, '\0');
  net::store_u32(out.data() + out.size() - 4, size);
  return out;
}

template <class Args>
std::string decode_error(net::MessageReader& reader, const std::string& message) {
  if (!reader.begin(as_bytes(message))) return "no message";
  Args args;
  return reader.read(args);
}

TEST(Messages, RejectsMoreElementsThanBytes) {
  net::MessageReader reader({.max_string_bytes = 1000, .max_container_elements = 100'000'000});
  const auto reason = [&](const std::string& body) {
    return decode_error<wire::Coordinator_votes_args>(reader, crafted(body));
  };
  // The list header is rejected before any element is allocated.
  EXPECT_THAT(reason(list_field_header(protocol::T_STRUCT, 100'000'000)), HasSubstr("size limit"));
  EXPECT_THAT(reason(list_field_header(protocol::T_STRUCT, 20)),
              HasSubstr("size limit"));  // 8 bytes are left
  EXPECT_NE(reason(list_field_header(protocol::T_STRUCT, 0xffffffff)), "");
  // The same applies to unknown fields, which are skipped.
  EXPECT_NE(reason(list_field_header(protocol::T_STOP, 100'000'000, 9)), "");
  EXPECT_NE(reason(list_field_header(protocol::T_I64, 0x20000000, 9)), "");
  EXPECT_NE(reason(std::string{protocol::T_MAP, 0, 9, protocol::T_STOP, protocol::T_STOP, 0x7f, 0, 0, 0}),
            "");
  EXPECT_NE(reason(std::string{protocol::T_SET, 0, 9, protocol::T_STOP, 0x7f, 0, 0, 0}), "");
  EXPECT_EQ(reason(list_field_header(protocol::T_STRUCT, 2) + std::string(3, '\0')), "");
}

TEST(Messages, ReaderIsReusableIndefinitely) {
  net::MessageReader reader({});
  wire::Vote vote;
  wire::Vote read;
  vote.xid = std::string(60'000, 'x');
  const std::string message = encode_vote(vote);
  for (int i = 0; i < 2000; ++i) ASSERT_EQ(read_vote(reader, message, read), "") << i;  // 120 MB
}

TEST(Messages, EnforcesContainerLimit) {
  net::MessageReader reader({.max_string_bytes = 1000, .max_container_elements = 10});
  const auto votes = [](char count) {
    return crafted(list_field_header(protocol::T_STRUCT, static_cast<std::uint32_t>(count)) +
                   std::string(static_cast<std::size_t>(count) + 1, '\0'));
  };
  EXPECT_EQ(decode_error<wire::Coordinator_votes_args>(reader, votes(10)), "");
  EXPECT_NE(decode_error<wire::Coordinator_votes_args>(reader, votes(11)), "");
}

TEST(Messages, EnforcesStringLimit) {
  net::MessageReader reader({.max_string_bytes = 1000, .max_container_elements = 10});
  wire::Vote vote;
  wire::Vote read;
  vote.xid = std::string(1000, 'x');
  EXPECT_EQ(read_vote(reader, encode_vote(vote), read), "");
  vote.xid += 'x';
  EXPECT_NE(read_vote(reader, encode_vote(vote), read), "");
}

TEST(Messages, EnforcesNestingLimit) {
  net::MessageReader reader({});
  std::string nested;
  for (int i = 0; i < 100'000; ++i) nested += std::string{protocol::T_STRUCT, 0, 9};
  EXPECT_NE(decode_error<wire::Coordinator_votes_args>(reader, crafted(nested)), "");
}

TEST(PendingCalls, TakesEachCallOnce) {
  PendingCalls calls;
  std::vector<std::int32_t> seqids;
  for (int i = 0; i < 1000; ++i) seqids.push_back(calls.add(5, 0, [](const CallOutcome&) {}));
  EXPECT_EQ(calls.size(), 1000u);
  for (const std::int32_t seqid : seqids) EXPECT_EQ(calls.take(seqid)->seqid, seqid);
  EXPECT_EQ(calls.size(), 0u);
  EXPECT_FALSE(calls.take(seqids[3]).has_value());
  EXPECT_FALSE(calls.take(-1).has_value());
}

TEST(PendingCalls, LongCallKeepsItsSlot) {
  PendingCalls calls;
  const std::int32_t poll = calls.add(100, 7, [](const CallOutcome&) {});
  for (int i = 0; i < 10'000; ++i) {
    const std::int32_t seqid = calls.add(5, 0, [](const CallOutcome&) {});
    ASSERT_NE(seqid, poll);
    ASSERT_TRUE(calls.take(seqid).has_value());
  }
  EXPECT_EQ(calls.earliest_deadline_ms(), 100u);
  EXPECT_EQ(calls.take(poll)->position, 7u);
  EXPECT_EQ(calls.earliest_deadline_ms(), std::nullopt);
}

}  // namespace
}  // namespace vow::rpc
