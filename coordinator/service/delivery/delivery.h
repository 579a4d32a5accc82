// Delivers commands to the participants that poll for them, and retries until each command is confirmed.
//
//              enqueue
//                 │ choose: the session that voted; else an instance, by the resource's policy; else none
//        ┌────────┴──────────┐
//        ▼    an instance    ▼                  sent in a poll response
//     waiting ───────────▶ queued ─────────────────────────────────────────▶ in_flight ───ok───▶ confirmed
//        ▲    has capacity   ▲                                                 │  │  │
//        │                   │◀─────────── report timeout, or first reassign ──┘  │  │
//        │                   │                                                    │  │ failed
//        │  session ended    │                        session ended               │  ▼
//        └──── choose ◀──────┴────────────────────────── choose ◀─────────────────┘ backing_off
//                 ▲                                                                    │
//                 └────────────────────── backoff expired ─────────────────────────────┘
//
// Invariants (check_invariants):
//    - Every record is in exactly one of these states, and in its resource's backlog.
//    - A record is assigned to at most one session, which is open or has just ended. An earlier session that
//      died or timed out may still execute the command; commands are idempotent.
//    - A session has at most `max_assigned` commands queued and in flight, so removing it is cheap and other
//      sessions get the excess. (A voter that does not serve the resource is exempt.)
//    - No command stays queued at a slow session beyond `max_queued_ms` if another session can take it.
//    - After take_output(), a command waits only if every instance of its resource is full, or has_more().
//    - An agent gets only the commits and rollbacks of prepared `xa` branches, and is no instance for the others.
//    - Retries rotate through the instances, so a command succeeds if any instance can execute it. The voter
//      gets the first few attempts, or only the first for a Seata client's branch. A voter that is no
//      instance gets all attempts for its unprepared branch.
//    - A command that an agent has not finished within `hedge_after_ms` goes to another instance once, and the
//      first report of a success confirms it.
//    - An attempt at a saga step ends with its first report; SagaService decides on retries. Steps may run
//      long, so an attempt is not reassigned while its session is open. An expired session fails the attempt,
//      because the step may have crashed the process.
//    - A run of a saga as code takes no reports and ends only with cancel(). It is resent to its session like
//      a step, and backs off like a failed command if that session expires.
//
// Delivery is deterministic: the owner provides time and randomness, and collects results with take_output().
// Nothing is persisted; a new leader enqueues the commands again. A call costs a few hash lookups, and
// waiting records cost only memory. Work triggered by timers and ended sessions is limited by `work_budget`
// in each loop iteration, however many sessions end together.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "common/base/random.h"
#include "coordinator/service/delivery/delivery_state.h"

namespace vow::services {

class Delivery : public DeliveryState {
 public:
  Delivery(const DeliveryOptions& options, Random random)
      : DeliveryState(options, Random(random).next()), random_(random) {}

  // The caller assigns session numbers and limits the number of sessions.
  void open(txn::SessionNumber number, const OpenSessionRequest& request, std::uint64_t now_ms);
  void close(txn::SessionNumber number, std::uint64_t now_ms);
  // Shortens the session's timeout because the connection of its last poll has closed: a live process polls
  // again promptly. Has no effect if the session has since moved to another connection.
  void on_disconnect(txn::SessionNumber number, std::uint64_t connection_id, std::uint64_t now_ms);
  // Returns true if the session's last poll is known to have come from another connection.
  [[nodiscard]] bool uses_other_connection(txn::SessionNumber number, std::uint64_t connection_id) const;
  // Registers a poll, whose result appears in the output exactly once. A second poll of a session completes
  // the first without commands.
  void poll(const PollRequest& poll, PollToken token, std::uint64_t now_ms);
  // Completes the poll without commands, unless it is complete already. An abandoned poll counts as a
  // disconnect.
  void end_poll(txn::SessionNumber number, PollToken token, bool is_abandoned, std::uint64_t now_ms);
  // Handles a report. Success is accepted from any session at any time; failure only from the session that
  // holds the command.
  void report(txn::SessionNumber number, const Report& report, std::uint64_t now_ms);

  // Queues a command for a branch. A commit or rollback replaces a pending `prepare` for the same branch.
  // Idempotent.
  void enqueue(const txn::Instruction& instruction, std::uint64_t now_ms);
  // Queues a command for any kind of work. `voter` is the preferred session, if any. Idempotent.
  void enqueue(const txn::Xid& xid, const WorkKey& key, txn::Action action, const std::string& resource,
               std::uint64_t now_ms, txn::SessionNumber voter = {});
  // Passes a run of a saga to the next instance: immediately the first time, and later after a backoff.
  void fail_run(const txn::Xid& xid, const RunKey& run, std::string error, std::uint64_t now_ms);
  void cancel(const txn::Xid& xid);  // keeps the steps of the transaction's sagas
  void cancel(const txn::Xid& xid, const txn::BranchName& branch);
  void cancel(const txn::Xid& xid, const WorkKey& key);
  // Gives the next attempt of a command that is waiting or backing off to an instance of another resource.
  // Returns false if the command is in another state, or if that resource has no instance.
  bool redirect(const txn::Xid& xid, const WorkKey& key, const std::string& resource);
  // Requeues a command that was dispatched but not sent.
  void requeue(const Command& command);
  // Ends the backoff of the transaction's commands. Returns false if the transaction has no pending commands.
  bool retry(const txn::Xid& xid, std::uint64_t now_ms);

  void tick(std::uint64_t now_ms);
  // Drops all state and completes the pending polls.
  void shutdown();

  struct PollResult {
    enum class Status : std::uint8_t {
      commands,    // the list may be empty
      no_session,  // never opened, closed or expired
      ended,       // by close() or shutdown()
    };
    PollToken token;
    Status status = Status::commands;
    std::vector<Command> commands;
  };
  struct Confirmed {
    txn::Xid xid;
    WorkKey key;
    txn::Action action = txn::Action::commit;
    bool operator==(const Confirmed&) const = default;
  };
  struct Output {
    std::vector<PollResult> polls;
    std::vector<Confirmed> confirmed;
    std::vector<Report> steps;  // results of saga step attempts, and runs whose process was lost
  };
  // Returns the accumulated output. Call once per batch of calls, so that commands share poll responses.
  [[nodiscard]] Output take_output();
  // Returns true if work remains and take_output() should be called again soon.
  [[nodiscard]] bool has_more() const {
    return is_behind_ || !orphans_.empty() || !freed_.empty() || !ready_.empty();
  }

  struct ExpiredSession {
    txn::SessionNumber number;
    std::string process;
    std::vector<std::string> resources;  // empty for a participant in registered transactions
  };
  // Returns the sessions that have expired since the last call.
  [[nodiscard]] std::vector<ExpiredSession> take_expired() { return std::exchange(expired_, {}); }

 private:
  void advance_time(std::uint64_t now_ms) { now_ms_ = std::max(now_ms_, now_ms); }
  [[nodiscard]] Resources::Number resource_number(const std::string& name);

  // State transitions of a record (delivery.cc).
  void assign(Slot slot);
  void assign_waiting(Resource& resource);
  // Returns false if the list is empty, or if no session can take its first command.
  [[nodiscard]] bool assign_first(StateList& waiting);
  [[nodiscard]] Session* choose(const PendingCommand& record);
  [[nodiscard]] std::size_t first_choice(const PendingCommand& record, const Resource& resource);
  void assign_to(Slot slot, Session& session);
  void unlink(Slot slot);
  void release_slot(Session& session);
  void mark_freed(Session& session);
  void drop(Slot slot);
  void confirm(Slot slot);
  void finish_step(Slot slot, const Report& report);
  void fail_lost_step(Slot slot, const std::string& process);
  void handle_failure(Slot slot, const Report& report);
  void stop_preferring_voter(PendingCommand& record) const;
  void count_failure(PendingCommand& record, std::string error);
  void set_stuck(PendingCommand& record, bool is_stuck);
  [[nodiscard]] bool is_slow_agent(const Session& session, const Resource& resource) const;
  [[nodiscard]] bool has_other_instance(const PendingCommand& record) const;

  // Incremental work. Each phase has its own budget.
  void reset_budget() { budget_ = options_.work_budget; }
  void consume_budget(std::size_t count = 1) { budget_ -= std::min(budget_, count); }
  [[nodiscard]] bool has_budget() const { return budget_ > 0; }
  void process_timers();
  void reassign_orphans();
  void assign_to_freed();
  void dispatch_ready();

  // Sessions (delivery_sessions.cc).
  void mark_ready(Session& session);
  void dispatch(Session& session);
  void complete_poll(Session& session, PollResult::Status status, std::vector<Command> commands = {});
  // Return the deadlines of the session and of its oldest outstanding report.
  [[nodiscard]] std::uint64_t expires_at_ms(const Session& session) const;
  [[nodiscard]] std::uint64_t overdue_at_ms(const Session& session) const;
  void on_timer(Session& session);
  void on_report_timeout(Session& session, Slot slot);
  void reassign_stale(Session& session);
  // Returns the time of the next call of hedge(), or Session::never.
  [[nodiscard]] std::uint64_t hedge_at_ms(const Session& session) const;
  void hedge(Session& agent);
  void schedule(Session& session);
  // `lost` is true if the session expired instead of being closed.
  void remove(Session& session, bool lost = false);
  void expire(Session& session);
  void add_instances(Session& session, const OpenSessionRequest& request);
  void remove_instance(const Session& session, const InstanceRef& served);

  Random random_;
  std::deque<txn::SessionNumber> ready_;  // sessions whose poll may be ready to complete
  std::size_t budget_ = 0;                // remaining budget of the current phase
  bool is_behind_ = false;                // the budget ran out while processing timers
  Output output_;
  std::vector<ExpiredSession> expired_;
};

}  // namespace vow::services
