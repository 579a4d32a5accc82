// Checks that Thrift and HTTP behave identically, and that the IDL agrees with the code.
#include <cstdlib>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <thrift/protocol/TBinaryProtocol.h>
#include <thrift/transport/TBufferTransports.h>

#include "common/base/random.h"
#include "coordinator/api/calls/call.h"
#include "coordinator/api/calls/json.h"
#include "coordinator/api/calls/openapi.h"
#include "coordinator/api/calls/wire.h"
#include "tests/api/http/fake_coordinator.h"
#include "tests/support/read_file.h"
#include "thrift/gen/client/Coordinator.h"

namespace vow::api {
namespace {

using http::FakeCoordinator;

template <class Internal>
void expect_same_names(const std::map<int, const char*>& names) {
  for (const auto& [number, enum_name] : names) EXPECT_EQ(name(static_cast<Internal>(number)), enum_name);
}

TEST(Interface, EnumNamesMatchInternalTypes) {
  expect_same_names<txn::Verdict>(wire::_Verdict_VALUES_TO_NAMES);
  expect_same_names<txn::Reason>(wire::_Reason_VALUES_TO_NAMES);
  expect_same_names<txn::Action>(wire::_Action_VALUES_TO_NAMES);
  using enum services::Error::Code;
  const std::map<std::string, services::Error::Code> codes{{"not_leader", not_leader},
                                                           {"not_ready", not_ready},
                                                           {"overloaded", overloaded},
                                                           {"invalid", invalid},
                                                           {"no_session", no_session},
                                                           {"not_found", not_found},
                                                           {"unknown", unknown},
                                                           {"unauthenticated", unauthenticated},
                                                           {"forbidden", forbidden},
                                                           {"conflict", conflict},
                                                           {"wrong_cluster", wrong_cluster}};
  for (const auto& [number, enum_name] : wire::_ErrorCode_VALUES_TO_NAMES)
    EXPECT_EQ(static_cast<int>(codes.at(enum_name)), number) << enum_name;
  const auto& reasons = wire::_Reason_VALUES_TO_NAMES;
  for (int reason = 0; reason < 64; ++reason) {
    const bool is_known =
        reason == 0 || name(static_cast<txn::Reason>(reason)) != name(static_cast<txn::Reason>(63));
    EXPECT_EQ(reasons.contains(reason), is_known) << reason;
  }
}

// Validated values are converted without further checks.
TEST(Interface, LimitsMatchInternalTypes) {
  const std::map<std::string_view, std::uint64_t> largest{{"nonce", txn::max_nonce},
                                                          {"session", txn::max_session_number},
                                                          {"resource", txn::max_resource_name_size}};
  for (const auto& [name, entry] : all_calls()) {
    for (const Field& field : entry.method.request_fields) {
      if (!largest.contains(field.name)) continue;
      // Registered branches name their resource by its JDBC URL. The other two calls only filter by it.
      const bool is_url =
          field.name == "resource" && (name == "register_branch" || name == "query_rows" ||
                                       name == "list_transactions" || name == "search_history");
      EXPECT_EQ(field.max, is_url ? 512 : largest.at(field.name)) << name << ": " << field.name;
    }
  }
  EXPECT_EQ(fields_of(wire::Preparation())[1].max, txn::max_nonce);
  EXPECT_EQ(fields_of(wire::ServedResource())[0].max, txn::max_resource_name_size);
  EXPECT_EQ(fields_of(wire::CommitRequest())[3].count, sagas::max_sagas_per_transaction);
}

// After an intended change, run with VOW_REWRITE_DOCS=1 to regenerate the file.
TEST(Interface, OpenApiDocumentIsCurrent) {
  const std::string path = "docs/reference/openapi.json";
  if (std::getenv("VOW_REWRITE_DOCS") != nullptr) std::ofstream(path) << openapi;
  EXPECT_TRUE(read_file(path) == openapi)
      << "docs/reference/openapi.json is out of date; regenerate it with VOW_REWRITE_DOCS=1";
}

std::string result_of(const std::shared_ptr<Call>& call, bool on_leader = true) {
  FakeCoordinator coordinator;
  coordinator.leading = on_leader;
  bool is_done = call->is_complete();
  if (!is_done) call->execute(coordinator, [&] { is_done = true; });
  EXPECT_TRUE(is_done);
  if (const auto error = call->error()) {
    // Drop the quoted value, whose form depends on the protocol.
    return error->message.substr(0, error->message.find(", got"));
  }
  return call->response_json();
}

template <class Arguments, class Request>
std::string via_thrift(const char* name, const Request& request, bool on_leader = true) {
  const auto buffer = std::make_shared<apache::thrift::transport::TMemoryBuffer>();
  apache::thrift::protocol::TBinaryProtocol bytes(buffer);
  Arguments arguments;
  arguments.request = request;
  arguments.write(&bytes);
  return result_of(all_calls().at(name).from_thrift(bytes, 0, false), on_leader);
}

template <class Request>
std::string via_json(const char* name, const Request& request, bool on_leader = true) {
  return result_of(all_calls().at(name).from_json(*json::Text::parse_body(to_json(request)), {}), on_leader);
}

// Generates valid, boundary and out-of-range values.
class Values {
 public:
  std::string text(std::initializer_list<const char*> choices) {
    return *(choices.begin() + static_cast<std::ptrdiff_t>(random_.below(choices.size())));
  }
  std::int64_t number(std::initializer_list<std::int64_t> choices) {
    return *(choices.begin() + static_cast<std::ptrdiff_t>(random_.below(choices.size())));
  }
  std::string xid() {
    return random_.below(8) == 0 ? text({"", "x", "\n"}) : to_string(FakeCoordinator::some_xid());
  }
  std::string branch() { return text({"a", "a-1_z", "0123456789", "a", "b", "", "A", "01234567890"}); }
  std::int64_t nonce() { return number({1, 17, 0, (1ll << 40) - 1, 1ll << 40, 5}); }

 private:
  Random random_{20'261'217};
};

TEST(Calls, ThriftAndJsonGiveSameResults) {
  Values values;
  std::map<std::string, int> results;
  const auto compare = [&](const std::string& thrift, const std::string& json) {
    EXPECT_EQ(thrift, json);
    ++results[thrift];
  };
  for (int round = 0; round < 1'000; ++round) {
    wire::Vote vote;
    vote.xid = values.xid();
    vote.branch = values.branch();
    vote.nonce = values.nonce();
    vote.resource = values.text({"db", "payments db", "\xc3\xa4", "", "a\nb", "db", "db"});
    vote.vote_kind = static_cast<wire::VoteKind::type>(values.number({1, 2, 3, 4}));
    vote.session = values.number({0, 5, (1ll << 56) - 1, 1ll << 56, 7});
    vote.enlistment = values.number({0, -1, 5});
    compare(via_thrift<wire::Coordinator_vote_args>("vote", vote), via_json("vote", vote));
    vote.vote_kind = static_cast<wire::VoteKind::type>(values.number({0, 5}));
    EXPECT_THAT(via_thrift<wire::Coordinator_vote_args>("vote", vote), ::testing::HasSubstr(": expected "));

    wire::Enlistment enlistment;
    enlistment.xid = vote.xid;
    enlistment.branch = vote.branch;
    enlistment.resource = vote.resource;
    enlistment.session = vote.session;
    compare(via_thrift<wire::Coordinator_enlist_args>("enlist", enlistment), via_json("enlist", enlistment));

    wire::CommitRequest commit;
    commit.xid = values.xid();
    for (std::int64_t left = values.number({0, 1, 2}); left > 0; --left) {
      wire::Preparation& preparation = commit.preparations.emplace_back();
      preparation.branch = values.branch();
      preparation.nonce = values.nonce();
    }
    commit.wait_finished_ms = static_cast<std::int32_t>(values.number({0, 1, 3'600'000, 3'600'001}));
    compare(via_thrift<wire::Coordinator_commit_args>("commit", commit), via_json("commit", commit));

    wire::RollbackRequest rollback;
    rollback.xid = commit.xid;
    rollback.wait_finished_ms = commit.wait_finished_ms;
    compare(via_thrift<wire::Coordinator_rollback_args>("rollback", rollback),
            via_json("rollback", rollback));

    wire::OutcomeRequest question;
    question.xid = values.xid();
    if (values.number({0, 1}) == 1) question.__set_branch(values.branch());
    if (values.number({0, 1}) == 1) question.__set_nonce(values.nonce());
    question.involved = values.number({0, 1}) == 1;
    compare(via_thrift<wire::Coordinator_outcome_args>("outcome", question), via_json("outcome", question));

    wire::ForceBranchRequest force;
    force.xid = values.xid();
    force.branch = values.branch();
    force.committed = values.number({0, 1}) == 1;
    force.operator_name = values.text({"ann", "", "bob"});
    force.reason = values.text({"disk lost", "", "x"});
    compare(via_thrift<wire::Coordinator_force_branch_args>("force_branch", force),
            via_json("force_branch", force));
  }
  EXPECT_GT(results.size(), 12u) << "too few distinct results";
}

// Thrift silently default-initializes a missing field.
TEST(Calls, RejectMissingRequiredThriftField) {
  struct IncompleteForce : wire::ForceBranchRequest {
    std::uint32_t write(apache::thrift::protocol::TProtocol* to) const override {
      to->writeStructBegin("Force");
      for (const auto& [number, text] :
           {std::pair(1, xid), std::pair(2, branch), std::pair(4, operator_name), std::pair(5, reason)}) {
        to->writeFieldBegin("", apache::thrift::protocol::T_STRING, static_cast<std::int16_t>(number));
        to->writeString(text);
      }
      to->writeFieldStop();
      return 0;
    }
  } force;
  force.xid = to_string(FakeCoordinator::some_xid());
  force.branch = force.operator_name = force.reason = "a";
  const auto buffer = std::make_shared<apache::thrift::transport::TMemoryBuffer>();
  apache::thrift::protocol::TBinaryProtocol bytes(buffer);
  bytes.writeFieldBegin("request", apache::thrift::protocol::T_STRUCT, 1);
  force.write(&bytes);
  bytes.writeFieldStop();
  EXPECT_EQ(result_of(all_calls().at("force_branch").from_thrift(bytes, 0, false)),
            "committed: expected true or false");
}

TEST(Calls, SagasOfDeniedCallerAreNotParsed) {
  const auto error_of = [](const char* method, const auto& arguments, bool is_denied) {
    apache::thrift::protocol::TBinaryProtocol bytes(
        std::make_shared<apache::thrift::transport::TMemoryBuffer>());
    arguments.write(&bytes);
    const auto call = all_calls().at(method).from_thrift(bytes, 0, is_denied);
    return call->error() != nullptr ? to_string(call->error()->code) : "none";
  };
  wire::Coordinator_start_saga_args start;
  wire::Coordinator_commit_args commit;
  commit.request.xid = to_string(FakeCoordinator::some_xid());
  start.request.saga = commit.request.sagas.emplace_back().saga = "{}";
  for (const bool is_denied : {false, true}) {
    EXPECT_EQ(error_of("start_saga", start, is_denied), is_denied ? "forbidden" : "invalid");
    EXPECT_EQ(error_of("commit", commit, is_denied), is_denied ? "forbidden" : "invalid");
  }
}

TEST(Calls, RejectStepCommitWithOrdinaryBranch) {
  wire::CommitRequest commit;
  commit.xid = commit.step.xid = to_string(FakeCoordinator::some_xid());
  commit.step.branch = "a";
  commit.__isset.step = true;
  EXPECT_EQ(via_thrift<wire::Coordinator_commit_args>("commit", commit),
            "step.branch: expected the branch from a step command");
}

TEST(Calls, FollowerRejectsLeaderOnlyCalls) {
  wire::LeaseRequest lease;
  lease.lease = 1;
  EXPECT_EQ(via_thrift<wire::Coordinator_close_lease_args>("close_lease", lease, false), "not the leader");
  EXPECT_EQ(via_json("close_lease", lease, false), "not the leader");
  EXPECT_EQ(via_json("close_lease", lease, true), "{}");
  EXPECT_THAT(via_json("list_sessions", wire::Empty(), false), ::testing::HasSubstr(R"("is_leader":false)"));
}

TEST(Calls, FollowerIgnoresReportsAndSessionClose) {
  FakeCoordinator follower;
  follower.leading = false;
  follower.on_close_session = [](auto) { ADD_FAILURE() << "a follower has no sessions"; };
  follower.on_report = [](auto, const auto&) { ADD_FAILURE() << "a follower has no sessions"; };
  wire::ReportRequest reports;
  wire::Report& report = reports.reports.emplace_back();
  report.xid = to_string(FakeCoordinator::some_xid());
  report.preparation.branch = "a";
  report.action = wire::Action::commit;
  for (const auto& [name, request] : {std::pair("report", to_json(reports)),
                                      std::pair("close_session", to_json(wire::CloseSessionRequest()))}) {
    const auto call = all_calls().at(name).from_json(*json::Text::parse_body(request), {});
    ASSERT_FALSE(call->is_complete()) << (call->error() ? call->error()->message : "done");
    call->execute(follower, [] {});
    EXPECT_EQ(call->error(), nullptr) << call->error()->message;
  }
}

services::WorkKey reported_key(const std::string& branch, std::int64_t nonce) {
  wire::ReportRequest reports;
  reports.reports.emplace_back().preparation.branch = branch;
  reports.reports.back().preparation.nonce = nonce;
  return from_wire(reports)->reports.at(0).key;
}

TEST(StepKeys, AreEncodedAsABranchAndANonce) {
  const std::pair<services::StepKey, std::int64_t> cases[] = {
      {{2, 199, 5, false, false}, 20}, {{2, 199, 5, true, false}, 21}, {{2, 199, 5, true, true}, 23}};
  for (const auto& [step, nonce] : cases) {
    services::PollResponse polled;
    polled.commands.emplace_back().key = step;
    const wire::Preparation sent = to_wire(polled).commands.at(0).preparation;
    EXPECT_EQ(sent.branch, "-2_199");
    EXPECT_EQ(sent.nonce, nonce);
    EXPECT_EQ(reported_key(sent.branch, sent.nonce), step);
  }
}

TEST(WorkKeys, RunsAndRegisteredBranchesHaveReservedNames) {
  const std::tuple<services::WorkKey, std::string, std::int64_t> cases[] = {
      {services::RunKey{.saga = 2, .number = 5}, "-2_999", 20},
      {services::RegisteredKey{1}, "-r_0", 1},
      {services::RegisteredKey{std::uint64_t{1} << 40}, "-r_1", 0},
      {services::RegisteredKey{~std::uint64_t{0} >> 1}, "-r_7fffff", (std::int64_t{1} << 40) - 1}};
  for (const auto& [key, branch, nonce] : cases) {
    services::PollResponse polled;
    polled.commands.emplace_back().key = key;
    const wire::Preparation sent = to_wire(polled).commands.at(0).preparation;
    EXPECT_EQ(sent.branch, branch);
    EXPECT_EQ(sent.nonce, nonce);
    EXPECT_EQ(reported_key(sent.branch, sent.nonce), key);
  }
}

TEST(WorkKeys, RejectMalformedEncodings) {
  for (const char* branch :
       {"a", "-02_1", "-258_1", "-2_65537", "-2_1x", "-r_", "-r_01", "-r_1x", "-r_fffffff"})
    EXPECT_TRUE(reported_key(branch, 4).is_preparation()) << branch;
  EXPECT_TRUE(reported_key("-2_999", 21).is_preparation()) << "a run has no flags";
  const std::int64_t large = (std::int64_t{1} << 34) + 4;
  EXPECT_EQ(reported_key("-2_1", large).preparation().nonce, txn::Nonce(large));
}

TEST(Calls, MalformedTraceparentIsIgnored) {
  const std::string valid = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
  for (const std::string& given : {valid, valid + "\r\nx: y", std::string(100'000, '0')}) {
    const std::string expected = given == valid ? valid : "";
    wire::CommitRequest commit;
    wire::RollbackRequest rollback;
    wire::StartSagaRequest start;
    start.saga = R"("trip")";
    commit.traceparent = rollback.traceparent = start.traceparent = given;
    EXPECT_EQ(from_wire(commit)->traceparent, expected);
    EXPECT_EQ(from_wire(rollback)->traceparent, expected);
    EXPECT_EQ(from_wire(start)->definition.traceparent, expected);
  }
}

}  // namespace
}  // namespace vow::api
