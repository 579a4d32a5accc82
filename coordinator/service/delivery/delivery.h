// Brings instructions to the participants that poll for them, until each is confirmed.
//
//              instruct
//                 │ choose: the session that voted; else an instance, by the resource's policy; else nobody
//        ┌────────┴──────────┐
//        ▼      someone      ▼                  handed out at a poll
//     waiting ───────────▶ queued ─────────────────────────────────────────▶ in_flight ──done──▶ confirmed
//        ▲    can take it    ▲                                                 │  │  │
//        │                   │◀──────────── no report in time, or elsewhere ───┘  │  │
//        │                   │              for the first time: to another        │  │
//        │                   │                                                    │  │ failed
//        │  session is gone  │                        session is gone             │  ▼
//        └──── choose ◀──────┴────────────────────────── choose ◀─────────────────┘ backing_off
//                 ▲                                                                    │
//                 └──────────────────────────── due ───────────────────────────────────┘
//
// What holds, after each call (check_invariants):
//   - Every record is in exactly one of these places, and in its resource's backlog.
//   - A record is queued for, or in flight to, at most one session, which lives or has just ended. An earlier
//     session that died or did not report in time may have the command too; commands are idempotent.
//   - A session has at most `assigned_max` commands queued and in flight. So its end costs little, and others
//     can take what it does not get to. (The limit does not hold for a voter that does not name the resource
//     as its own.)
//   - Nothing stays queued for longer than `queued_ms_max` at a session that polls too little, if another can
//     take it.
//   - After take_output(), something waits only while every instance of its resource is full, or has_more().
//   - After a failed attempt, the next one goes to the next instance in turn. So if one of them can do it, it
//     gets done. The voter is tried a few times first.
//   - An attempt at a saga's step ends with its first report: whether there is another one is the saga's matter.
//     While the session lives that has it, no other gets it, since steps may take long. If its process falls silent, that is
//     an error of the step, which may have caused it.
//
// Delivery is deterministic: its owner provides time and randomness, and take_output() returns what happens.
// Nothing here is stored anywhere else: a new leader gets its instructions again. A call costs a few hash
// look-ups; what waits or backs off costs memory alone. Work that follows from time passing and from sessions
// ending is limited to some thousand steps in a turn (`steps_at_once`), however many sessions end together
// and whatever they had.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "coordinator/common/base/random.h"
#include "coordinator/service/delivery/delivery_state.h"

namespace vow::services {

class Delivery : public DeliveryState {
 public:
  Delivery(const DeliveryOptions& options, Random random) : DeliveryState(options), random_(random) {}

  // --- sessions. The caller chooses their numbers and limits how many there are.
  void open(txn::SessionNumber session, const OpenSession& request, std::uint64_t now_ms);
  void close(txn::SessionNumber number, std::uint64_t now_ms);
  // The connection over which the session polled last has closed. Either it polls again within a moment, or
  // its process is gone and need not be waited for. If the session has changed to another connection since,
  // the call has no effect.
  void cut_off(txn::SessionNumber session, std::uint64_t over, std::uint64_t now_ms);
  // Answered in the output, exactly once. A second poll of a session ends the first without commands.
  void poll(const Poll& poll, PollToken token, std::uint64_t now_ms);
  // A success is believed from any session, however late. A failure is believed only from the session that
  // has the command.
  void report(txn::SessionNumber session, const Report& report, std::uint64_t now_ms);

  // --- instructions
  // A commit or rollback takes the place of `prepare` for the same branch. A repetition changes nothing.
  void instruct(const txn::Instruction& instruction, std::uint64_t now_ms);
  // Queues an attempt at a step of a saga that `xid` began. Idempotent.
  void instruct(const txn::Xid& xid, const StepKey& step, const std::string& resource, std::uint64_t now_ms);
  void forget(const txn::Xid& xid);  // but not the steps of its sagas
  void forget(const txn::Xid& xid, const txn::BranchName& branch);
  void forget(const txn::Xid& xid, const WorkKey& key);
  // The command, which has been handed out, was not sent after all. It comes with the next poll.
  void was_not_sent(const Command& command);
  // Retries now the commands of this transaction that back off. False if it has no commands here.
  bool retry(const txn::Xid& xid, std::uint64_t now_ms);

  void tick(std::uint64_t now_ms);
  // Forgets everything and answers those who poll.
  void end();

  struct Answered {
    enum class End : std::uint8_t {
      commands,    // perhaps none
      no_session,  // never opened, closed or expired
      ended,       // by close() or end()
    };
    PollToken token;
    End how = End::commands;
    std::vector<Command> commands;
  };
  struct Confirmed {
    txn::Xid xid;
    txn::Preparation preparation;
    txn::Action action = txn::Action::commit;
    bool operator==(const Confirmed&) const = default;
  };
  struct Output {
    std::vector<Answered> polls;
    std::vector<Confirmed> confirmed;
    std::vector<Report> steps;  // what became of attempts at sagas' steps
  };
  // To be called after the calls of one turn: what came together is handed out together.
  [[nodiscard]] Output take_output();
  // There is more to do: take_output() should be called again soon.
  [[nodiscard]] bool has_more() const {
    return is_behind_ || !orphans_.empty() || !freed_.empty() || !ready_.empty();
  }

 private:
  void pass(std::uint64_t now_ms) { now_ms_ = std::max(now_ms_, now_ms); }
  [[nodiscard]] Resources::Number resource_number(const std::string& name);

  // How one record moves (delivery.cc).
  void add(const txn::Xid& xid, const WorkKey& key, txn::Action action, const std::string& resource,
           txn::SessionNumber voter);
  void assign(Slot slot);
  void assign_waiting(Resource& resource);
  [[nodiscard]] Session* choose(const Undelivered& record);
  [[nodiscard]] std::size_t first_choice(const Undelivered& record, const Resource& resource);
  void give(Slot slot, Session& session);
  void leave_place(Slot slot);
  void leave_session(Session& session);
  void mark_freed(Session& session);
  void drop(Slot slot);
  void confirm(Slot slot);
  void step_ended(Slot slot, const Report& report);
  void step_lost(Slot slot, const std::string& process);
  void failed(Slot slot, const Report& report);
  void count_failure(Undelivered& record, std::string error);
  [[nodiscard]] bool has_another(const Undelivered& record) const;

  // What is carried out a part at a time.
  void begin_part() { steps_left_ = options_.steps_at_once; }
  void step(std::size_t count = 1) { steps_left_ -= std::min(steps_left_, count); }
  [[nodiscard]] bool may_go_on() const { return steps_left_ > 0; }
  void catch_up();
  void pass_on_left();
  void fill_freed();
  void hand_out_ready();

  // Sessions (delivery_sessions.cc).
  void mark_ready(Session& session);
  void hand_out(Session& session);
  void answer(Session& session, Answered::End how, std::vector<Command> commands = {});
  // When the session expires, and when the oldest report that it owes is overdue.
  [[nodiscard]] std::uint64_t expires_at_ms(const Session& session) const;
  [[nodiscard]] std::uint64_t overdue_at_ms(const Session& session) const;
  void awake(Session& session);
  void report_overdue(Session& session, Slot slot);
  void pass_on_unclaimed(Session& session);
  void schedule(Session& session);
  // `lost`: the process fell silent.
  void remove(Session& session, bool lost = false);
  void remove_instance(const ServedResource& served);

  Random random_;
  std::deque<txn::SessionNumber> ready_;  // may get an answer
  std::size_t steps_left_ = 0;            // of this part of the turn
  bool is_behind_ = false;                // more may be due than was carried out
  Output output_;
};

}  // namespace vow::services
