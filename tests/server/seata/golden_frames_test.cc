// Checks the test client against frames that Seata's Java client encoded, so that the other tests measure the listener
// against the real protocol.
#include <map>

#include <gtest/gtest.h>

#include "tests/api/seata/golden.h"
#include "tests/support/seata_frames.h"

namespace vow::seata_client {
namespace {

using seata::golden;

constexpr std::int64_t golden_branch = 0x0102030405060708;

Message golden_message(const std::string& name) { return decode_message(decode_frame(golden(name))); }

TEST(GoldenFrames, RequestsMatchTheJavaClient) {
  const Branch branch{.rows = "account:1,2", .data = "{}"};
  const Message command{.type = message_type::commit_branch, .xid = "xid-1", .branch = golden_branch};
  const std::map<std::string, Frame> frames{
      {"register_initiator", {.body = body::register_initiator("orders", "ak=orders\n")}},
      {"register_participant", {.body = body::register_participant("orders", "orders-db,reserve")}},
      {"begin", {.body = body::begin()}},
      {"begin_with_header", {.body = body::begin(), .header_pairs = sized("key") + sized("value")}},
      {"commit", {.body = body::commit("xid-1")}},
      {"rollback", {.body = body::rollback("xid-1")}},
      {"status", {.body = body::status("xid-1")}},
      {"register_branch", {.body = body::register_branch("xid-1", branch)}},
      {"lock_query", {.body = body::lock_query("xid-1", branch)}},
      {"report_branch", {.body = body::report("xid-1", golden_branch, branch_status::failed, "{}")}},
      {"batch", {.kind = Kind::one_way, .body = body::batch({body::begin(), body::commit("xid-1")}, {8, 9})}},
      {"heartbeat", {.kind = Kind::heartbeat}},
      {"branch_committed",
       {.kind = Kind::response, .body = body::phase_two_result(command, branch_status::committed)}},
  };
  for (auto [name, frame] : frames) {
    frame.id = 7;
    EXPECT_EQ(encode(frame), golden(name)) << name;
  }
}

TEST(GoldenFrames, DecodesResponses) {
  EXPECT_TRUE(golden_message("registered").ok);
  EXPECT_EQ(golden_message("begun").xid, "xid-1");
  EXPECT_TRUE(golden_message("rows_free").is_free);

  const Message conflict = golden_message("conflict");
  EXPECT_FALSE(conflict.ok);
  EXPECT_EQ(conflict.error, "locked");
  EXPECT_EQ(conflict.code, exception_code::lock_conflict);

  EXPECT_EQ(golden_message("ordered_results").parts.at(1).status, global_status::committed);
  EXPECT_EQ(golden_message("batch_results").parts.at(1).id, 9);
}

TEST(GoldenFrames, DecodesCommands) {
  const Message command = golden_message("rollback_branch");
  EXPECT_EQ(command.type, message_type::rollback_branch);
  EXPECT_EQ(command.id, 7);
  EXPECT_EQ(command.xid, "xid-1");
  EXPECT_EQ(command.branch, golden_branch);
  EXPECT_EQ(command.mode, Mode::xa);
  EXPECT_EQ(command.resource, "orders-db");
  EXPECT_EQ(command.data, "{}");
}

TEST(GoldenFrames, SignatureMatchesTheJavaClient) {
  EXPECT_EQ(signature("secret", std::stoll(golden("signature_time"))), golden("signature"));
}

}  // namespace
}  // namespace vow::seata_client
