// The codec against the frames of the Java client.
#include "coordinator/api/seata/codec.h"

#include <gtest/gtest.h>

#include "tests/api/seata/golden.h"

namespace vow::seata {
namespace {

constexpr std::int64_t golden_branch = 0x0102030405060708;

TEST(SeataCodec, DecodesABranchRegistration) {
  const std::string bytes = golden("register_branch");
  const Message message = decode(bytes)->messages.at(0);
  EXPECT_EQ(message.type, Type::register_branch);
  EXPECT_EQ(message.id, 7);
  EXPECT_EQ(message.xid, "xid-1");
  EXPECT_EQ(message.resource, "orders-db");
  EXPECT_EQ(message.lock_keys, "account:1,2");
  EXPECT_EQ(message.data, "{}");
}

TEST(SeataCodec, DecodesTheIdsOfABatch) {
  const std::string bytes = golden("batch");
  const Frame frame = *decode(bytes);
  EXPECT_EQ(frame.batching, Batching::with_ids);
  ASSERT_EQ(frame.messages.size(), 2u);
  EXPECT_EQ(frame.messages[0].id, 8);
  EXPECT_EQ(frame.messages[0].timeout_ms, 60'000);
  EXPECT_EQ(frame.messages[1].id, 9);
  EXPECT_EQ(frame.messages[1].type, Type::commit);
}

TEST(SeataCodec, RejectsEveryTruncatedMessage) {
  for (const char* name : {"register_initiator", "register_participant", "begin_with_header", "commit",
                           "lock_query", "report_branch", "batch", "branch_committed"}) {
    std::string bytes = golden(name);
    EXPECT_EQ(frame_size(reinterpret_cast<const std::uint8_t*>(bytes.data())), bytes.size()) << name;
    EXPECT_TRUE(decode(bytes).ok()) << name;
    while (bytes.size() > frame_prefix_bytes) {
      bytes.pop_back();
      bytes[6] = static_cast<char>(bytes.size());  // the low byte of the frame's length
      EXPECT_FALSE(decode(bytes).ok()) << name << " with " << bytes.size() << " bytes";
    }
  }
}

TEST(SeataCodec, EncodesAsTheJavaClientDoes) {
  const auto single = [](const Response& response) {
    return encode_responses(7, Batching::none, {&response, 1});
  };
  const std::vector<Response> both{{.request = Type::begin, .id = 8, .xid = "xid-1"},
                                   {.request = Type::commit, .id = 9, .status = GlobalStatus::committed}};
  EXPECT_EQ(single(both[0]), golden("begun"));
  EXPECT_EQ(single({.request = Type::lock_query, .is_free = true}), golden("rows_free"));
  EXPECT_EQ(single({.request = Type::register_branch,
                    .is_success = false,
                    .error = "locked",
                    .exception = Exception::lock_conflict}),
            golden("conflict"));
  EXPECT_EQ(encode_responses(7, Batching::with_ids, both), golden("batch_results"));
  EXPECT_EQ(encode_responses(7, Batching::ordered, both), golden("ordered_results"));
  const Instruction rollback{Type::rollback_branch, "xid-1", golden_branch, Mode::xa, "orders-db", "{}"};
  EXPECT_EQ(encode_instruction(7, rollback), golden("rollback_branch"));
}

TEST(SeataCodec, ShortErrorIsTruncatedToItsLengthField) {
  const Response response{.request = Type::report_branch,
                          .is_success = false,
                          .error = std::string(300, 'x'),
                          .has_short_error = true};
  EXPECT_EQ(encode_responses(7, Batching::none, {&response, 1}).substr(19),
            '\x7f' + std::string(127, 'x') + '\0');
}

}  // namespace
}  // namespace vow::seata
