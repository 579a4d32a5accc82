// Request handlers of TxnService.
#include "coordinator/service/txn/txn_service.h"

#include <utility>

#include <fmt/format.h>

namespace vow::services {
namespace {

constexpr txn::Answer backlog_full{txn::Verdict::overloaded, txn::Reason::backlog_full};

// Wraps the response to the commit of a transaction that has locks. A read-only transaction writes no record, which
// would prove that this node is still the leader. A newer leader may have granted the locks to another client while
// the transaction was reading.
AnswerDone confirm_leadership(node::Node& node, AnswerDone done) {
  return [&node, done = std::move(done)](const txn::Answer& answer) {
    if (answer.verdict != txn::Verdict::nothing_to_commit) return done(answer);
    node.read([done, answer](std::optional<raft::Refusal> refused) {
      done(refused ? txn::Answer{txn::Verdict::unknown} : answer);
    });
  };
}

}  // namespace

TxnService::TxnService(const TransactionsOptions& options, LeaderContext& leader)
    : options_(options),
      leader_(leader),
      recent_(leader.local.recent_transactions),
      table_(options.open, leader.term, leader.machine.decisions()),
      room_(options.saga_bytes_max),
      own_session_(leader.next_session()) {
  time_passed();
  session_opened(own_session_);
}

void TxnService::session_opened(txn::SessionNumber session) {
  table_.sessions_opened(txn::session_number(leader_.term, static_cast<std::uint32_t>(session.value())));
}

Result<Begun, Problem> TxnService::begin(std::uint32_t timeout_s) {
  if (leader_.local.draining) return Failure{leader_.local.not_leading()};
  if (timeout_s == 0) timeout_s = options_.timeout_s_default;
  if (timeout_s > options_.open.timeout_s_max) {
    return reject(Code::invalid,
                  fmt::format("the transaction timeout must be at most {} s (transactions.timeout_max), got {} s",
                              options_.open.timeout_s_max, timeout_s));
  }
  // Callers of begin() share this session. Rotating it every second limits the effect of one caller on the
  // others.
  const std::uint64_t second = leader_.clock_ms() / 1'000;
  if (own_sequence_ == txn::Xid::sequence_max || std::exchange(own_second_, second) != second) {
    if (!leader_.has_session_number_left())
      return reject(Code::overloaded, "the transaction IDs of this term are exhausted; retry later");
    own_session_ = leader_.next_session();
    session_opened(own_session_);
    own_sequence_ = 0;
  }
  txn::Xid xid;
  xid.cell = leader_.machine.decisions().cell();
  xid.incarnation = leader_.machine.decisions().incarnation();
  xid.term = static_cast<std::uint32_t>(leader_.term.value());
  xid.begin_ms = leader_.clock_ms();
  xid.timeout_s = timeout_s;
  xid.session = static_cast<std::uint32_t>(own_session_.value());
  xid.sequence = ++own_sequence_;
  return Begun{xid};
}

bool TxnService::is_overloaded(const txn::Xid& xid, const std::string& resource) const {
  return leader_.delivery.is_overloaded(resource) && is_open_or_new(xid);
}

bool TxnService::is_open_or_new(const txn::Xid& xid) const {
  // Overload applies only to a transaction that can still gain branches. A finished one, or one of another
  // term, gets its outcome.
  if (xid.decided_in() != leader_.term) return false;
  const txn::Transaction* transaction = table_.find(xid);
  return transaction == nullptr ? leader_.machine.decisions().find(xid) == nullptr
                                : transaction->state == txn::State::open;
}

txn::Answer TxnService::counted(const txn::Answer& answer) {
  if (answer.verdict == txn::Verdict::overloaded) leader_.count_refusal(txn::setting_of(answer.reason));
  return answer;
}

txn::Answer TxnService::enlist(const txn::Enlistment& enlistment) {
  if (enlistment.branch.is_saga_step()) return {txn::Verdict::invalid, txn::Reason::name_of_a_step};
  if (is_overloaded(enlistment.xid, enlistment.resource)) return counted(backlog_full);
  return counted(table_.enlist(enlistment, leader_.clock_ms()));
}

txn::Answer TxnService::vote(const txn::Vote& vote) {
  ++counters_.votes;
  if (vote.preparation.branch.is_saga_step()) return {txn::Verdict::invalid, txn::Reason::name_of_a_step};
  if (vote.ballot == txn::Ballot::prepared && is_overloaded(vote.xid, vote.resource))
    return counted(backlog_full);
  return counted(table_.vote(vote, leader_.clock_ms()));
}

void TxnService::commit(Commit commit, AnswerDone done) {
  const txn::Xid xid = commit.xid;
  if (!leader_.machine.locks().requests_of(xid).empty())
    done = confirm_leadership(leader_.node, std::move(done));
  resume(xid);
  const bool begins_sagas = !commit.sagas.empty();
  if (begins_sagas && is_open_or_new(xid) && room_.refuses(commit.sagas, xid, leader_.machine.sagas()))
    return done(counted({txn::Verdict::overloaded, txn::Reason::too_many_sagas}));
  const bool is_of_saga = begins_sagas || commit.step;
  const bool may_be_told = (is_of_saga || !commit.name.empty()) && is_open_or_new(xid);
  const txn::Answer answer =
      counted(table_.commit(xid, std::move(commit.named), leader_.clock_ms(), is_of_saga));
  if (may_be_told)
    keep_told(xid, {std::move(commit.name), {}, std::move(commit.sagas), std::move(commit.step)});
  const bool waits = commit.wait_finished_ms > 0;
  const bool goes_on = answer.verdict == txn::Verdict::pending ||
                       (waits && answer.verdict == txn::Verdict::committed && answer.unfinished > 0);
  if (!goes_on) return done(answer);
  const auto patience =
      waits ? std::optional(leader_.monotonic_ms() + commit.wait_finished_ms) : std::nullopt;
  waiters_.add(xid, waits ? Waiters::Until::committed : Waiters::Until::decided, patience, std::move(done));
}

void TxnService::rollback(Rollback rollback, AnswerDone done) {
  const txn::Xid xid = rollback.xid;
  resume(xid);
  const bool may_be_told = !(rollback.name.empty() && rollback.why.empty()) && is_open_or_new(xid);
  const txn::Answer answer = counted(table_.rollback(xid, leader_.clock_ms()));
  if (may_be_told) keep_told(xid, {std::move(rollback.name), std::move(rollback.why), {}, {}});
  const bool goes_on =
      rollback.wait_finished_ms > 0 && answer.verdict == txn::Verdict::rolled_back && answer.unfinished > 0;
  if (!goes_on) return done(answer);
  waiters_.add(xid, Waiters::Until::undone, leader_.monotonic_ms() + rollback.wait_finished_ms,
               std::move(done));
}

// Saves the details only if the request changed the transaction's state; otherwise nothing would remove them.
void TxnService::keep_told(const txn::Xid& xid, Told told) {
  const txn::Transaction* const transaction = table_.find(xid);
  if (transaction != nullptr && transaction->state != txn::State::open &&
      transaction->state != txn::State::committing)
    told_.try_emplace(xid, std::move(told));
}

txn::Answer TxnService::outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& of,
                                txn::Asker asker) {
  resume(xid);
  const txn::Answer answer = counted(table_.outcome(xid, of, asker, leader_.clock_ms()));
  if (answer.verdict != txn::Verdict::forgotten || !of) return answer;
  // The decision has been compacted, but this node may still have it cached.
  const auto remembered = recent_.committed_with(xid, *of);
  if (!remembered) return answer;
  return *remembered ? txn::Answer{txn::Verdict::committed}
                     : txn::Answer{txn::Verdict::rolled_back, txn::Reason::another_preparation};
}

txn::Answer TxnService::look(const txn::Xid& xid) {
  resume(xid);
  return table_.outcome(xid, std::nullopt, txn::Asker::watcher, leader_.clock_ms());
}

bool TxnService::is_open(const txn::Xid& xid) {
  return look(xid).verdict == txn::Verdict::open && xid.timeout_s <= options_.open.timeout_s_max &&
         !table_.untimely(xid, leader_.clock_ms());
}

std::vector<Limit> TxnService::limits() const {
  return {
      {"transactions.decisions_max", leader_.machine.decisions().size(), options_.open.decisions_max},
      {"transactions.open_max", table_.undecided(), options_.open.open_max},
      {"transactions.resources_max", leader_.machine.decisions().resources().size(),
       options_.open.resources_max},
      {"sagas.bytes_max", leader_.machine.sagas().bytes(), options_.saga_bytes_max},
      {"transactions.undelivered_max", table_.count(txn::State::committing), options_.open.undelivered_max}};
}

}  // namespace vow::services
