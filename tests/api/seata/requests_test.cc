// Row hashes, and the statuses and errors that a client gets for each result of a call.
#include "coordinator/api/seata/requests.h"

#include <gtest/gtest.h>
#include <xxhash.h>

#include "tests/api/seata/fake_leader.h"

namespace vow::seata {
namespace {

using namespace std::string_literals;

std::string row_hashes(std::string_view lock_keys) { return *hash_rows("db", lock_keys, 10); }

TEST(SeataRowHash, CoversTheLengthPrefixedResourceTableAndKey) {
  const std::string row = "\2\0\0\0db\5\0\0\0stock\3\0\0\0a_b"s;
  const XXH128_hash_t hash = XXH3_128bits(row.data(), row.size());
  EXPECT_EQ(row_hashes("stock:a_b"), std::string(reinterpret_cast<const char*>(&hash), sizeof(hash)));
}

TEST(SeataRowHash, SplitsTablesAndKeys) {
  EXPECT_EQ(row_hashes("a:1,2;b:1;"), row_hashes("a:1") + row_hashes("a:2") + row_hashes("b:1"));
  EXPECT_EQ(row_hashes("a:1,10:30"), row_hashes("a:1") + row_hashes("a:10:30"));
  EXPECT_EQ(row_hashes("a:x;y,2"), row_hashes("a:x,y,2"))
      << "a separator in a key must not hide the next row";
  EXPECT_EQ(row_hashes(""), "");
  EXPECT_TRUE(hash_rows("db", "a:1,2", 2).ok());
  EXPECT_FALSE(hash_rows("db", "a:1,2,3", 2).ok());
}

TEST(SeataDisplayText, EndsAtACharacter) {
  EXPECT_EQ(display_text("a\xc3\xa9", 2), "a");
  EXPECT_EQ(display_text("a\xc3\xa9", 3), "a\xc3\xa9");
}

class SeataRequests : public ::testing::Test {
 protected:
  void send(Type type) {
    const std::string xid(40, '1');
    const Message message{.type = type, .xid = xid, .branch = 1, .resource = "db"};
    send_request(client_, *to_request(message, {.branch_id = 1}), rpc::CallTimeout(1),
                 [this](std::optional<Response> response) { response_ = std::move(response); });
  }
  // Returns the statuses for a commit, a rollback and a query; -1 stands for another attempt.
  template <class Complete>
  std::vector<int> statuses(Complete complete) {
    std::vector<int> result;
    for (const Type type : {Type::commit, Type::rollback, Type::status}) {
      send(type);
      complete(type == Type::status ? "registered_status" : "conclude");
      result.push_back(response_ ? static_cast<int>(response_->status) : -1);
    }
    return result;
  }
  std::vector<int> for_state(wire::Verdict::type verdict, int unfinished = 0,
                             wire::Reason::type reason = wire::Reason::requested,
                             bool needs_operator = false) {
    wire::RegisteredStatus status;
    status.verdict = verdict;
    status.unfinished = unfinished;
    status.reason = reason;
    status.needs_operator = needs_operator;
    return statuses(
        [&](const char* method) { leader_.respond<wire::Coordinator_conclude_result>(method, status); });
  }
  std::vector<int> for_error(wire::ErrorCode::type code) {
    return statuses([&](const char* method) { leader_.reject(method, code); });
  }

  FakeLeader leader_;
  rpc::Client client_{leader_};
  std::optional<Response> response_;
};

TEST_F(SeataRequests, EachStateHasItsStatuses) {
  using Statuses = std::vector<int>;
  using wire::Verdict;
  constexpr auto timeout = wire::Reason::deadline_exceeded;
  EXPECT_EQ(for_state(Verdict::open), (Statuses{-1, -1, 1}));
  EXPECT_EQ(for_state(Verdict::committed, 1, wire::Reason::none, true), (Statuses{9, 9, 9}));
  EXPECT_EQ(for_state(Verdict::rolled_back, 1), (Statuses{6, 4, 4}));
  EXPECT_EQ(for_state(Verdict::rolled_back, 1, timeout), (Statuses{6, 4, 6}));
  EXPECT_EQ(for_state(Verdict::rolled_back), (Statuses{13, 11, 11}));
  EXPECT_EQ(for_state(Verdict::rolled_back, 0, timeout), (Statuses{13, 11, 13}));
  EXPECT_EQ(for_state(Verdict::rolled_back, 1, timeout, true), (Statuses{14, 12, 12}));
  EXPECT_EQ(for_state(Verdict::rolled_back, 0, wire::Reason::none), (Statuses{13, 11, 15}));
  for (const auto verdict : {Verdict::forgotten, Verdict::unknown, Verdict::wrong_cluster, Verdict::invalid})
    EXPECT_EQ(for_state(verdict), (Statuses{15, 0, 15})) << verdict;
}

TEST_F(SeataRequests, TransientErrorOfACommitIsNeverAResponse) {
  using Code = wire::ErrorCode;
  const std::vector<int> repeated{-1, -1, -1}, denied{15, 0, 15};
  for (const auto code : {Code::not_leader, Code::not_ready, Code::unknown, Code::overloaded})
    EXPECT_EQ(for_error(code), repeated) << code;
  EXPECT_EQ(statuses([&](const char* method) { leader_.lose(method); }), repeated);
  for (const auto code : {Code::forbidden, Code::unauthenticated, Code::invalid})
    EXPECT_EQ(for_error(code), denied) << code;
}

TEST_F(SeataRequests, OverloadFailsNewWork) {
  send(Type::register_branch);
  leader_.reject("register_branch", wire::ErrorCode::overloaded);
  ASSERT_TRUE(response_);
  EXPECT_EQ(response_->exception, Exception::register_failed);
}

// A client would retry a lock conflict, and would not show the message of a successful query.
TEST_F(SeataRequests, WrongClusterIsAFailureAndNoConflict) {
  send(Type::register_branch);
  leader_.reject("register_branch", wire::ErrorCode::wrong_cluster);
  EXPECT_EQ(response_.value().exception, Exception::register_failed);

  send(Type::lock_query);
  leader_.reject("query_rows", wire::ErrorCode::wrong_cluster);
  EXPECT_EQ(response_.value().exception, Exception::lock_query_failed);
  EXPECT_FALSE(response_->is_success);
  EXPECT_FALSE(response_->is_free);
  EXPECT_TRUE(response_->error.ends_with("(VOW-3011)")) << response_->error;
}

}  // namespace
}  // namespace vow::seata
