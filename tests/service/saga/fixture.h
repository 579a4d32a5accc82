// Fixture for the tests of SagaService.
#pragma once

#include <fmt/format.h>

#include "coordinator/common/json/json.h"
#include "coordinator/state/saga/definition_parser.h"
#include "tests/service/coordinator_fixture.h"

namespace vow::services {

// Records HTTP step requests, so that a test can respond to them.
struct Services : StepCaller {
  void call(StepRequest request, std::function<void(sagas::Answer)> done) override {
    requests.emplace_back(std::move(request), std::move(done));
  }
  std::vector<std::pair<StepRequest, std::function<void(sagas::Answer)>>> requests;
};

class DrivenSagas : protected Services, public NodeCoordinatorTest {
 protected:
  DrivenSagas() : NodeCoordinatorTest(with(*this)) {}
  static CoordinatorOptions with(Services& services) {
    CoordinatorOptions all = options();
    all.leader.step_caller = &services;
    all.leader.requests_at_once_max = 2;
    return all;
  }

  sagas::SagaId start(const std::string& steps, std::vector<txn::Preparation> with = {},
                      std::optional<txn::Xid> xid = {}) {
    const std::string list = R"({"name": "trip", "steps": [)" + steps + "]}";
    const sagas::SagaId id{xid ? *xid : begin(), 0};
    coordinator().transactions().commit(
        {id.xid, std::move(with), 0, {*sagas::read_list(**json::parse_object(list))}},
        [this](const txn::Answer& answer) { answers.push_back(answer); });
    node.turn();
    EXPECT_EQ(answers.back().verdict, Verdict::committed);
    return id;
  }
  wire::SagaShown shown(const sagas::SagaId& id) { return coordinator().status().show(id).value(); }
  static Report done(std::string output = {}) {
    Report report;
    report.done = true;
    report.output = std::move(output);
    return report;
  }
  static Report failed(std::string why, bool refused = false) {
    Report report;
    report.error = std::move(why);
    report.refused = refused;
    return report;
  }
  void report(txn::SessionNumber session, const Command& command, Report as) {
    as.xid = command.xid;
    as.key = command.key;
    as.action = command.action;
    coordinator().sessions().report(session, as);
    node.turn();
  }
  // Executes the command as a transaction with one branch.
  txn::Answer commit_step(txn::SessionNumber session, const Command& command, const txn::Xid& by) {
    const txn::Preparation branch{*txn::BranchName::from("b"), txn::Nonce(7)};
    EXPECT_EQ(coordinator().transactions().vote({by, branch, "db", txn::Ballot::prepared, session}).verdict,
              Verdict::taken);
    Commit commit{by, {branch}};
    const bool undoes = command.action == txn::Action::undo_step;
    const StepKey& key = command.key.step();
    commit.step = {{command.xid, key.saga}, {key.step, undoes}, R"("committed")", by};
    coordinator().transactions().commit(commit,
                                        [this](const txn::Answer& answer) { answers.push_back(answer); });
    node.turn();
    return answers.back();
  }
  // Formats each command, e.g. "do hotel [7]".
  std::vector<std::string> told(const Polled& polled) {
    std::vector<std::string> all;
    for (const Command& each : polled.commands)
      all.push_back(fmt::format("{} {} {}", each.action == txn::Action::do_step ? "do" : "undo",
                                each.step->name, each.step->input));
    return all;
  }
  std::string act(const sagas::SagaId& id, sagas::Act::Kind kind, const std::string& step = {},
                  bool undoes = false) {
    std::string said = "nothing";
    coordinator().admin().act(
        id, {.kind = kind, .output = "7", .undoes = undoes, .who = "ann", .why = "a test"}, step,
        [&](const Result<void, Problem>& result) { said = result ? "done" : result.error().what; });
    node.turn();
    return said;
  }
};

}  // namespace vow::services
