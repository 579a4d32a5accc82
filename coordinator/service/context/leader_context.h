// State that the services of a leader share: the term and its clock, the replicated state, Delivery, the
// ledger, and access to the log.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "coordinator/service/context/commit_pause.h"
#include "coordinator/service/context/node_context.h"
#include "coordinator/service/context/proposal_queue.h"
#include "coordinator/service/context/session_owners.h"
#include "coordinator/service/delivery/delivery.h"
#include "coordinator/service/quota/ledger.h"
#include "coordinator/service/types/http_step_client.h"
#include "coordinator/service/types/requests.h"
#include "coordinator/state/txn/term_clock.h"

namespace vow::services {

class LeaderContext {
 public:
  LeaderContext(Term leader_term, NodeContext& node_context, const DeliveryOptions& options,
                const Amounts& limits, Random random)
      : term(leader_term),
        local(node_context),
        node(*node_context.node),
        machine(node_context.machine()),
        history(*node_context.history),
        delivery(options, random),
        ledger(limits, *node_context.call_budget),
        start_ms_(node_context.now.monotonic_ms),
        now_(node_context.now),
        clock_(node_context.now, machine.decisions().time_ms()) {}

  const Term term;
  NodeContext& local;
  node::Node& node;
  const machine::Machine& machine;
  HistorySink& history;
  Delivery delivery;
  Ledger ledger;
  ProposalQueue proposals{node, ledger};
  SessionOwners owners{ledger};
  RegisteredIndex registered_index;  // maintained by RegisteredService
  CommitPause pause{ledger, registered_index};
  const HttpStepClient* http_steps = nullptr;              // for check_destinations()
  std::function<bool(const txn::Vote&)> rejects_database;  // set by RecoveryService
  bool is_development = false;                             // see LeaderOptions

  // Returns a token that expires with the leader, for callbacks that may outlive it.
  [[nodiscard]] std::weak_ptr<void> lifetime() const { return lifetime_; }

  void set_time(txn::ClockTime now) { now_ = now; }
  [[nodiscard]] std::uint64_t monotonic_ms() const { return now_.monotonic_ms; }
  // Returns the time of the term clock, which is monotonic and continues from the previous term's clock.
  [[nodiscard]] std::uint64_t clock_ms() const {
    if (VOW_INJECTED_BUG(wall_clock_for_term_clock)) return now_.wall_ms;
    return clock_.now_ms(now_.monotonic_ms);
  }
  [[nodiscard]] bool clock_has_drifted() const { return clock_.has_drifted(now_); }
  // Returns true during the first seconds of the term, when a live process may not have its session yet.
  [[nodiscard]] bool awaits_sessions() const {
    constexpr std::uint64_t reconnect_ms = 5'000;
    return monotonic_ms() < start_ms_ + reconnect_ms;
  }
  // Returns true if no process could finish the branch of this vote.
  [[nodiscard]] bool is_unserved(const txn::Vote& vote) const {
    if (vote.vote_kind != txn::VoteKind::prepared) return false;
    if (delivery.is_blocked(vote.resource, vote.preparation)) return true;
    if (!vote.is_stateless) return false;

    // The voter of a `tcc` branch finishes it, even if it is between two sessions now.
    const bool needs_agent = !vote.preparation.branch.is_barrier();
    if (needs_agent && !delivery.is_served(vote.resource, vote.preparation)) return true;

    // A database keeps its registration after the resource has moved to another one.
    return vote.table_id != 0 && rejects_database(vote);
  }

  // Returns the status of a registered xid. A deposed leader may apply entries of a later term before it is
  // destroyed.
  [[nodiscard]] registered::Resolution resolve_registered(const txn::Xid& xid) const {
    return machine.resolve_registered(xid, machine.applied().term == term);
  }

  // Returns an error unless this is the home cluster, the only one that serves `feature`.
  [[nodiscard]] std::optional<Error> check_home(std::string_view feature) const {
    const std::uint32_t own = machine.decisions().cluster_id(), home = machine.home_cluster_id();
    if (own == home || VOW_INJECTED_BUG(other_cluster_serves_locks_and_keys)) return std::nullopt;
    return Error{Code::wrong_cluster,
                 fmt::format("cluster {} does not serve {}; send the request to its home cluster {}", own,
                             feature, home),
                 {}};
  }

  // Runs `read` once the applied state is known to be current. Otherwise passes an error to `done`.
  template <class Response, class Read>
  void read_confirmed(Callback<Response> done, Read read) const {
    node.read([alive = lifetime(), done = std::move(done),
               read = std::move(read)](std::optional<raft::RejectReason> rejection) {
      if (!rejection && !alive.expired()) return done(read());
      done(reject(Code::not_ready, "this node cannot confirm that it is the leader; retry the request"));
    });
  }

  // Replicates the command, after which Leader::on_applied() is called. A command is never withdrawn: if the
  // log has no capacity for it, it is proposed again at the next tick. An unknown outcome means that
  // leadership is lost. If a client chooses the size of the command, `proposer` must be its account.
  void propose(const machine::Command& command, Account* proposer = nullptr) {
    proposals.propose(Payload(machine::encode(command)), proposer);
  }

  // Session numbers are unique within the term.
  [[nodiscard]] bool has_session_number_left() const { return last_session_ < txn::Xid::max_native_session; }
  [[nodiscard]] std::uint32_t sessions_opened() const { return last_session_; }
  // Returns the local number of a new session. txn::session_number() turns its index into a session id.
  [[nodiscard]] txn::SessionNumber next_session() { return txn::SessionNumber(++last_session_); }
  // Converts a session id to its local number, as Delivery uses it. Returns 0 for a session of another term.
  [[nodiscard]] txn::SessionNumber local_session(txn::SessionNumber session) const {
    return txn::session_term(session) == term ? txn::SessionNumber(txn::session_index(session))
                                              : txn::SessionNumber();
  }

 private:
  const std::shared_ptr<void> lifetime_ = std::make_shared<char>();
  const std::uint64_t start_ms_;
  txn::ClockTime now_;
  txn::TermClock clock_;
  std::uint32_t last_session_ = 0;
};

}  // namespace vow::services
