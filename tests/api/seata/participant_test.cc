// Sessions, frame ids and the deletion of undo records, in virtual time.
#include "coordinator/api/seata/participant.h"

#include <gtest/gtest.h>

#include "tests/api/seata/fake_leader.h"
#include "tests/support/seata_frames.h"

namespace vow::seata {
namespace {

class SeataParticipant : public ::testing::Test {
 protected:
  SeataParticipant() {
    EXPECT_TRUE(participant_->add_resource("orders-db", false));
    open(1);
  }

  void advance(std::uint64_t ms = 100) { participant_->advance(now_ms_ += ms); }
  void open(std::int64_t session) {
    advance();
    wire::OpenSessionResponse opened;
    opened.session = session;
    leader_.respond<wire::Coordinator_open_session_result>("open_session", opened);
    advance();
  }
  // Completes the poll with a commit command, and returns the id of its frame.
  std::int32_t deliver(std::int64_t branch, const std::string& data = "") {
    wire::PollResponse polled;
    wire::Command& command = polled.commands.emplace_back();
    command.xid = "xid";
    command.resource = resource_;
    command.preparation.nonce = branch;
    command.__isset.registered = true;
    command.registered.branch_id = branch;
    command.registered.protocol = wire::BranchProtocol::tcc;
    command.registered.data = data;
    leader_.respond<wire::Coordinator_poll_result>("poll", polled);
    advance();
    return frames_.back().id;
  }
  static Message committed(std::int32_t id, std::int64_t branch) {
    return {.type = Type::commit_branch_result,
            .id = id,
            .xid = "xid",
            .branch = branch,
            .status = BranchStatus::committed,
            .is_success = true};
  }
  wire::Report report_for(const Message& result) {
    participant_->on_result(result);
    advance();
    const wire::ReportRequest request = leader_.request<wire::Coordinator_report_args>("report");
    leader_.lose("report");
    return request.reports.at(0);
  }
  void permit_deletion(bool may_delete) {
    wire::UndoRetention retention;
    retention.may_delete = may_delete;
    leader_.respond<wire::Coordinator_undo_retention_result>("undo_retention", retention);
  }

  FakeLeader leader_;
  std::string resource_ = "orders-db";
  std::uint64_t now_ms_ = 1'000;
  std::vector<seata_client::Frame> frames_;
  const CallBudgetAccount account_{};
  std::shared_ptr<Participant> participant_ = std::make_shared<Participant>(
      leader_,
      Participant::Options{
          .account = account_,
          .send_frame = [this](const std::string& f) { frames_.push_back(seata_client::decode_frame(f)); },
          .wake = [] {},
          .log = [](const std::string&) {}});
};

TEST_F(SeataParticipant, LateResponseConfirmsItsOwnBranchAfterAFailover) {
  const std::int32_t first = deliver(11);
  leader_.lose("poll");
  open(2);
  const std::int32_t second = deliver(12);
  EXPECT_NE(first, second);
  const wire::Report report = report_for(committed(first, 11));
  EXPECT_TRUE(report.completed);
  EXPECT_EQ(report.preparation.nonce, 11);
  participant_->on_result(committed(first, 12));
  advance();
  EXPECT_FALSE(leader_.has("report")) << "a frame has one response";
}

TEST_F(SeataParticipant, OnlyTheMatchingSuccessCompletesACommand) {
  const std::vector<void (*)(Message&)> changes{
      [](Message& m) { m.branch = 12; }, [](Message& m) { m.xid = "other"; },
      [](Message& m) { m.is_success = false; }, [](Message& m) { m.status = BranchStatus::rolled_back; },
      [](Message& m) { m.type = Type::rollback_branch_result; }};
  for (const auto change : changes) {
    Message result = committed(deliver(11), 11);
    change(result);
    EXPECT_FALSE(report_for(result).completed);
  }
}

TEST_F(SeataParticipant, ReportedErrorOmitsThePasswordOfTheResource) {
  resource_ = "root:hunter2@tcp(db)/shop";
  EXPECT_TRUE(participant_->add_resource(resource_, false));
  Message result = committed(deliver(11), 11);
  result.is_success = false;
  result.error = "no resource root:hunter2@tcp(db)/shop";
  EXPECT_EQ(report_for(result).error, "no resource root:***@tcp(db)/shop");
}

TEST_F(SeataParticipant, PasswordIsNotSentToAClientThatDoesNotKnowIt) {
  (void)deliver(11);
  EXPECT_TRUE(participant_->add_resource("root:guess@tcp(db)/shop", false));
  resource_ = "root:hunter2@tcp(db)/shop";
  (void)deliver(12);
  EXPECT_EQ(frames_.size(), 1u);
  const wire::Report report = leader_.request<wire::Coordinator_report_args>("report").reports.at(0);
  EXPECT_EQ(report.preparation.nonce, 12);
  EXPECT_FALSE(report.completed);
}

TEST_F(SeataParticipant, ClassifiesFailures) {
  using Class = wire::BranchFailure;
  for (const auto& [status, expected] :
       {std::pair(6, Class::retryable), std::pair(7, Class::permanent), std::pair(10, Class::permanent),
        std::pair(11, Class::unknown_branch), std::pair(12, Class::unknown_branch)}) {
    Message result = committed(deliver(11), 11);
    result.status = static_cast<BranchStatus>(status);
    EXPECT_EQ(report_for(result).failure, expected) << status;
  }
}

TEST_F(SeataParticipant, NewResourceReplacesTheSession) {
  EXPECT_TRUE(participant_->add_resource("orders-db", false));
  advance();
  EXPECT_FALSE(leader_.has("open_session"));
  EXPECT_TRUE(participant_->add_resource("reserve", false));
  advance();
  EXPECT_EQ(leader_.request<wire::Coordinator_open_session_args>("open_session").participant.resources.size(),
            2u);
  EXPECT_FALSE(leader_.has("close_session"));
  open(2);
  EXPECT_EQ(leader_.request<wire::Coordinator_close_session_args>("close_session").session, 1);
}

TEST_F(SeataParticipant, StopsPollingForASilentClientAndReleasesItsMemory) {
  int delivered = 0;
  for (; delivered < 100 && leader_.has("poll"); ++delivered) deliver(11, std::string(64 << 10, 'x'));
  EXPECT_EQ(delivered, 8);
  const std::size_t used_bytes = account_.budget->used_bytes();
  advance(60'000);
  EXPECT_TRUE(leader_.has("poll"));
  EXPECT_LT(account_.budget->used_bytes(), used_bytes);
  participant_.reset();
  EXPECT_EQ(account_.budget->used_bytes(), 0u);
}

TEST_F(SeataParticipant, DeletesUndoRecordsDailyIfTheLeaderPermits) {
  constexpr std::uint64_t hour_ms = 3'600'000;
  advance(24 * hour_ms);
  EXPECT_FALSE(leader_.has("undo_retention")) << "no resource has had an AT branch";
  EXPECT_TRUE(participant_->add_resource("at-db", true));
  advance(hour_ms);
  permit_deletion(false);
  EXPECT_TRUE(frames_.empty());

  advance(hour_ms);
  permit_deletion(true);
  ASSERT_EQ(frames_.size(), 1u);
  EXPECT_EQ(frames_[0].kind, seata_client::Kind::one_way);
  using seata_client::big_endian;
  EXPECT_EQ(frames_[0].body,
            big_endian(111, 2) + big_endian(0, 1) + seata_client::sized("at-db") + big_endian(7, 2));
  advance(23 * hour_ms);
  EXPECT_FALSE(leader_.has("undo_retention"));
  advance(hour_ms);
  EXPECT_TRUE(leader_.has("undo_retention"));
}

}  // namespace
}  // namespace vow::seata
