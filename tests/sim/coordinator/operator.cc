#include "tests/sim/coordinator/operator.h"

#include <algorithm>

#include <fmt/format.h>

#include "tests/sim/coordinator/program.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {

using services::NodeCoordinator;

void call_if_leader(Host& host, const std::function<void(NodeCoordinator&)>& action) {
  host.call([&host, action](node::Node&) {
    NodeCoordinator& coordinator = dynamic_cast<CoordinatorProgram&>(host.program()).coordinator();
    if (coordinator.is_leader()) action(coordinator);
  });
}

wire::ForceBranchRequest to_force_request(const txn::Xid& xid, std::string_view branch, bool committed) {
  wire::ForceBranchRequest request;
  request.xid = to_string(xid);
  request.branch = branch;
  request.committed = committed;
  request.operator_name = "the operator";
  request.reason = "it cannot finish";
  return request;
}

void TransactionOperator::settle() {
  settling_ = true;
  for (Database* database : databases_) database->repair();
}

void TransactionOperator::schedule_next() {
  world_.clock.after(jitter(random_, 2 * second), [this] {
    if (settling_) return;
    force_stuck_branches();
    if (random_.chance(0.3)) retry_one();
    if (random_.chance(0.5)) change_access();
    schedule_next();
  });
}

void TransactionOperator::force_stuck_branches() {
  for (Database* database : databases_) {
    const std::set<BranchKey> stuck = database->stuck();
    for (const BranchKey& key : stuck) {
      if (random_.chance(0.3)) force(*database, key);
    }
  }
}

// Forces an outcome and applies it to the database. It usually matches the decision, but not always.
void TransactionOperator::force(Database& database, const BranchKey& key) {
  Host* leader = cluster_.leader();
  if (leader == nullptr) return;
  const auto* decided = checker_.decision(key.xid);
  const bool is_listed = decided != nullptr && std::find(decided->branches.begin(), decided->branches.end(),
                                                         key.preparation) != decided->branches.end();
  const bool committed = random_.chance(0.1) ? !is_listed : is_listed;
  leader->call([this, leader, &database, key, committed](node::Node&) {
    auto& coordinator = dynamic_cast<CoordinatorProgram&>(leader->program()).coordinator();
    if (!coordinator.is_leader()) return;
    const wire::ForceBranchRequest request =
        to_force_request(key.xid, key.preparation.branch.view(), committed);
    const auto done = [this, &coordinator, &database, key,
                       committed](const Result<void, services::Error>& result) {
      if (result.ok()) on_forced(coordinator, database, key, committed);
    };
    coordinator.transactions().force_branch(request, done);
  });
}

void TransactionOperator::on_forced(NodeCoordinator& coordinator, Database& database, const BranchKey& key,
                                    bool committed) {
  world_.trace.line("operator forced {}", brief(key));
  const services::Leader* leader = coordinator.leader_state();
  const txn::Transaction* transaction =
      leader == nullptr ? nullptr : leader->transactions().open().find(key.xid);
  if (transaction != nullptr) {
    for (const txn::OpenBranch& branch : transaction->branches) {
      const bool matches = branch.preparation == key.preparation;
      if (matches && branch.state == txn::OpenBranch::BranchState::prepared)
        throw Violation("a forced branch counts as finished", brief(key) + " is still prepared");
    }
  }
  if (checker_.is_forced(key.xid, key.preparation.branch)) database.force(key, committed);
}

void TransactionOperator::retry_one() {
  Host* leader = cluster_.leader();
  if (leader == nullptr || checker_.decisions().empty()) return;
  const txn::Xid xid = checker_.decisions().rbegin()->first;
  leader->call([this, leader, xid](node::Node&) {
    auto& coordinator = dynamic_cast<CoordinatorProgram&>(leader->program()).coordinator();
    if (coordinator.is_leader() && coordinator.admin().retry(xid).ok())
      world_.record_event(Rare::retried_by_operator);
  });
}

// Uses few names, so that most removals find their target.
void TransactionOperator::change_access() {
  Host* leader = cluster_.leader();
  if (leader == nullptr) return;
  const std::string id = std::to_string(random_.below(2)), principal = "token:" + id;
  const std::string value = std::to_string(random_.next());
  const access::Record records[] = {access::Grant{principal, bit(access::Role::initiator), {}, {value}},
                                    access::RemoveGrant{principal}, access::Token{id, principal, value},
                                    access::RevokeToken{id}};
  leader->call([leader, record = records[random_.below(std::size(records))]](node::Node&) {
    auto& coordinator = dynamic_cast<CoordinatorProgram&>(leader->program()).coordinator();
    if (coordinator.is_leader()) coordinator.admin().change_access(record, [](const auto&) {});
  });
}

}  // namespace vow::sim::coordinator
