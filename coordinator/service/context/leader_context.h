// State that the services of a leader share: the term and its clock, the replicated state, Delivery, and
// access to the log.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/fair_share.h"
#include "coordinator/service/context/node_context.h"
#include "coordinator/service/context/session_owners.h"
#include "coordinator/service/delivery/delivery.h"
#include "coordinator/service/types/http_step_client.h"
#include "coordinator/service/types/limits.h"
#include "coordinator/state/txn/term_clock.h"

namespace vow::services {

class LeaderContext {
 public:
  LeaderContext(Term leader_term, NodeContext& node_context, const DeliveryOptions& options, Random random)
      : term(leader_term),
        local(node_context),
        node(*node_context.node),
        machine(node_context.machine()),
        history(*node_context.history),
        delivery(options, random),
        now_(node_context.now),
        clock_(node_context.now, machine.decisions().time_ms()) {}

  const Term term;
  NodeContext& local;
  node::Node& node;
  const machine::Machine& machine;
  HistorySink& history;
  Delivery delivery;
  SessionOwners owners;
  const HttpStepClient* http_steps = nullptr;  // for check_destinations()
  // The usage of the state quota by proposals that are not applied yet, and by the requests of HTTP steps.
  std::size_t in_flight_bytes = 0;
  // The usage by registered transactions outside their table: pending requests, and the progress of phase two.
  std::size_t registered_bytes = 0;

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

  // Returns the status of a registered xid. A deposed leader may apply entries of a later term before it is destroyed.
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

  void propose(const machine::Command& command) { propose(Payload(machine::encode(command))); }
  // Replicates the command, after which Leader::on_applied() is called. A command is never withdrawn: if the log has no
  // capacity for it, it is proposed again at the next tick. An unknown outcome means that leadership is lost.
  void propose(const Payload& command) {
    in_flight_bytes += command.size();
    submit(command);
  }
  void retry_rejected() {
    for (const Payload& command : std::exchange(rejected_, {})) submit(command);
  }
  // Returns true if a command was proposed since the last call.
  [[nodiscard]] bool take_proposed_flag() { return std::exchange(has_proposed_, false); }

  // Session numbers are unique within the term.
  [[nodiscard]] bool has_session_number_left() const { return last_session_ < txn::Xid::max_native_session; }
  [[nodiscard]] std::uint32_t sessions_opened() const { return last_session_; }
  [[nodiscard]] txn::SessionNumber next_session() { return txn::SessionNumber(++last_session_); }
  // Returns the session's term-local number, as Delivery uses it, or 0 for a session of another term.
  [[nodiscard]] txn::SessionNumber local_session(txn::SessionNumber session) const {
    return txn::session_term(session) == term ? txn::SessionNumber(txn::session_index(session))
                                              : txn::SessionNumber();
  }

  // Counts of requests rejected by a limit, keyed by the name of its setting.
  using RejectionCounts = std::map<std::string, std::uint64_t, std::less<>>;
  void count_rejection(std::string_view setting) { ++rejections_[std::string(setting)]; }
  [[nodiscard]] const RejectionCounts& rejections() const { return rejections_; }
  // Counts a rejection and raises a finding that names the principal.
  void count_rejection(std::string_view setting, const Account& account) {
    local.call_budget->count_overload(setting, account.principal + " has reached its quota");
  }
  // Returns an error, and counts it, if the principal, which uses `own`, has its share of the limit.
  [[nodiscard]] std::optional<Error> check_quota(const Account& account, std::size_t own,
                                                 const Limit& limit) {
    if (is_within_share(own, limit.used, limit.max)) return std::nullopt;
    count_rejection(limit.setting, account);
    return Error{
        Code::overloaded,
        fmt::format("{} has reached its quota: it may use at most as much as remains free, and {} of {} "
                    "are in use ({})",
                    account.principal, limit.used, limit.max, limit.setting),
        {}};
  }

 private:
  void submit(const Payload& command) {
    has_proposed_ = true;
    node.submit(command, [this, alive = lifetime(), command](const node::CommandResult& result) {
      if (alive.expired()) return;
      if (result.outcome == node::Outcome::rejected) return rejected_.push_back(command);
      in_flight_bytes -= command.size();
    });
  }

  const std::shared_ptr<void> lifetime_ = std::make_shared<char>();
  txn::ClockTime now_;
  txn::TermClock clock_;
  std::vector<Payload> rejected_;
  bool has_proposed_ = false;
  std::uint32_t last_session_ = 0;
  RejectionCounts rejections_{
      {"budget.backlog", 0},     {"budget.sagas", 0},      {"sessions.max_sessions", 0},
      {"budget.state", 0},       {"budget.open", 0},       {"transactions.max_resources", 0},
      {"budget.undelivered", 0}, {"locks.max_leases", 0},  {"locks.max_requests", 0},
      {"budget.keys", 0},        {"budget.registered", 0},
  };
};

}  // namespace vow::services
