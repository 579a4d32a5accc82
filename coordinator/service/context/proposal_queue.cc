#include "coordinator/service/context/proposal_queue.h"

namespace vow::services {

void ProposalQueue::propose(const Payload& command, Account* proposer) {
  const auto proposal = std::make_shared<Proposal>();
  proposal->command = command;
  proposal->memory = ledger_.charge(Limit::state, nullptr, command.size());
  if (proposer == nullptr || command.size() <= Ledger::max_small_record_bytes) return submit(proposal);

  Backlog& backlog = backlogs_[proposer->name];
  backlog.proposer = proposer->shared_from_this();
  backlog.waiting.push_back(proposal);
  submit_within_share(backlog);
}

void ProposalQueue::propose_and_report(const Payload& command, node::CommandCallback done) {
  const auto proposal = std::make_shared<Proposal>();
  proposal->command = command;
  proposal->done = std::move(done);
  submit(proposal);
}

void ProposalQueue::submit_waiting() {
  for (auto it = backlogs_.begin(); it != backlogs_.end();) {
    if (submit_within_share(it->second))
      it = backlogs_.erase(it);
    else
      ++it;
  }
}

// A record waits only while its proposer has another one in flight, whose end causes the next attempt.
bool ProposalQueue::submit_within_share(Backlog& backlog) {
  while (!backlog.waiting.empty() && ledger_.fits_proposal(*backlog.proposer)) {
    const std::shared_ptr<Proposal> proposal = std::move(backlog.waiting.front());
    backlog.waiting.pop_front();

    proposal->share = ledger_.charge(Limit::proposals, backlog.proposer.get(), proposal->command.size());
    submit(proposal);
  }
  return backlog.waiting.empty();
}

void ProposalQueue::submit(const std::shared_ptr<Proposal>& proposal) {
  has_proposed_ = true;

  auto on_result = [this, alive = std::weak_ptr<void>(lifetime_),
                    proposal](const node::CommandResult& result) {
    // A caller learns of a change of leadership, so that it can turn to the next leader.
    const bool is_reported = proposal->done && result.reject_reason != raft::RejectReason::overloaded;
    if (result.outcome == node::Outcome::rejected && !is_reported && !alive.expired())
      return rejected_.push_back(proposal);

    proposal->share = Charge();
    if (proposal->done) proposal->done(result);
  };
  node_.submit(proposal->command, std::move(on_result));
}

void ProposalQueue::retry_rejected() {
  for (const std::shared_ptr<Proposal>& proposal : std::exchange(rejected_, {})) submit(proposal);
}

void ProposalQueue::shutdown() {
  const node::CommandResult lost{node::Outcome::rejected, {}, {}, raft::RejectReason::not_leader};
  for (const std::shared_ptr<Proposal>& proposal : std::exchange(rejected_, {})) {
    if (proposal->done) proposal->done(lost);
  }
}

}  // namespace vow::services
