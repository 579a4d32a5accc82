// The transactions of one leader's term, in its memory: who voted, and who must still be told. The table is
// created empty when the term's first entry is applied, and is lost with the leadership. PURE.
//
//            commit; all that it names have voted          applied             all have confirmed
//   open ───────────────────────────────────▶ deciding ──────────────▶ committing ──────────────▶ (gone)
//    │ │                                          ▲
//    │ │ commit; a named branch is                │ the last awaited vote
//    │ │ enlisted, and has not voted              │
//    │ └────────────────────▶ preparing ──────────┘
//    │                            │
//    │ rollback, deadline, refusal, or a branch that voted is not named
//    ▼                            │
//   rolling_back ◀────────────────┴── also from deciding: it was a step of a saga, which did not want it any more
//    │ all that were prepared have confirmed
//    ▼
//   rolled_back ──deadline──▶ (gone; from the deadline on a commit is refused anyway)
//
//   state        performed by             what holds
//   open         vote(), enlist()         nothing is proposed; no commit was asked for
//   preparing    commit()                 the set of preparations is fixed; nothing enlists any more; only the
//                                         votes of its enlisted branches are awaited
//   deciding     commit(), vote()         exactly one Decide is proposed, and it holds exactly `branches`; only
//                                         its own refusal, once applied, leads to rolling_back
//   committing   decided()                the decision is applied; each branch is commanded until it confirms
//   rolling_back abort() and its callers  no Decide that counts was ever proposed in this term; none will be
//   rolled_back  confirm()                as rolling_back; nothing is left to be undone
//
// Transactions in rolling_back and rolled_back are *marks*: they are kept until the deadline and the last
// confirmation, and never evicted. They are dropped no earlier than is_past() refuses by deadline. If no
// process is there to confirm, the leader does not wait for ever (look_round).
//
// A session that has more marks than there is room left for, and more than its share, is *ended through* that
// moment: every transaction that it had begun by then, and in which nobody has voted, is rolled back. One
// number then replaces its marks, for as long as any of them would have been kept. So no client can fill the
// table with transactions that it rolls back, and nobody is refused for want of room for marks.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "coordinator/common/base/slot_map.h"
#include "coordinator/common/types/verdict.h"
#include "coordinator/state/txn/decisions.h"

namespace vow::txn {

enum class State : std::uint8_t { open, preparing, deciding, committing, rolling_back, rolled_back };
[[nodiscard]] std::string_view name(State state);

enum class Ballot : std::uint8_t { prepared = 1, read_only = 2, refused = 3 };

struct Vote {
  Xid xid;
  Preparation preparation;
  std::string resource;
  Ballot ballot = Ballot::prepared;
  SessionNumber session;         // who voted, and may hold the connection; 0: nobody that polls
  std::uint64_t enlistment = 0;  // for an enlisted branch: the number of its enlistment
};

// A branch that several calls share: it votes when commit asks it to.
struct Enlistment {
  Xid xid;
  BranchName branch;
  std::string resource;
  SessionNumber session;
  std::uint64_t enlistment = 0;  // drawn by the instance that holds it; another number is another attempt
};

// What one branch is to be told; or, since they reach participants in the same way, that a step of a saga is to be done or undone.
enum class Action : std::uint8_t { prepare = 1, commit = 2, rollback = 3, do_step = 4, undo_step = 5 };
[[nodiscard]] std::string_view name(Action action);
[[nodiscard]] constexpr bool is_of_saga(Action action) { return action >= Action::do_step; }

struct Instruction {
  Action action = Action::commit;
  Xid xid;
  Preparation preparation;  // prepare: without a nonce
  std::string resource;
  SessionNumber session;  // who voted or enlisted
};

// Who asks about an outcome.
enum class Asker : std::uint8_t {
  involved,  // a branch with prepared state, or the initiator ending its transaction: settles what is unseen
  watcher,   // anyone else: settles nothing
};

struct OpenOptions {
  // Sessions share the next four: share_of().
  std::size_t open_max = 200'000;           // open, preparing, deciding
  std::size_t marks_max = 1'000'000;        // rolling_back and rolled_back
  std::size_t decisions_max = 20'000'000;   // on record; finished ones until their deadline and a grace
  std::size_t undelivered_max = 4'000'000;  // committing
  std::size_t branches_max = 256;
  std::size_t resources_max = 65'536;
  std::uint32_t timeout_s_max = 24 * 3600;
  std::uint64_t ahead_ms_max = 5'000;  // how far in the future a transaction may begin
  // How long after its deadline a rollback waits for a process that can carry it out.
  std::uint64_t unserved_ms_max = 60'000;
};

// When something happened to a transaction, for people. It counts from the transaction's beginning, to be small.
class EventTime {
 public:
  EventTime() = default;
  EventTime(const Xid& of, std::uint64_t now_ms)
      : after_ms_(static_cast<std::uint32_t>(
            std::min<std::uint64_t>(now_ms - std::min(now_ms, of.begin_ms), unknown))) {}
  // 0: it is not known.
  [[nodiscard]] std::uint64_t ms(const Xid& of) const {
    return after_ms_ == unknown ? 0 : of.begin_ms + after_ms_;
  }

 private:
  static constexpr std::uint32_t unknown = ~std::uint32_t{0};
  std::uint32_t after_ms_ = unknown;
};

struct OpenBranch {
  enum class Standing : std::uint8_t {
    enlisted,   // several calls share it; its vote is still to come
    preparing,  // as enlisted, and it has been told to prepare
    prepared,
    read_only,
    refused,
    finished,  // has confirmed its commit or rollback
  };
  Preparation preparation;
  std::string resource;
  SessionNumber session;
  std::uint64_t enlistment = 0;
  Standing standing = Standing::prepared;
  EventTime voted{};
  EventTime confirmed{};

  [[nodiscard]] bool awaits_vote() const {
    return standing == Standing::enlisted || standing == Standing::preparing;
  }
  // It has work that must be committed or rolled back.
  [[nodiscard]] bool holds_work() const { return awaits_vote() || standing == Standing::prepared; }
};

// A transaction has an outcome, or its last branch has finished. Somebody may be waiting for this.
struct Settled {
  Xid xid;
  Answer answer;
  bool finished = false;                  // no branch is left that will confirm
  std::vector<OpenBranch> branches = {};  // if finished: its branches
  EventTime decided{};
};

struct Transaction {
  State state = State::open;
  Reason reason = Reason::none;  // rolling_back, rolled_back: why
  bool is_of_saga = false;  // begins sagas, or is a step of one: it needs a decision, even without a branch
  EventTime decided{};
  std::vector<OpenBranch> branches;

  void clear() {
    state = State::open;
    reason = Reason::none;
    is_of_saga = false;
    decided = {};
    branches.clear();
  }
  // How many branches have not confirmed the outcome yet. Before there is one, how many will have to.
  [[nodiscard]] std::uint32_t unfinished() const;
  [[nodiscard]] bool names(const Preparation& preparation) const;
  [[nodiscard]] bool awaits_votes() const;
};

class OpenTransactions {
 public:
  OpenTransactions(const OpenOptions& options, Term own_term, const Decisions& decisions)
      : options_(options), own_term_(own_term), decisions_(decisions) {}

  // The time of the events that follow. It is shown to people, and decides nothing.
  void set_event_time(std::uint64_t now_ms) { event_ms_ = now_ms; }

  // These calls answer at once. commit() answers `pending` while the decision is on its way, and a Settled
  // then reports the outcome. `now_ms` is the time of the term clock.
  [[nodiscard]] Answer vote(const Vote& vote, std::uint64_t now_ms);
  [[nodiscard]] Answer enlist(const Enlistment& enlistment, std::uint64_t now_ms);
  [[nodiscard]] Answer commit(const Xid& xid, std::vector<Preparation> named, std::uint64_t now_ms,
                              bool is_of_saga = false);
  [[nodiscard]] Answer rollback(const Xid& xid, std::uint64_t now_ms);
  // The outcome of a transaction, or of one preparation in it.
  [[nodiscard]] Answer outcome(const Xid& xid, const std::optional<Preparation>& of, Asker asker,
                               std::uint64_t now_ms);
  // The branch has durably done what the outcome requires. Repeated and unknown confirmations are ignored.
  void confirm(const Xid& xid, const Preparation& preparation, Action action);
  // The Decide that was proposed is applied.
  void decided(const Xid& xid);
  // The Decide that was proposed is applied, and counts for nothing.
  void refused(const Xid& xid);
  // Takes up a decision of an earlier term that no new leader has finished yet.
  void resume(const Decision& decision);
  // A record by which an operator ended the branch was applied. The branch counts as confirmed.
  void force(const Xid& xid, const BranchName& branch);
  // Deals with deadlines that have passed.
  void tick(std::uint64_t now_ms);
  // Looks through the table, a part at each call, for what tick() does not see: deadlines that were far away,
  // marks that are not needed any more because their session was ended, and rollbacks that are long past
  // their deadline and that no process is there to carry out. A process that comes back with such a branch
  // asks for the outcome, and can be answered without a mark.
  using IsReachable = std::function<bool(const OpenBranch&)>;
  void look_round(std::uint64_t now_ms, const IsReachable& is_reachable);
  // All sessions of this term up to `last` have been opened.
  void sessions_opened(SessionNumber last) { last_session_ = nth_of(last); }

  struct Output {
    std::vector<Decide> propose;  // stamped; to be replicated at once
    std::vector<Instruction> instruct;
    std::vector<Settled> settled;
    std::vector<Xid> finished;  // to be written in a Finish record later
    [[nodiscard]] bool empty() const {
      return propose.empty() && instruct.empty() && settled.empty() && finished.empty();
    }
  };
  [[nodiscard]] Output take_output() { return std::exchange(output_, {}); }
  [[nodiscard]] bool has_output() const { return !output_.empty(); }

  [[nodiscard]] const Transaction* find(const Xid& xid) const;
  [[nodiscard]] std::size_t count(State state) const { return counts_[static_cast<std::size_t>(state)]; }
  [[nodiscard]] std::size_t undecided() const {
    return count(State::open) + count(State::preparing) + count(State::deciding);
  }
  [[nodiscard]] std::size_t marks() const { return count(State::rolling_back) + count(State::rolled_back); }
  // The session was ended through a moment after the transaction began. For a transaction that is in the
  // table, this says nothing about the outcome.
  [[nodiscard]] bool is_ended_with_session(const Xid& xid) const;
  [[nodiscard]] std::size_t size() const { return table_.size(); }
  // For lists, which read the table a part at a time.
  [[nodiscard]] std::size_t parts() const { return table_.parts(); }
  template <class Each>  // (Xid, Transaction)
  void for_each_in(std::size_t part, Each each) const {
    table_.for_each_in(part, each);
  }
  [[nodiscard]] Term own_term() const { return own_term_; }
  void check_invariants() const;

  // The refusal, if such a transaction cannot exist yet.
  [[nodiscard]] std::optional<Answer> untimely(const Xid& xid, std::uint64_t now_ms) const;

 private:
  // The refusal of a transaction that was never heard of, if there is a reason for one.
  [[nodiscard]] std::optional<Answer> objection(const Xid& xid, std::uint64_t now_ms) const;
  [[nodiscard]] std::optional<Answer> objection(const std::string& resource) const;
  // How much of a limit one session may use: as much as it leaves for the others, and its share even if
  // others have left it nothing.
  [[nodiscard]] std::size_t share_of(std::size_t max, std::size_t used) const;
  // Its decision would put more names of resources on record than are allowed.
  [[nodiscard]] bool has_too_many_names(const Transaction& transaction) const;
  // A decision, proposed or on record, includes the work that was done under this enlistment.
  [[nodiscard]] bool is_settled_with(const Enlistment& enlistment) const;
  // The answer if it is the same whoever asks: the outcome is final or on its way, or another node knows it.
  // None for open and unseen transactions.
  [[nodiscard]] std::optional<Answer> known_of(const Xid& xid, const std::optional<Preparation>& of) const;
  [[nodiscard]] Answer of_decision(const Xid& xid, const Decision* decision,
                                   const std::optional<Preparation>& of) const;
  [[nodiscard]] static bool is_past(const Xid& xid, std::uint64_t now_ms) {
    return now_ms >= xid.deadline_ms();
  }

  Transaction& add(const Xid& xid, State state);
  void move(const Xid& xid, Transaction& transaction, State to);
  void erase(const Xid& xid, Transaction& transaction);
  void count_in(const Xid& xid, State state);
  void count_out(const Xid& xid, State state);
  void notice_deadline(const Xid& xid, Transaction& transaction);
  void bound_marks(std::uint64_t now_ms);
  [[nodiscard]] bool is_due(const Xid& xid, const Transaction& transaction, std::uint64_t now_ms,
                            const IsReachable& is_reachable) const;
  Answer mark(const Xid& xid, Reason reason, std::uint64_t now_ms);
  Answer vote_again(const Vote& vote, Transaction& transaction, OpenBranch& branch, std::uint64_t now_ms);
  void vote_first(const Vote& vote, Transaction& transaction) const;
  // How a transaction ends.
  Answer abort(const Xid& xid, Transaction& transaction, Reason reason);
  Answer decide(const Xid& xid, Transaction& transaction, std::uint64_t now_ms);
  void prepare(const Xid& xid, Transaction& transaction);
  void instruct(Action action, const Xid& xid, const OpenBranch& branch);
  void finish_if_done(const Xid& xid, Transaction& transaction);
  void settle(const Xid& xid, const Transaction& transaction, const Answer& answer,
              std::optional<std::vector<OpenBranch>> finished = {});

  OpenOptions options_;
  Term own_term_;
  const Decisions& decisions_;
  std::uint32_t last_session_ = 0;
  std::uint64_t event_ms_ = 0;
  SlotMap<Xid, Transaction> table_;
  std::array<std::size_t, 6> counts_{};
  std::size_t branches_ending_ = 0;  // of all transactions that are being prepared or decided
  struct OfSession {
    std::size_t undecided = 0;
    std::size_t marks = 0;
    std::size_t committing = 0;
    bool operator==(const OfSession&) const = default;
  };
  std::unordered_map<std::uint32_t, OfSession> sessions_;              // those that have any of them
  std::unordered_map<std::uint32_t, std::uint64_t> ended_through_ms_;  // by session
  // Transactions by the time at which their deadlines pass, in steps of due_step_ms; each is in the step
  // after its deadline. It stays there even if it ends earlier, so long timeouts are left to look_round().
  static constexpr std::uint64_t due_step_ms = 64;
  static constexpr std::uint32_t due_timeout_s_max = 900;
  std::map<std::uint64_t, std::vector<Xid>> due_;
  std::uint64_t due_through_ = 0;  // the last step that was taken
  std::size_t next_part_ = 0;      // the part of the table that is looked through next
  Output output_;
};

}  // namespace vow::txn
