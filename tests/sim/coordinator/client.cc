#include "tests/sim/coordinator/client.h"

#include <algorithm>
#include <charconv>
#include <stop_token>
#include <utility>

#include "coordinator/service/node_coordinator.h"
#include "tests/sim/coordinator/program.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

using services::Error;
using services::NodeCoordinator;

// In the simulator, a node's client address is its id.
NodeId node_at(const std::string& address) {
  std::uint64_t id = 0;
  std::from_chars(address.data(), address.data() + address.size(), id);
  return NodeId(id);
}

// Returns true if the leader already has the branch of this vote.
bool has_voted_branch(const services::Leader& leader, const txn::Vote& vote) {
  if (const registered::Transaction* const entry = leader.context().machine.registered().find(vote.xid)) {
    return std::ranges::any_of(entry->branches, [&](const registered::Branch& branch) {
      return branch.preparation == vote.preparation;
    });
  }

  const txn::Transaction* const transaction = leader.transactions().open().find(vote.xid);
  return transaction != nullptr &&
         std::ranges::any_of(transaction->branches, [&](const txn::OpenBranch& branch) {
           return branch.preparation == vote.preparation && !branch.awaits_vote();
         });
}

// Returns true if the node must not accept the vote, because no process could finish its branch.
bool is_new_and_unserved(World& world, const services::Leader* leader, const txn::Vote& vote) {
  if (leader == nullptr || !vote.is_stateless || vote.vote_kind != txn::VoteKind::prepared) return false;
  if (leader->delivery().instance_count(vote.resource) > 0) return false;
  if (!has_voted_branch(*leader, vote)) return true;

  world.record_event(Rare::vote_repeated_without_agent);
  return false;
}

// Returns true if the enlistment has a new nonce, although the commit already waits for its votes.
bool follows_commit(const services::Leader* leader, const txn::Enlistment& enlistment) {
  if (leader == nullptr || enlistment.nonce.is_zero()) return false;

  const txn::Transaction* const transaction = leader->transactions().open().find(enlistment.xid);
  if (transaction == nullptr || transaction->state != txn::State::preparing) return false;
  return std::ranges::none_of(transaction->branches, [&](const txn::OpenBranch& branch) {
    return branch.preparation == txn::Preparation{enlistment.branch, enlistment.nonce};
  });
}

}  // namespace

BranchKey key_of(const services::Command& command) {
  if (command.key.is_preparation()) return {command.xid, command.key.preparation()};
  // A run has no row, but the checkers need its saga.
  if (command.key.is_run())
    return {command.xid, {sagas::to_branch_name({command.key.run().saga, sagas::max_steps}), txn::Nonce(1)}};

  const services::StepKey& step = command.key.step();
  return {command.xid, {sagas::to_branch_name({step.saga, step.step}), txn::Nonce(1)}};
}

template <class T>
void Client::send_request(NodeId to, Time timeout, Request<T> request,
                          std::function<void(std::optional<T>)> done) {
  using Response = Reply<T>;
  const auto at_node = [this, to, request = std::move(request)](std::function<void(Response)> reply) {
    Host* host = cluster_.host(to);
    if (host == nullptr) return;
    host->call([host, request, reply = std::move(reply)](node::Node&) {
      auto& coordinator = dynamic_cast<CoordinatorProgram&>(host->program()).coordinator();
      const auto respond = [&coordinator, reply](T value) {
        reply({std::move(value), node_at(coordinator.leader().client), coordinator.is_leader()});
      };
      // The simulator bypasses the API layer. Of its calls, those that can return a Problem are `leader_only`.
      if constexpr (std::is_convertible_v<Failure<Error>, T>) {
        if (!coordinator.is_leader()) return respond(Failure{coordinator.not_leader_error()});
      }
      request(coordinator, respond);
    });
  };
  call<Response>(to, timeout, at_node, [this, to, done = std::move(done)](std::optional<Response> response) {
    if (!response) {
      if (leader_ == to) forget_leader();
      return done(std::nullopt);
    }
    if (response->is_leader)
      leader_ = to;
    else if (!response->leader.is_zero())
      leader_ = response->leader;
    done(std::move(response->value));
  });
}

// Instantiations for the derived classes.
template void Client::send_request(NodeId, Time, Request<Result<wire::SagaStatus, Error>>,
                                   std::function<void(std::optional<Result<wire::SagaStatus, Error>>)>);
template void Client::send_request(NodeId, Time, Request<Result<wire::SignalResponse, Error>>,
                                   std::function<void(std::optional<Result<wire::SignalResponse, Error>>)>);
template void Client::send_request(NodeId, Time, Request<Result<wire::AddStepResponse, Error>>,
                                   std::function<void(std::optional<Result<wire::AddStepResponse, Error>>)>);
template void Client::send_request(
    NodeId, Time, Request<Result<wire::ReconcileResponse, Error>>,
    std::function<void(std::optional<Result<wire::ReconcileResponse, Error>>)>);
template void Client::send_request(NodeId, Time, Request<Result<wire::Lease, Error>>,
                                   std::function<void(std::optional<Result<wire::Lease, Error>>)>);
template void Client::send_request(
    NodeId, Time, Request<Result<wire::AcquireLockResponse, Error>>,
    std::function<void(std::optional<Result<wire::AcquireLockResponse, Error>>)>);
template void Client::send_request(
    NodeId, Time, Request<Result<wire::CheckDatabaseResponse, Error>>,
    std::function<void(std::optional<Result<wire::CheckDatabaseResponse, Error>>)>);
template void Client::send_request(NodeId, Time, Request<Result<wire::Empty, Error>>,
                                   std::function<void(std::optional<Result<wire::Empty, Error>>)>);
template void Client::send_request(NodeId, Time, Request<Result<wire::BeginResponse, Error>>,
                                   std::function<void(std::optional<Result<wire::BeginResponse, Error>>)>);
template void Client::send_request(NodeId, Time, Request<Result<wire::BranchResponse, Error>>,
                                   std::function<void(std::optional<Result<wire::BranchResponse, Error>>)>);
template void Client::send_request(NodeId, Time, Request<Result<wire::RegisteredStatus, Error>>,
                                   std::function<void(std::optional<Result<wire::RegisteredStatus, Error>>)>);

const services::RequestContext* Client::wait_context() {
  static const services::RequestContext cancelled = [] {
    std::stop_source source;
    source.request_stop();
    return services::RequestContext{.cancellation = source.get_token()};
  }();
  if (!random_.chance(0.05)) return nullptr;
  world_.record_event(Rare::call_cancelled);
  return &cancelled;
}

void Client::send_txn_request(NodeId to, Time timeout, Request<txn::Response> request, ResponseHandler done) {
  send_request<txn::Response>(
      to, timeout, std::move(request),
      [this, to, done = std::move(done)](const std::optional<txn::Response>& response) {
        const bool not_leader = response && response->verdict == txn::Verdict::not_leader && leader_ == to;
        if (not_leader) forget_leader();
        done(response);
      });
}

void Client::vote(const txn::Vote& vote, ResponseHandler done) {
  const NodeId to = pick_target();
  send_txn_request(
      to, timeouts_.request,
      [this, to, vote](NodeCoordinator& coordinator, const std::function<void(txn::Response)>& reply) {
        const bool is_unserved = is_new_and_unserved(world_, coordinator.leader_state(), vote);
        const auto respond = [this, to, vote, is_unserved, reply](const txn::Response& response) {
          if (is_unserved && response.verdict == txn::Verdict::accepted) {
            throw Violation(
                "no new vote is accepted for an unserved resource",
                brief(BranchKey{vote.xid, vote.preparation}) + " is accepted for " + vote.resource);
          }
          if (is_unserved && response.verdict == txn::Verdict::unknown)
            world_.record_event(Rare::vote_awaited_agent);

          checker_.check_response(to, vote.xid, vote.preparation, response);
          reply(response);
        };

        bool is_deferred = false;
        const txn::Response response =
            coordinator.transactions().vote(vote, [&]() -> services::OutcomeCallback {
              is_deferred = true;
              return respond;
            });
        if (!is_deferred) respond(response);
      },
      std::move(done));
}

void Client::enlist(const txn::Enlistment& enlistment, ResponseHandler done) {
  const NodeId to = pick_target();
  send_txn_request(
      to, timeouts_.request,
      [this, to, enlistment](NodeCoordinator& coordinator, const std::function<void(txn::Response)>& reply) {
        const bool is_too_late = follows_commit(coordinator.leader_state(), enlistment);
        const txn::Response response = coordinator.transactions().enlist(enlistment);
        if (is_too_late && response.verdict == txn::Verdict::accepted) {
          throw Violation(
              "a commit request fixes the set of branches",
              brief(BranchKey{enlistment.xid, {enlistment.branch, enlistment.nonce}}) + " is accepted");
        }

        if (enlistment.nonce.is_zero())
          checker_.check_enlist_response(to, enlistment.xid, response);
        else
          checker_.check_response(to, enlistment.xid, {{enlistment.branch, enlistment.nonce}}, response);
        reply(response);
      },
      std::move(done));
}

void Client::commit(const services::CommitRequest& commit, Time timeout, ResponseHandler done) {
  const NodeId to = pick_target();
  send_txn_request(
      to, timeout,
      [this, to, commit](NodeCoordinator& coordinator, std::function<void(txn::Response)> reply) {
        const bool waits = commit.wait_finished_ms > 0;
        if (coordinator.is_leader() && coordinator.leader_state()->transactions().is_resuming())
          world_.record_event(Rare::commit_while_resuming);
        coordinator.transactions().commit(
            commit, with_context(wait_context(), [this, to, waits, xid = commit.xid,
                                                  reply = std::move(reply)](const txn::Response& response) {
              checker_.check_response(to, xid, std::nullopt, response);
              if (waits && response == txn::Response{txn::Verdict::committed})
                checker_.check_finished(to, xid);
              reply(response);
            }));
      },
      std::move(done));
}

void Client::roll_back(const txn::Xid& xid, std::uint32_t wait_ms, ResponseHandler done) {
  const NodeId to = pick_target();
  send_txn_request(
      to, timeouts_.request,
      [this, to, xid, wait_ms](NodeCoordinator& coordinator, std::function<void(txn::Response)> reply) {
        coordinator.transactions().rollback(
            {xid, wait_ms}, with_context(wait_context(), [this, to, xid, reply = std::move(reply)](
                                                             const txn::Response& response) {
              checker_.check_response(to, xid, std::nullopt, response);
              reply(response);
            }));
      },
      std::move(done));
}

void Client::query_outcome(NodeId node, const txn::Xid& xid,
                           const std::optional<txn::Preparation>& preparation, txn::CallerRole asker,
                           ResponseHandler done) {
  send_txn_request(
      node, timeouts_.request,
      [this, node, xid, preparation, asker](NodeCoordinator& coordinator,
                                            const std::function<void(txn::Response)>& reply) {
        if (asker == txn::CallerRole::involved) checker_.record_involved_query(xid);
        const txn::Response response = coordinator.transactions().outcome(xid, preparation, asker);
        checker_.check_response(node, xid, preparation, response);
        reply(response);
      },
      std::move(done));
}

void Client::begin_transaction(std::uint32_t timeout_s, std::function<void(std::optional<txn::Xid>)> done) {
  using BeginResult = Result<services::BeginResponse, Error>;
  send_request<BeginResult>(
      presumed_leader(), timeouts_.request,
      [timeout_s](NodeCoordinator& coordinator, const std::function<void(BeginResult)>& reply) {
        reply(coordinator.transactions().begin(timeout_s));
      },
      [done = std::move(done)](const std::optional<BeginResult>& result) {
        done(result && result->ok() ? std::optional(result->value().xid) : std::nullopt);
      });
}

void Client::report(const std::vector<services::Report>& reports) {
  if (!session_) return;
  const txn::SessionNumber number = session_->session;
  send_request<bool>(
      presumed_leader(), timeouts_.request,
      [number, reports](NodeCoordinator& coordinator, const std::function<void(bool)>& reply) {
        if (coordinator.is_leader()) {
          for (const services::Report& item : reports) coordinator.sessions().report(number, item);
        }
        reply(true);
      },
      [](const std::optional<bool>&) {});
}

NodeId Client::presumed_leader() {
  if (leader_.is_zero()) leader_ = any_node();
  return leader_;
}

NodeId Client::any_node() {
  const std::vector<Host*> hosts = cluster_.hosts();
  return hosts.empty() ? NodeId() : hosts[random_.below(hosts.size())]->id();
}

void Client::keep_session(std::vector<services::ServedResource> resources,
                          std::optional<std::uint64_t> participant_id, std::string application) {
  session_request_ = {.process = name(),
                      .resources = std::move(resources),
                      .participant_id = participant_id,
                      .host = std::move(application)};
  open_session();
}

void Client::keep_agent_session(const std::string& resource) {
  session_request_ = {.process = name(), .resources = {{resource, 1}}, .is_agent = true};
  open_session();
}

void Client::open_session() {
  using OpenResult = Result<services::OpenSessionResponse, Error>;
  if (session_ && replaces_sessions_) replaced_session_ = session_->session;
  session_.reset();
  const NodeId to = presumed_leader();
  // A session with a principal is retired some time after it has closed.
  session_request_.caller = std::make_shared<services::Caller>(
      services::Caller{.principal = "cert:" + name(), .grant = std::make_shared<access::Grant>()});
  send_request<OpenResult>(
      to, timeouts_.request,
      [request = session_request_](NodeCoordinator& coordinator,
                                   const std::function<void(OpenResult)>& reply) {
        reply(coordinator.sessions().open_session(request));
      },
      [this, to](const std::optional<OpenResult>& result) {
        if (!result || !result->ok()) {
          if (leader_ == to) forget_leader();
          return after(jitter(random_, timeouts_.backoff), [this] { open_session(); });
        }
        session_ = result->value();
        update_clock(session_->clock_ms);
        world_.trace.line("{} has session {} of term {}", name(), session_->session.value(),
                          session_->term.value());
        close_replaced_session(to);
        poll();
      });
}

void Client::close_replaced_session(NodeId leader) {
  const txn::SessionNumber replaced = std::exchange(replaced_session_, txn::SessionNumber());
  if (replaced.is_zero() || txn::session_term(replaced) != session_->term) return;

  world_.trace.line("{} closes session {}", name(), replaced.value());
  send_request<bool>(
      leader, timeouts_.request,
      [this, leader, replaced](NodeCoordinator&, const std::function<void(bool)>& reply) {
        if (Host* const host = cluster_.host(leader))
          dynamic_cast<CoordinatorProgram&>(host->program()).close_session(replaced);
        reply(true);
      },
      [](const std::optional<bool>&) {});
}

void Client::poll() {
  const services::PollRequest poll{.session = session_->session,
                                   .max_commands = 1 + static_cast<std::uint32_t>(random_.below(20)),
                                   .wait_ms = timeouts_.poll_wait_ms};
  using PollResult = Result<services::PollResponse, Error>;
  send_request<PollResult>(
      presumed_leader(), timeouts_.poll_wait_ms * millisecond + timeouts_.request,
      [this, poll](NodeCoordinator& coordinator, std::function<void(PollResult)> reply) {
        coordinator.sessions().poll(
            poll, with_context(wait_context(), [this, reply = std::move(reply)](PollResult result) {
              if (result.ok()) {
                for (const services::Command& item : result->commands)
                  if (!item.branch) checker_.check_command(key_of(item), item.action);
              }
              reply(std::move(result));
            }));
      },
      [this](const std::optional<PollResult>& response) { handle_poll(response); });
}

// Polls again after a timeout, or replaces the session. The session is lost only if the poll is rejected or the
// response comes from another term, in which the session number belongs to a different client.
void Client::handle_poll(const std::optional<Result<services::PollResponse, Error>>& result) {
  if (!result && replaces_sessions_ && random_.chance(0.5)) return open_session();
  if (result && !result->ok()) {
    world_.record_event(Rare::session_lost);
    return after(jitter(random_, timeouts_.backoff), [this] { open_session(); });
  }
  if (result) {
    update_clock(result->value().clock_ms);
    for (const services::Command& command : result->value().commands) on_command(command);
    if (result->value().term != session_->term) return open_session();
    session_->epoch = result->value().epoch;
  }
  after(random_.below(millisecond), [this] { poll(); });
}

void Client::update_clock(std::uint64_t clock_ms) {
  clock_ms_ = clock_ms;
  clock_at_ms_ = monotonic_ms();
}

std::uint64_t Client::leader_clock_ms() const {
  return clock_ms_ == 0 ? 0 : clock_ms_ + (monotonic_ms() - clock_at_ms_);
}

void Client::on_crash() {
  session_.reset();
  replaced_session_ = txn::SessionNumber();
  clock_ms_ = 0;
  leader_ = NodeId();
}

}  // namespace vow::sim::coordinator
