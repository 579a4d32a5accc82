// Fixture for the tests of SagaService.
#pragma once

#include <fmt/format.h>

#include "coordinator/state/saga/parser/definition_parser.h"
#include "tests/service/coordinator_fixture.h"

namespace vow::services {

// Records HTTP step requests, so that a test can respond to them.
struct FakeHttpClient : HttpStepClient {
  void call(StepRequest request, std::function<void(StepResponse)> done) override {
    requests.emplace_back(std::move(request), std::move(done));
  }
  [[nodiscard]] std::size_t max_requests() const override { return max_in_flight; }
  [[nodiscard]] std::optional<std::size_t> max_requests_for(std::string_view step_call) const override {
    return step_call.find(sagas::service_scheme) == std::string_view::npos ? std::nullopt : service_limit;
  }
  [[nodiscard]] std::optional<std::string> check_destination(std::string_view step_call) const override {
    if (step_call.find("://unknown") == std::string_view::npos) return std::nullopt;
    return "not allowed";
  }
  [[nodiscard]] std::optional<std::string> check_header(std::string_view,
                                                        std::string_view header) const override {
    if (header != "x-unknown") return std::nullopt;
    return "not allowed";
  }
  std::size_t max_in_flight = 1'000;
  std::optional<std::size_t> service_limit;
  std::vector<std::pair<StepRequest, std::function<void(StepResponse)>>> requests;
};

class SagaServiceTest : protected FakeHttpClient, public NodeCoordinatorTest {
 protected:
  explicit SagaServiceTest(std::size_t max_saga_bytes = TxnServiceOptions().max_saga_bytes)
      : NodeCoordinatorTest(options_with(*this, max_saga_bytes)) {}
  static CoordinatorOptions options_with(FakeHttpClient& client, std::size_t max_saga_bytes) {
    CoordinatorOptions result = options();
    result.leader.transactions.max_saga_bytes = max_saga_bytes;
    result.leader.http_step_client = &client;
    result.leader.max_concurrent_requests = 2;
    return result;
  }

  sagas::SagaId start(const std::string& steps, std::vector<txn::Preparation> branches = {},
                      std::optional<txn::Xid> xid = {}) {
    const std::string list = R"({"name": "trip", "steps": [)" + steps + "]}";
    const sagas::SagaId id{xid ? *xid : begin(), 0};
    coordinator().transactions().commit(
        {id.xid, std::move(branches), 0, {*sagas::parse_definition(list)}},
        [this](const txn::Response& response) { responses.push_back(response); });
    node.turn();
    EXPECT_EQ(responses.back().verdict, Verdict::committed);
    return id;
  }
  wire::SagaInfo show(const sagas::SagaId& id) { return coordinator().status().show(id).value(); }
  static Report done(std::string output = {}) {
    Report report;
    report.completed = true;
    report.output = std::move(output);
    return report;
  }
  static Report failed(std::string error, bool refused = false) {
    Report report;
    report.error = std::move(error);
    report.refused = refused;
    return report;
  }
  void report(txn::SessionNumber session, const Command& command, Report result) {
    result.xid = command.xid;
    result.key = command.key;
    result.action = command.action;
    coordinator().sessions().report(session, result);
    node.turn();
  }
  // Executes the command as a transaction with one branch.
  txn::Response commit_step(txn::SessionNumber session, const Command& command, const txn::Xid& xid) {
    const txn::Preparation branch{*txn::BranchName::parse("b"), txn::Nonce(7)};
    EXPECT_EQ(
        coordinator().transactions().vote({xid, branch, "db", txn::VoteKind::prepared, session}).verdict,
        Verdict::accepted);
    CommitRequest commit{xid, {branch}};
    const bool is_compensation = command.action == txn::Action::compensate_step;
    const StepKey& key = command.key.step();
    commit.step = {{command.xid, key.saga}, {key.step, is_compensation}, R"("committed")", xid};
    coordinator().transactions().commit(
        commit, [this](const txn::Response& response) { responses.push_back(response); });
    node.turn();
    return responses.back();
  }
  // Formats each command, e.g. "do hotel [7]".
  std::vector<std::string> describe(const PollResponse& polled) {
    std::vector<std::string> result;
    for (const Command& command : polled.commands)
      result.push_back(fmt::format("{} {} {}", command.action == txn::Action::execute_step ? "do" : "undo",
                                   command.step->name, command.step->input));
    return result;
  }
  std::string manage(const sagas::SagaId& id, sagas::AdminAction::Kind kind, const std::string& step = {},
                     bool is_compensation = false) {
    std::string message = "nothing";
    coordinator().admin().manage_saga(
        id,
        {.kind = kind,
         .output = "7",
         .compensation = is_compensation,
         .operator_name = "ann",
         .reason = "a test"},
        step, [&](const Result<void, Error>& result) { message = result ? "done" : result.error().message; });
    node.turn();
    return message;
  }
};

}  // namespace vow::services
