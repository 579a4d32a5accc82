// How a node gains and loses leadership, and what it passes on to its Leader.
#include "coordinator/service/node_coordinator.h"

#include <algorithm>
#include <utility>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/common/base/check.h"
#include "coordinator/service/status/monitor.h"
#include "coordinator/state/txn/resolve.h"

namespace vow::services {

NodeCoordinator::NodeCoordinator(const CoordinatorOptions& options, Replica& replica, Random random)
    : options_(options),
      replica_(replica),
      random_(random),
      recent_(options.history_max),
      monitor_(std::make_unique<Monitor>(*this)) {
  replica_.on_applied([this](const Replica::Change& change) {
    if (leading_) leading_->applied(change.command, change.effect);
    if (change.effect == machine::Effect::done) monitor_->applied(change.command);
    const std::uint64_t time_ms = machine().decisions().time_ms();
    History& history = *options_.leader.history;
    // A decision that does not count must not be shown. A forced rollback changes no decision, and happened.
    if (change.effect == machine::Effect::done || std::holds_alternative<txn::Force>(change.command))
      history.applied(change.at.index, time_ms, change.command, change.bytes);
    if (!machine().ended()) return;
    recent_sagas_.add(*machine().ended(), time_ms);
    history.ended(change.at.index, recent_sagas_.all().front());
  });
  replica_.on_adopted([this] {
    options_.leader.history->skipped_to(machine().applied().index, machine().decisions().time_ms());
  });
}

NodeCoordinator::~NodeCoordinator() = default;

void NodeCoordinator::wake(txn::Moment now) {
  node_->now(now);
  now_ = {.monotonic_ms = now.monotonic_ms, .wall_ms = node_->wall_ms()};
  if (leading_) leading_->now(now);
}

void NodeCoordinator::tick() {
  node_->tick();
  look_at_disk();
  monitor_->tick(now_);
  if (!leading_) return give_way();
  leading_->tick();
  for (const std::string& news : limit_watch_.look(leading_->limits(), now_.monotonic_ms)) warn_(news);
  for (const std::string& news : leading_->transactions().room_for_sagas().take_news()) warn_(news);
  keep_time();
}

void NodeCoordinator::look_at_disk() {
  const raft::Raft& raft = node_->raft();
  if (raft.ticks_without_write() == 0) disk_worked_at_ms_ = now_.monotonic_ms;
  const bool works = node_->refusal().empty() && !raft.disk_hangs();
  if (std::exchange(disk_works_, works) == works) return;
  disk_changed_({"disk", works, works ? "the disk works again" : check_disk().detail});
}

bool NodeCoordinator::turn() {
  do {
    follow_leadership();
    if (leading_) leading_->pump();
    node_->turn();
    follow_leadership();
  } while (leading_ && leading_->pump());
  return leading_ && leading_->has_more();
}

void NodeCoordinator::follow_leadership() {
  const raft::Leadership now = node_->raft().leadership();
  const bool leads = now.role == raft::Role::leader && !node_->stopped();
  if (leading_ && !(leads && now.term == leading_->term())) {
    // Callers may ask again as soon as they are told. As `leading_` is null by then, they learn who leads.
    const auto lost = std::exchange(leading_, nullptr);
    lost->end();
  }
  if (leading_ || !leads) return;
  const bool knows_all_before =
      machine().applied().term == now.term || VOW_INJECTED_BUG(answers_before_own_entry);
  if (!knows_all_before) return;

  if (!has_true_time(now.term)) return;

  VOW_CHECK(now.term.value() <= txn::Xid::term_max, "term {} does not fit an xid", now.term.value());
  ++leaderships_;
  const auto propose = [this](Payload command) { this->propose(std::move(command)); };
  leading_ = std::make_unique<Leader>(options_.leader, now.term, now_, machine(), recent_, propose,
                                      Random(random_.next()));
  const NodeId self = node_->self();
  if (options_.own_addresses != MemberAddresses()) described(self, options_.own_addresses);
}

// A term's clock begins no lower than the last stamp in the log. If that stamp is far in the future, it comes
// from a wrong clock, and the log's time is set back first. A node that is not sure of the time continues
// from the stamp.
bool NodeCoordinator::has_true_time(Term term) {
  constexpr std::uint64_t ahead_ms_max = 3'600'000;
  const std::uint64_t last_ms = machine().decisions().time_ms();
  if (!node_->knows_time()) return false;
  now_.wall_ms = node_->wall_ms();  // others may have told theirs since this turn began
  if (now_.wall_ms > txn::Xid::clock_ms_max) return false;
  if (last_ms <= now_.wall_ms + ahead_ms_max) return true;
  const bool may_set = node_->is_sure_of_time() || last_ms > txn::Xid::clock_ms_max;
  if (!may_set) return last_ms <= txn::Xid::clock_ms_max;
  if (std::exchange(time_set_in_, term) == term) return false;
  node_->submit(Payload(machine::encode(txn::SetTime{now_.wall_ms})),
                [this](const node::CommandResult&) { time_set_in_ = Term(); });
  return false;
}

// This node may be Raft's leader but unable to begin: its clock cannot be right, or the members do not report
// theirs. Another node may be able to.
void NodeCoordinator::give_way() {
  constexpr std::uint64_t patience_ms = 5'000;
  if (node_->raft().leadership().role != raft::Role::leader) {
    followed_at_ms_ = now_.monotonic_ms;
  } else if (now_.monotonic_ms >= followed_at_ms_ + patience_ms) {
    hand_over();
  }
}

void NodeCoordinator::propose(Payload command) {
  node_->submit(command, [this, nth = leaderships_, command](const node::CommandResult& result) {
    // If it is done, applied() was told. If it is unknown, the leadership is lost. Refused means that the
    // node has no room for it now. A decision is never withdrawn, so it is proposed again.
    if (result.outcome == node::Outcome::refused && leading_ && leaderships_ == nth)
      leading_->refused(command);
  });
}

void NodeCoordinator::described(NodeId node, const MemberAddresses& addresses) {
  if (!leading_) return;
  const auto known = machine().members().find(node);
  if (known != machine().members().end() && known->second == addresses) return;
  propose(Payload(machine::encode(machine::Describe{node, addresses})));
}

// Deadlines are judged by a clock that cannot jump. If it has drifted too far from the true time, this node
// should not go on leading. The same holds if the machine's own clock is wrong: the node then has the true
// time only as long as it hears the other members.
void NodeCoordinator::keep_time() {
  if (leading_->clock_is_off() || node_->clock_astray_ms(node_->self())) hand_over();
}

bool NodeCoordinator::hand_over() {
  constexpr std::uint64_t between_ms = 1'000;
  const raft::Status status = node_->raft().status();
  const raft::FollowerStatus* best = nullptr;
  for (const raft::FollowerStatus& follower : status.followers) {
    const bool may_lead = follower.active && status.configuration.is_voter(follower.node) &&
                          !node_->clock_astray_ms(follower.node);
    if (may_lead && (best == nullptr || follower.match > best->match)) best = &follower;
  }
  if (best == nullptr) return false;
  // A transfer that does not succeed ends by itself.
  if (handed_over_at_ms_ == 0 || now_.monotonic_ms >= handed_over_at_ms_ + between_ms) {
    handed_over_at_ms_ = now_.monotonic_ms;
    (void)node_->transfer_leadership(best->node);
  }
  return true;
}

bool NodeCoordinator::drain() {
  draining_ = true;
  if (!leading_) return false;
  // Calls that wait for branches do not count: they are told the decision when the leadership ends.
  return hand_over() || leading_->transactions().open().count(txn::State::deciding) > 0;
}

// --- what clients ask

txn::Answer NodeCoordinator::answer_as_follower(const txn::Xid& xid,
                                                const std::optional<txn::Preparation>& of) const {
  return txn::answer_without_leading(xid, of, machine().decisions(), machine().applied().term);
}

Problem NodeCoordinator::not_leading() const {
  if (draining_) return {Problem::Code::not_ready, "this node is shutting down; ask another", {}};
  const std::string leader = this->leader().client;
  if (!leader.empty()) {
    return {Problem::Code::ask_leader, fmt::format("this node does not lead; the node at {} does", leader),
            leader};
  }
  return {Problem::Code::not_ready,
          "no node is known to lead at this moment: an election takes a second or two, if a majority is up",
          {}};
}

MemberAddresses NodeCoordinator::leader() const {
  const auto at = machine().members().find(node_->raft().leadership().leader);
  return at == machine().members().end() ? MemberAddresses() : at->second;
}

Result<SessionOpened, Problem> NodeCoordinator::open_session(const OpenSession& request) {
  if (!leading_ || draining_) return Failure{not_leading()};
  return leading_->open_session(request);
}

void NodeCoordinator::cut_off(txn::SessionNumber session, std::uint64_t over) {
  if (leading_) leading_->cut_off(session, over);
}

void NodeCoordinator::close_session(txn::SessionNumber session) {
  if (leading_) leading_->close_session(session);
}

void NodeCoordinator::poll(const Poll& poll, PollDone done) {
  if (!leading_) return done(Failure{not_leading()});
  leading_->poll(poll, std::move(done));
}

void NodeCoordinator::report(txn::SessionNumber session, const Report& report) {
  if (leading_) leading_->report(session, report);
}

Result<wire::Deadlocks, Problem> NodeCoordinator::find_deadlocks(txn::SessionNumber session,
                                                                 std::vector<wire::Wait> waits) {
  if (!leading_) return Failure{not_leading()};
  return leading_->find_deadlocks(session, std::move(waits));
}

// A follower may not know yet of sagas that have begun.
Result<wire::Sagas, Problem> NodeCoordinator::running(const wire::Sagas& among) const {
  if (!leading_) return Failure{not_leading()};
  wire::Sagas found;
  for (const std::string& each : among.xids) {
    const auto xid = txn::parse_xid(each);
    if (xid && machine().sagas().has_any_of(*xid)) found.xids.push_back(each);
  }
  return found;
}

Result<Begun, Problem> NodeCoordinator::begin(std::uint32_t timeout_s) {
  if (!leading_ || draining_) return Failure{not_leading()};
  return leading_->transactions().begin(timeout_s);
}

txn::Answer NodeCoordinator::enlist(const txn::Enlistment& enlistment) {
  if (leading_) return leading_->transactions().enlist(enlistment);
  const txn::Answer answer = answer_as_follower(enlistment.xid, std::nullopt);
  // Only the leader may know with which enlistments it was committed.
  return answer.verdict == txn::Verdict::committed ? txn::Answer{txn::Verdict::ask_leader} : answer;
}

txn::Answer NodeCoordinator::vote(const txn::Vote& vote) {
  return leading_ ? leading_->transactions().vote(vote) : answer_as_follower(vote.xid, vote.preparation);
}

void NodeCoordinator::commit(Commit commit, AnswerDone done) {
  if (leading_ && !machine().locks().requests_of(commit.xid).empty()) done = once_confirmed(std::move(done));
  if (leading_) return leading_->transactions().commit(std::move(commit), std::move(done));
  // Only the leader hears when the branches are done.
  const txn::Decision* decision = machine().decisions().find(commit.xid);
  const bool waits = commit.wait_finished_ms > 0 && decision != nullptr && !decision->is_finished();
  done(waits ? txn::Answer{txn::Verdict::ask_leader} : answer_as_follower(commit.xid, std::nullopt));
}

void NodeCoordinator::rollback(Rollback rollback, AnswerDone done) {
  if (!leading_) return done(answer_as_follower(rollback.xid, std::nullopt));
  leading_->transactions().rollback(std::move(rollback), std::move(done));
}

txn::Answer NodeCoordinator::outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& of,
                                     txn::Asker asker) {
  return leading_ ? leading_->transactions().outcome(xid, of, asker) : answer_as_follower(xid, of);
}

void NodeCoordinator::check_invariants() const {
  machine().check_invariants();
  if (leading_) leading_->check_invariants();
}

}  // namespace vow::services
