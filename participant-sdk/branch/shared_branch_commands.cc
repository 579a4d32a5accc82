// The coordinator's commands for branches that several calls share, and the end of branches that it forgot.
#include <algorithm>

#include <fmt/format.h>

#include "participant-sdk/core/client_core.h"
#include "participant-sdk/support/errors.h"

namespace vow::sdk {

using Found = SharedBranches::Found;

// The coordinator repeats the command until it has the vote. The vote is the same each time.
std::shared_ptr<HeldBranch> client_core::prepared_before(const wire::Command& command) {
  const std::lock_guard lock(mutex_);
  for (const auto& [name, held] : held_) {
    const bool is_it =
        held->as.xid == command.xid && held->as.branch == command.preparation.branch && held->enlistment != 0;
    if (is_it && !std::exchange(held->busy, true)) return held;
  }
  return nullptr;
}

void client_core::prepare_shared(const wire::Command& command) {
  const Use use(*this, command.resource);
  wire::Vote vote;
  vote.xid = command.xid;
  vote.resource = command.resource;
  vote.branch = command.preparation.branch;
  vote.nonce = static_cast<std::int64_t>(draw_nonce());
  vote.ballot = wire::Ballot::refused;  // with no matching enlistment: the work done here is lost

  std::shared_ptr<HeldBranch> held = prepared_before(command);
  if (!held) {
    auto taken = shared_.take_existing(command.xid, command.preparation.branch,
                                       std::chrono::steady_clock::now() + options_.call_timeout);
    if (taken.found == Found::in_use) throw shared_in_use(command.xid, command.resource);
    if (taken.found == Found::taken) {
      vote.enlistment = static_cast<std::int64_t>(taken.branch->enlistment);
      vote.nonce = static_cast<std::int64_t>(taken.branch->as.nonce);
      try {
        before(step::prepare, command.resource);
        held = prepare(command.resource, taken.branch->as, taken.branch->work);
        if (held) {
          held->enlistment = taken.branch->enlistment;
          after(step::prepare, command.resource);
        } else {
          vote.ballot = wire::Ballot::read_only;
        }
      } catch (const std::exception& why) {
        log(log_level::warning,
            fmt::format("{} on {} cannot be prepared: {}", command.xid, command.resource, why.what()));
        taken.branch->work->has_ended(false);
      }
      shared_.drop(command.xid, command.preparation.branch);
    }
  }
  if (held) {
    vote.ballot = wire::Ballot::prepared;
    vote.enlistment = static_cast<std::int64_t>(held->enlistment);
    vote.nonce = static_cast<std::int64_t>(held->as.nonce);
  }
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout,
                        const rpc::Done<wire::Answer>& done) {
    vote.session = connection.session();
    connection.client().vote(vote, timeout, done);
  };
  before(step::vote, command.resource);
  const auto answer = link_.ask(call, clock_.now() + options_.call_timeout, {});
  after(step::vote, command.resource);
  const bool is_rolled_back = answer && answer->verdict == wire::Verdict::rolled_back;
  if (held && is_rolled_back) {
    (void)end_held(held, wire::Action::rollback);
  } else if (held) {
    let_go(held);
  }
  if (!answer) throw std::runtime_error("the vote was not answered: " + link_.problem());
}

void client_core::undo_shared(const std::string& xid, const std::string& branch) {
  auto taken = shared_.take_existing(xid, branch, std::chrono::steady_clock::now() + options_.call_timeout);
  if (taken.found == Found::in_use) throw shared_in_use(xid, branch);
  if (taken.found == Found::none) return;
  try {
    taken.branch->work->rollback();
  } catch (const std::exception& problem) {
    // What is not prepared is lost with its connection.
    log(log_level::debug, fmt::format("{} in {}: {}", xid, taken.branch->resource, problem.what()));
  }
  taken.branch->work->has_ended(false);
  taken.branch.reset();
  shared_.drop(xid, branch);
}

// A branch that has not voted may be undone at any time, and no commit can come after its deadline.
void client_core::drop_late_shared() {
  for (const SharedBranches::Waiting& each : shared_.waiting()) {
    if (clock_.now() < each.deadline) continue;
    drop_shared(each, "its time is up");
  }
}

// A new leader does not know these branches, so it tells nobody that they are over. This process is not told
// either if its session has ended since: with the session, the coordinator forgot who has them.
void client_core::ask_about_shared() {
  std::vector<SharedBranches::Waiting> waiting = shared_.waiting();
  const auto connection = waiting.empty() ? nullptr : link_.connection(clock_.now(), {});
  if (!connection) return;
  waiting.resize(std::min(waiting.size(), questions_max));
  std::vector<wire::Question> questions(waiting.size());
  for (std::size_t i = 0; i < waiting.size(); ++i) {
    questions[i].xid = waiting[i].xid;  // not as `involved`: it goes on if nothing is known of its end
  }
  const auto answers = connection->client().outcomes(questions, options_.call_timeout);
  if (!answers) return link_.doubt(connection);
  for (std::size_t i = 0; i < std::min(waiting.size(), answers->size()); ++i) {
    if ((*answers)[i].verdict == wire::Verdict::rolled_back) drop_shared(waiting[i], "it is rolled back");
  }
}

void client_core::drop_shared(const SharedBranches::Waiting& which, const char* why) {
  try {
    undo_shared(which.xid, which.branch);
    log(log_level::info, fmt::format("{} has a shared branch here, which is undone: {}", which.xid, why));
  } catch (const std::exception& problem) {
    log(log_level::warning,
        fmt::format("a shared branch of {} could not be rolled back: {}", which.xid, problem.what()));
  }
}

}  // namespace vow::sdk
