// The calls that clients, participants and operators make to a coordinator, by Thrift and by HTTP.
// Connections are opened only by them, never by the coordinator: they fetch what it wants of them by poll().
//
// Thrift: the framed binary protocol. Many calls may be in flight in one connection; answers come in any
// order, each with the seqid of its call. HTTP: JSON with the same fields, for calls with the annotation
// `http`. Fields whose names stand in the path are taken from there, and the others of a GET from the query.
//
// The annotations say what is checked, by Thrift and by HTTP alike. docs/openapi.json is made from them:
//
//   min, max   of a number, or of a text's bytes; in a list, of each element. A number is never negative
//   count      how many elements a list may have
//   check      what a text must be: xid, saga, branch, node, address, name, state. See CHECKS in interface.py
//   text       in JSON the number is a text, since it may exceed 2^53
//   json       the text is JSON itself: in requests by HTTP it stands there as it is
//   role       who makes the call: initiator, participant, operator
//   again      "harmless": the call may simply be repeated if there is no answer
//   leader_only  any other node rejects the call with ask_leader, or with not_ready if it knows no leader
//
// A field must be there, unless it has a default or is optional.
//
// The rules by which this file grows, so that old and new programs can always talk to each other:
//   - The number of a field or an enumerator is never used for anything else, not even after it is retired. A
//     retired one stays as a comment in its place.
//   - A new field is optional, or has a default with which everything is as before. Types never change.
//   - Readers skip fields that they do not know, but HTTP refuses them. A client takes an unknown verdict for
//     `unknown`, and an unknown problem for `not_ready`, and asks again. A server refuses an unknown ballot
//     or action.
//   - Every participant knows the actions of today. A new one is sent only to sessions that have announced
//     it, in a new field of OpenSession.
//   - A new call has a new name. An older server answers it with Thrift's UNKNOWN_METHOD, and keeps the
//     connection open.
//
// Lists hold at most 10,000 elements, and a frame 1 MiB, unless the server is configured otherwise.
namespace cpp vow.wire
namespace * vow.wire

/** What is known of a transaction, or became of a request about it. */
enum Verdict {
  committed = 1,
  rolled_back = 2,
  nothing_to_commit = 3,
  forgotten = 4,
  taken = 5,
  pending = 6,
  open = 7,
  unknown = 8,
  ask_leader = 9,
  not_ours = 10,
  overloaded = 11,
  invalid = 12,
}

/** Why. One that is not known is no reason to act differently. */
enum Reason {
  none = 0,
  asked = 1,
  past_deadline = 2,
  vote_refused = 3,
  vote_missing = 4,
  vote_not_named = 5,
  vote_differs = 6,
  outcome_asked = 7,
  earlier_term = 8,
  enlistment_differs = 9,
  another_preparation = 10,
  voted_after_commit = 11,
  only_read = 12,
  only_bit_left = 13,
  too_many_rolled_back = 14,
  step_not_wanted = 15,
  from_the_future = 20,
  timeout_too_long = 21,
  session_unknown = 22,
  too_many_branches = 23,
  not_enlisted = 24,
  names_differ = 25,
  name_of_a_step = 26,
  too_many_open = 30,
  // 31 was too_many_marks
  too_many_undelivered = 32,
  too_many_resources = 33,
  backlog_full = 34,
  too_many_decisions = 35,
  too_many_sagas = 36,
  members_too_old = 37,
}

struct Answer {
  1: Verdict verdict = Verdict.unknown,
  2: Reason reason = Reason.none,
  /** Branches that have not confirmed the end yet. */
  3: i32 unfinished = 0,
  /** invalid: what is wrong with the request. Nothing has changed. */
  4: optional string why,
  /** ask_leader: where clients reach the leader, if that is known. */
  5: optional string leader,
}

enum ProblemCode {
  ask_leader = 1,
  not_ready = 2,
  overloaded = 3,
  invalid = 4,
  no_session = 5,
  not_found = 6,
  unknown = 7,
}

/** Why a request was not carried out. Nothing has happened, but for `unknown`. */
exception Problem {
  1: ProblemCode code = ProblemCode.not_ready,
  2: string why = "",
  /** Where clients reach the leader, if that is known and of use. */
  3: optional string leader,
  /** Likewise, by HTTP. */
  4: optional string leader_http,
}

struct Done {
}

/** Exactly one preparing of one branch. */
struct Preparation {
  /** The branch's name within its transaction. */
  1: string branch (check = "branch"),
  /** Another one at each preparing of a branch. 0: it is not prepared yet. */
  2: i64 nonce (max = "1099511627775"),
}

// --- transactions

struct Begin {
  /** After so long nothing can commit it any more. */
  1: i32 timeout_s (min = "1", max = "262143"),
}

struct Begun {
  1: string xid,
}

enum Ballot {
  prepared = 1,
  read_only = 2,
  refused = 3,
}

struct Vote {
  1: string xid (check = "xid"),
  2: string branch (check = "branch"),
  3: i64 nonce (min = "1", max = "1099511627775"),
  /** Which instances of the participant can end the branch. */
  4: string resource (check = "name", max = "64"),
  5: Ballot ballot,
  /** Who votes, and may hold the connection; 0: nobody that polls. */
  6: i64 session = 0 (max = "72057594037927935", text = "true"),
  /** Of a branch that was enlisted: as it was then. */
  7: i64 enlistment = 0 (text = "true"),
}

/** A branch that several calls share: it votes when commit asks it to. */
struct Enlistment {
  1: string xid (check = "xid"),
  2: string branch (check = "branch"),
  3: string resource (check = "name", max = "64"),
  4: i64 session (max = "72057594037927935", text = "true"),
  /** Drawn at random. */
  5: i64 enlistment (text = "true"),
}

/** Work in steps that begins once its transaction is committed, and never otherwise. */
struct NewSaga {
  /** Its name and its steps: see docs/guide/sagas.md. */
  1: string saga (json = "true", max = "262144"),
  /** What its steps may refer to as $.input. It takes the place of the input that the saga itself has. */
  2: optional string input (json = "true", max = "65536"),
  /** The process that adds its steps as it goes, by the number in its session: if that is gone, the saga is undone. Without it, all steps are in the list. */
  3: optional i64 owner (min = "1", text = "true"),
}

/** A step of a saga that a transaction does or undoes, as a command has asked for it. */
struct StepOfSaga {
  /** Both as in the command. */
  1: string xid (check = "xid"),
  2: string branch (check = "branch"),
  3: bool undoes = false,
  /** What the step returns. */
  4: optional string output (json = "true", max = "65536"),
}

struct Commit {
  1: string xid (check = "xid"),
  /** All that must be committed, and nothing else. */
  2: list<Preparation> preparations (count = "10000"),
  /** Wait until every branch has confirmed, at most so long; 0: answer at the decision. */
  3: i32 wait_finished_ms = 0 (max = "3600000"),
  /** They have the transaction's xid: the second one "<xid>.1", and so on. */
  4: list<NewSaga> sagas = [] (count = "16"),
  /** What its program calls it, for people. The first 64 bytes are kept. */
  5: optional string name,
  /** The transaction does this. It is committed only if the saga still wants it, and so once, however often it is tried. */
  6: optional StepOfSaga step,
}

struct Rollback {
  1: string xid (check = "xid"),
  /** Wait until every branch has undone its work, at most so long. */
  2: i32 wait_finished_ms = 0 (max = "3600000"),
  /** What its program calls it, for people. The first 64 bytes are kept. */
  3: optional string name,
  /** Why it is rolled back, for people. The first 500 bytes are kept. */
  4: optional string why,
}

struct Question {
  1: string xid (check = "xid"),
  /** With nonce: of this preparation rather than of the transaction. */
  2: optional string branch (check = "branch"),
  3: optional i64 nonce (min = "1", max = "1099511627775"),
  /** The asker holds a branch of it, or began it: a transaction that nobody has heard of is then rolled back. */
  4: bool involved = false,
}

// --- participants

struct Served {
  1: string resource (check = "name", max = "64"),
  /** Its share of the work, among instances of the resource. */
  2: i32 weight = 1 (min = "1", max = "1000000"),
}

struct OpenSession {
  /** For people: "payments/7f3a@host". */
  1: string process (min = "1", max = "256"),
  /** Resources whose branches this process can end. None: it only begins transactions. */
  2: list<Served> serves = [] (count = "10000"),
  /** Steps of sagas that it can do and undo: "hotels/book". */
  3: list<string> steps = [] (count = "1000", check = "name", max = "1000"),
  /** Drawn by the process when it starts, and the same in all of its sessions. Needed only to run sagas. */
  4: optional i64 owner (min = "1", text = "true"),
}

/** What a client needs to make xids. */
struct SessionOpened {
  /** For all calls of this session. Its lower 28 bits go into xids. */
  1: i64 session = 0 (text = "true"),
  2: i64 cell = 0,
  3: i32 incarnation = 0,
  4: i64 term = 0,
  5: i64 clock_ms = 0,
  /** Of silence. */
  6: i64 expires_after_ms = 0,
  7: i64 timeout_s_max = 0,
}

struct CloseSession {
  1: i64 session (max = "72057594037927935", text = "true"),
}

enum Action {
  prepare = 1,
  commit = 2,
  rollback = 3,
  /** These two are sent only to sessions that have announced the step. */
  do_step = 4,
  undo_step = 5,
}

struct Poll {
  1: i64 session (max = "72057594037927935", text = "true"),
  2: i32 commands_max = 1000 (min = "1", max = "10000"),
  /** How long to wait for the first command. */
  3: i32 wait_ms = 20000 (max = "3600000"),
}

/** A step of a saga. Whoever does it keeps a record of it, under the saga and the branch, in the same local transaction:
 * of all attempts one takes effect, and none does once the step was refused or undone. */
struct StepToDo {
  1: string saga,
  2: string name,
  /** The same for both. */
  3: string input (json = "true"),
  /** It may report `refused`, and so promise that nothing of the step will ever happen. */
  4: bool may_refuse = false,
  /** undo_step may come later. */
  5: bool may_be_undone = false,
  /** undo_step: an operator has done the step by hand. So it is to be undone even if nobody has a record of it. */
  6: bool by_hand = false,
  /** undo_step: what the step returned. Without it, the coordinator does not know whether the step was done. */
  7: optional string output (json = "true"),
}

struct Command {
  1: Action action = Action.commit,
  2: string xid,
  /** To prepare: without a nonce. */
  3: Preparation preparation,
  /** Of a saga's step: who does it. */
  4: string resource,
  5: i32 attempt = 1,
  6: optional StepToDo step,
}

struct Polled {
  1: i64 clock_ms = 0,
  2: i64 term = 0,
  3: list<Command> commands = [],
}

struct Report {
  1: string xid (check = "xid"),
  2: Preparation preparation,
  3: Action action,
  /** Finished durably. */
  4: bool done,
  /** Not done: why. The first 1,000 bytes are kept. */
  5: optional string error,
  /** Not done, and this instance cannot: give it to another. */
  6: bool elsewhere = false,
  /** Of a saga's step: not done, and it never will be. */
  7: bool refused = false,
  /** Of a saga's step that is done. */
  8: optional string output (json = "true", max = "65536"),
}

struct Reports {
  1: i64 session (max = "72057594037927935", text = "true"),
  2: list<Report> reports (count = "10000"),
}

/** A transaction that waits for a lock in one resource, and has work in others. */
struct Wait {
  1: string xid (check = "xid"),
  /** When it was first begun, by the clock of sessions: a transaction that is run again keeps its age. */
  2: i64 begun_ms (min = "1"),
  3: list<string> works_in (count = "64", check = "name", max = "64"),
  4: string waits_in (check = "name", max = "64"),
  /** For people, if it is known: "the row of item with name = tea". */
  5: optional string row (max = "200"),
}

struct Waits {
  1: i64 session (max = "72057594037927935", text = "true"),
  /** All of this process: they replace those of the last call. */
  2: list<Wait> waits (count = "1000"),
}

/** A transaction that is to be rolled back and run again, to end a deadlock. */
struct Victim {
  1: string xid,
  /** The oldest of those that it stands in the way of. */
  2: string gives_way_to,
}

struct Deadlocks {
  1: list<Victim> victims = [],
}

/** Transactions with which sagas began. */
struct Sagas {
  1: list<string> xids (count = "10000", check = "xid"),
}

// --- operators

struct Nothing {
}

struct ListTransactions {
  /** Only those in this state. */
  1: optional string state (check = "state"),
  /** Only those with a branch on this resource. */
  2: optional string resource (check = "name", max = "64"),
  3: i32 limit = 100 (min = "1", max = "10000"),
  /** Leave out those that have ended. */
  4: bool unfinished = false,
  /** Of the unfinished ones, only those that began after this one: the next page. */
  5: optional string after (check = "xid"),
}

struct Transaction {
  1: string xid (check = "xid"),
}

struct BranchShown {
  1: string branch,
  2: i64 nonce,
  3: string resource,
  /** How far it is. */
  4: string standing,
  /** How often its participant was told to end it. */
  5: i64 attempts,
  6: string last_error,
  7: i64 next_attempt_in_ms,
  /** When it voted, and when it confirmed the outcome. 0: it has not, or this node did not lead then. */
  8: i64 voted_ms = 0,
  9: i64 confirmed_ms = 0,
}

/** An operator's word about a branch that could not finish. */
struct Forced {
  1: string branch,
  2: bool committed,
  3: i64 at_ms,
  4: string who,
  5: string why,
}

struct TransactionShown {
  1: string xid,
  2: string state,
  3: string reason,
  /** One sentence; empty: nothing. */
  4: string waiting_for,
  5: i64 begun_ms,
  6: i64 deadline_ms,
  /** 0: it has not ended, or this node does not remember when. */
  7: i64 ended_ms,
  8: list<BranchShown> branches,
  9: list<Forced> forced,
  /** What its program calls it, once that has been said: with the request to commit it or to roll it back. */
  10: string name,
  /** What whoever has asked for its rollback gave as the cause. */
  11: string why,
  /** When its outcome was settled. 0: it is not, or this node does not know when. */
  12: i64 decided_ms = 0,
}

struct Saga {
  1: string saga (check = "saga"),
}

struct ListSagas {
  /** running, compensating, done, compensated or forced. */
  1: optional string state (check = "name", max = "16"),
  /** As its list of steps has it. */
  2: optional string name (check = "name", max = "64"),
  3: i32 limit = 100 (min = "1", max = "10000"),
  /** Leave out those that have ended. */
  4: bool unfinished = false,
  /** Of the unfinished ones, only those that began after this one: the next page. */
  5: optional string after (check = "saga"),
}

struct StepShown {
  1: string name,
  /** Who does it. */
  2: string call,
  /** waiting: for other steps; due; at_work; done; doubtful: it may have happened, and has to be undone; undoing; undone; refused. */
  3: string state,
  /** Of this leader, at doing or undoing it. */
  4: i64 attempts,
  /** Of the last attempt, if that failed. */
  5: string last_error,
  6: i64 next_attempt_in_ms,
  /** Which process has it, if it is at work there. */
  7: string at,
  8: bool pivot,
  9: string output (json = "true"),
  /** When the attempt began that is not answered yet; 0: there is none. */
  10: i64 attempted_ms = 0,
}

/** What an operator has done to a saga. */
struct ActShown {
  1: string act,
  /** Of skip: which step. */
  2: string step,
  3: i64 at_ms,
  4: string who,
  5: string why,
}

/** What came of one attempt at a step, or at undoing it. */
struct AttemptShown {
  1: string step,
  2: bool undoes,
  /** Counted anew by each leader. */
  3: i64 nth,
  /** When it was answered. */
  4: i64 at_ms,
  5: i64 took_ms,
  /** done, refused, not_yet or error. */
  6: string came_to,
  /** Why it was refused or failed. */
  7: string text,
}

struct SagaShown {
  1: string saga,
  2: string name,
  3: string state,
  /** Why it has turned back. */
  4: string reason,
  /** One sentence; empty: nothing. */
  5: string waiting_for,
  6: i64 begun_ms,
  7: i64 deadline_ms,
  /** 0: it has not ended. */
  8: i64 ended_ms,
  9: string input (json = "true"),
  10: list<StepShown> steps,
  11: bool paused,
  12: list<ActShown> acts,
  /** Only in the history. */
  13: list<AttemptShown> attempts,
}

/** A step that a program adds to its saga. It waits for the one before it. */
struct AddStep {
  1: string saga (check = "saga"),
  /** How many steps there are before it. So a repeated call finds its step. */
  2: i32 place (min = "0", max = "199"),
  3: string name (check = "name", max = "64"),
  /** Who does it. */
  4: string call (min = "1", max = "2048"),
  /** Who undoes it, if that is a request by HTTP; "none": it has no effect. */
  5: optional string compensate (max = "2048"),
  6: optional string input (json = "true", max = "65536"),
  /** The last one, from which on nothing is undone. */
  7: bool pivot = false,
  /** Wait until it is done or the saga has turned back, at most so long. */
  8: i32 wait_ms = 0 (max = "3600000"),
}

struct EndSaga {
  1: string saga (check = "saga"),
  /** Why it is to be undone; without it, the saga is complete. */
  2: optional string undo (max = "500"),
}

struct AwaitSaga {
  1: string saga (check = "saga"),
  /** Wait until it has ended, at most so long. */
  2: i32 wait_ms = 0 (max = "3600000"),
}

/** How far a saga is. */
struct SagaStands {
  /** running, compensating, done, compensated or forced. */
  1: string state,
  /** Why it has turned back. */
  2: string reason,
  /** Of the step that was asked about, if it is done. */
  3: optional string output (json = "true"),
}

struct SagasShown {
  /** Who lists them. */
  1: string node,
  /** Only the leader knows of attempts. */
  2: bool leading,
  3: list<SagaShown> sagas,
}

enum SagaAct {
  pause = 1,
  resume = 2,
  turn_back = 3,
  skip = 4,
  /** Ends it as it is. */
  force = 5,
  /** Not on record. */
  try_again = 6,
}

struct ActOnSaga {
  1: string saga (check = "saga"),
  2: SagaAct act,
  /** Of skip: the step's name. */
  3: optional string step (check = "name", max = "64"),
  /** Of skip: what the steps behind it are to find. */
  4: optional string output (json = "true", max = "65536"),
  5: string who (min = "1", max = "128"),
  6: string why (min = "1", max = "1024"),
  /** Of skip: the step counts as undone, and not as done. So it must be in a saga that has turned back. */
  7: bool undone = false,
}

enum Kind {
  transaction = 1,
  saga = 2,
}

struct SearchHistory {
  /** A transaction's xid, or a saga's id. */
  1: optional string id (check = "saga"),
  /** Only these: transactions or sagas. */
  2: optional Kind kind,
  /** Only those of this name. */
  3: optional string name (max = "64"),
  /** Only those that ended so: committed, rolled_back, nothing_to_commit, forced; done, compensated. */
  4: optional string state (check = "name", max = "20"),
  /** Only those with a branch on this resource, or a step that it does. */
  5: optional string resource (check = "name", max = "64"),
  /** Only those in which this text occurs: in an error, a name, an input, an output. */
  6: optional string text (max = "200"),
  /** Only those that ended after this moment. */
  7: i64 since_ms = 0 (min = "0"),
  /** And before this one; 0: until now. */
  8: i64 until_ms = 0 (min = "0"),
  9: i32 limit = 100 (min = "1", max = "10000"),
}

/** A time of which something may be missing. */
struct Gap {
  1: i64 from_ms,
  2: i64 to_ms,
  /** The node was there and could not write, so what it alone knew is missing too. Else it has caught up by a snapshot, and others know. */
  3: bool lost,
}

/** What has ended, the latest first, as one node has it on its disk. */
struct History {
  1: string node,
  /** It keeps rollbacks and sagas since then; 0: it has none. */
  2: i64 since_ms,
  /** It has looked back to this moment only, since it has found enough or had no more time: ask again with until_ms. 0: through all of it. */
  3: i64 looked_back_to_ms,
  4: list<Gap> gaps,
  5: list<TransactionShown> transactions,
  6: list<SagaShown> sagas,
  /** It keeps commits since then, of which there are more; 0: it has none. */
  7: i64 commits_since_ms,
}

struct Transactions {
  /** Who lists them. */
  1: string node,
  /** Only the leader knows of open transactions. */
  2: bool leading,
  3: list<TransactionShown> transactions,
}

struct SessionShown {
  1: i64 session (text = "true"),
  2: string process,
  3: i64 silent_ms,
  4: bool polling,
  5: list<Served> serves,
  /** How many more it serves than are listed. */
  6: i64 serves_left_out,
  /** Commands that it has and has not reported on. */
  7: i64 in_flight,
  /** Commands that wait for its next poll. */
  8: i64 queued,
}

struct Sessions {
  1: string node,
  2: bool leading,
  3: list<SessionShown> sessions,
}

struct ResourceShown {
  1: string resource,
  2: i64 instances,
  /** Commands that wait or are on their way. */
  3: i64 backlog,
  /** Of them, those whose last attempt failed. */
  4: i64 failing,
  /** How long the oldest has waited. */
  5: i64 oldest_ms,
  /** Commands confirmed in this term. */
  6: i64 done,
  /** How long the latest of them took until they were confirmed, on average. */
  7: i64 confirms_in_ms = 0,
  /** The latest error, while commands fail. */
  8: string last_error = "",
  /** The transaction of the oldest command. Empty: there is none, or it is a saga's step. */
  9: string oldest_xid = "",
  /** While nobody serves it: the last process that did, if that went away without closing its session, and how long ago. */
  10: string lost_process = "",
  11: i64 lost_for_ms = 0,
}

struct Resources {
  1: string node,
  2: bool leading,
  3: list<ResourceShown> resources,
}

struct Member {
  1: string node,
  /** leader, voter, learner; leaving: a voter until the change of members is finished. */
  2: string role,
  3: string peer,
  4: string client,
  5: string http,
  /** How far its log agrees, durably; only the leader knows. */
  6: optional i64 matched,
  /** Whether it was heard from lately; only the leader knows. */
  7: optional bool active,
  /** The name from its configuration (node.name). */
  8: string name = "" (max = "128"),
}

struct Cluster {
  /** Whose view this is. */
  1: string node,
  2: bool leading,
  /** Empty: nobody is known to lead. */
  3: string leader,
  4: i64 term,
  5: i64 committed,
  6: i64 applied,
  7: i64 snapshot,
  8: list<Member> members,
}

struct MemberVersion {
  1: string node,
  /** The newest records that it understands; 0: the leader has not heard from it yet. */
  2: i64 records,
}

struct Versions {
  /** Of the records that are written: what all members understand. */
  1: i64 records,
  2: list<MemberVersion> members,
}

struct Retry {
  1: string xid (check = "xid"),
  /** Who asks for it, for the log. */
  2: string who (min = "1", max = "128"),
  /** And why. */
  3: string why (min = "1", max = "1024"),
}

struct Force {
  1: string xid (check = "xid"),
  2: string branch (check = "branch"),
  /** What the operator has found in the branch's database, or done there. */
  3: bool committed,
  4: string who (min = "1", max = "128"),
  5: string why (min = "1", max = "1024"),
}

struct AddMember {
  1: string node (check = "node"),
  2: string peer (check = "address", max = "300"),
  3: optional string client (check = "address", max = "300"),
  4: optional string http (check = "address", max = "300"),
  5: string who (min = "1", max = "128"),
  6: string why (min = "1", max = "1024"),
}

struct ChangeMember {
  1: string node (check = "node"),
  2: string who (min = "1", max = "128"),
  3: string why (min = "1", max = "1024"),
}

// --- named locks

struct OpenLease {
  /** Who it is, for people. */
  1: string process (min = "1", max = "256"),
  /** The lease ends after so long without a renewal. */
  2: i32 ttl_ms = 10000 (min = "100", max = "600000"),
}

struct OfLease {
  1: i64 lease (min = "1"),
}

struct Lease {
  1: i64 lease,
  /** Count it from when you sent the request. If it runs out before a renewal is answered, all locks of the lease are lost for good. */
  2: i32 ttl_ms,
  /** The numbers of requests whose locks an operator has taken away. They are lost: stop the work, and release them. */
  3: list<i64> revoked,
}

struct AcquireLock {
  1: i64 lease (min = "1"),
  /** Count the requests of a lease from 1 on. If one is sent again, it finds its lock or its place in the queue. */
  2: i64 number (min = "1"),
  3: string name (check = "name", max = "200"),
  /** Other shared requests may hold the lock at the same time. */
  4: bool shared = false,
  /** false: the lock is granted at once or not at all. */
  5: bool queue = true,
  /** How long this call waits. After that the request stays in the queue, until it is released. */
  6: i32 wait_ms = 20000 (max = "60000"),
  /** Up to 32 requests of this lease whose locks the caller keeps while it waits. Deadlocks are found by them. */
  7: list<i64> holding = [],
  /** The lock belongs to this transaction, and is released when all of its branches have ended. */
  8: optional string xid (check = "xid"),
  /** Who in the process wants it, for people. */
  9: string owner = "" (max = "128"),
  /** And for what. */
  10: string note = "" (max = "256"),
}

/** busy: others are in the way, and it was not to queue. ended: it was released, revoked or refused before. After any state but held and waiting, release its number and go on with a new one. */
enum LockState {
  held = 1,
  waiting = 2,
  busy = 3,
  deadlock = 4,
  ended = 5,
  transaction_not_open = 6,
}

/** Somebody who holds a lock or waits for it. */
struct LockRequestShown {
  /** Empty: its lease has ended, and its transaction has not yet. */
  1: string process,
  2: string owner,
  3: string note,
  4: bool shared,
  /** 0: it waits. */
  5: i64 token,
  6: i64 asked_ms,
  /** Empty: it belongs to no transaction. */
  7: string xid,
  /** Who has taken it away, and why; empty: nobody. */
  8: string revoked,
}

struct LockAnswer {
  1: LockState state = LockState.ended,
  /** held: the fencing token, higher than those of all earlier holders, and below 2^53. */
  2: optional i64 token,
  /** waiting, busy, deadlock: one who holds the lock. */
  3: optional LockRequestShown holder,
  /** deadlock: a holder of each of these locks waits for the next one, and the caller holds the last. */
  4: optional list<string> cycle,
}

struct ReleaseLock {
  1: i64 lease (min = "1"),
  2: i64 number (min = "1"),
}

struct ListLocks {
  /** Only those whose names begin so. */
  1: string prefix = "" (max = "200"),
  2: i32 limit = 100 (min = "1", max = "1000"),
}

struct LockShown {
  1: string name,
  /** Those who hold it, then those who wait, in their order. */
  2: list<LockRequestShown> queue,
  /** How many more there are. */
  3: i64 left_out,
}

struct Locks {
  1: string node,
  2: bool leading,
  3: list<LockShown> locks,
}

struct RevokeLock {
  1: string name (check = "name", max = "200"),
  /** Only if it is still held under this token; 0: whoever holds it now. */
  2: i64 token = 0,
  3: string who (min = "1", max = "128"),
  4: string why (min = "1", max = "1024"),
}

// --- how things are

/** Something that needs attention. */
struct Finding {
  /** For programs: docs/operations.md lists them. */
  1: string kind,
  /** Nothing can commit, or something cannot end and keeps its locks. */
  2: bool critical,
  /** What is wrong, and what to do: sentences for people. */
  3: string what,
  4: string advice,
  /** The latest error, in the words of whoever has reported it. */
  5: optional string error,
  /** What it is about. Of transactions and sagas it names one as an example. */
  6: optional string resource,
  7: optional string xid,
  8: optional string saga,
  9: optional string node,
}

/** A place in a database where transactions have waited for locks in the last seconds. */
struct HotRow {
  1: string resource,
  /** Empty: they wait in statements of their own, for a connection, or for the database as a whole. */
  2: string row,
  /** How many at a time, on average. */
  3: i64 waiting,
}

struct DeadlockShown {
  1: i64 at_ms,
  /** It was among named locks, and not among databases. */
  2: bool of_locks,
  /** Who had to give way: a transaction's xid, or the process whose request for a lock was refused. */
  3: string victim,
  /** Names of resources or of locks. */
  4: string held,
  5: string wanted,
}

struct AwaitStatus {
  /** The version that the caller has. The answer waits until there is another one, at most wait_ms. */
  1: string after = "" (max = "32"),
  2: i32 wait_ms = 0 (max = "60000"),
}

/** How things are, at most a second ago. A node that does not lead knows only of itself. */
struct Status {
  1: string node,
  2: bool leading,
  /** As long as it stays the same, the lists of this node need not be asked for again. */
  3: string version,
  4: i64 clock_ms,
  /** The critical ones first. */
  5: list<Finding> findings,
  /** There are more than these. */
  6: bool has_more,
  /** How many are unfinished. */
  7: i64 transactions,
  8: i64 sagas,
  9: list<HotRow> hot_rows,
  /** The latest that this leader has ended. */
  10: list<DeadlockShown> deadlocks,
}

struct ListSamples {
  1: i64 since_ms = 0,
}

/** The figures of one second. */
struct Sample {
  1: i64 at_ms,
  2: i64 commits,
  /** From their beginning until their decision was proposed, in sum. */
  3: i64 took_ms,
  /** Only the node that led then has these two. */
  5: optional i64 rollbacks,
  /** Commands that participants had not confirmed. */
  6: optional i64 backlog,
}

struct Samples {
  1: list<Sample> samples,
}

service Coordinator {
  /** Someone is there. Answered before any other work is waited for, and whoever leads. */
  Done ping(1: Nothing request),

  // --- participants

  /** Opens a session. */
  SessionOpened open_session(1: OpenSession request) throws (1: Problem problem)
    (http = "POST /v1/sessions", role = "participant", again = "harmless", leader_only = "true"),
  /** Closes a session. */
  Done close_session(1: CloseSession request) throws (1: Problem problem)
    (http = "DELETE /v1/sessions/{session}", role = "participant"),
  /** Waits for commands. One at a time for each session: a second one ends the first with nothing. Commands that are not reported on are repeated. */
  Polled poll(1: Poll request) throws (1: Problem problem)
    (http = "POST /v1/sessions/{session}/poll", role = "participant", again = "harmless", leader_only = "true"),
  /** What became of commands. */
  Done report(1: Reports request) throws (1: Problem problem)
    (http = "POST /v1/sessions/{session}/reports", role = "participant"),

  /** Which of the transactions that wait in this process must give way, because they wait for each other across resources. To be asked every few milliseconds while one waits. */
  Deadlocks find_deadlocks(1: Waits request) throws (1: Problem problem)
    (http = "POST /v1/sessions/{session}/waits", role = "participant", again = "harmless", leader_only = "true"),

  /** Those of which a saga still runs. Participants keep the records of its steps for as long. */
  Sagas running_sagas(1: Sagas request) throws (1: Problem problem)
    (http = "POST /v1/sagas/running", role = "participant", again = "harmless", leader_only = "true"),

  // --- sagas whose steps a program adds as it goes

  /** Adds a step, which is then done. */
  SagaStands add_step(1: AddStep request) throws (1: Problem problem)
    (http = "POST /v1/sagas/{saga}/steps", role = "initiator", again = "harmless", leader_only = "true"),
  /** No step will follow: the saga is done, or is to be undone. */
  SagaStands end_saga(1: EndSaga request) throws (1: Problem problem)
    (http = "POST /v1/sagas/{saga}/end", role = "initiator", again = "harmless", leader_only = "true"),
  /** How far a saga is, of whichever kind, or what became of it. */
  SagaStands await_saga(1: AwaitSaga request) throws (1: Problem problem)
    (http = "GET /v1/sagas/{saga}/end", role = "initiator", leader_only = "true"),

  // --- transactions

  /** Begins a transaction, for clients that hold no session and cannot make xids by themselves. */
  Begun begin_transaction(1: Begin request) throws (1: Problem problem)
    (http = "POST /v1/transactions", role = "initiator", again = "harmless", leader_only = "true"),
  /** A branch will vote once commit asks it to. */
  Answer enlist(1: Enlistment request)
    (http = "POST /v1/transactions/{xid}/enlistments", role = "participant"),
  /** A branch says that it is prepared, has only read, or refuses. taken: the vote counts. A branch that is prepared rolls back only on a final rolled_back. */
  Answer vote(1: Vote request)
    (http = "POST /v1/transactions/{xid}/votes", role = "participant"),
  /** Commits exactly these preparations. May be repeated: the answer does not change once it is final. */
  Answer commit(1: Commit request)
    (http = "POST /v1/transactions/{xid}/commit", role = "initiator"),
  /** Rolls back what is not decided yet. */
  Answer rollback(1: Rollback request)
    (http = "POST /v1/transactions/{xid}/rollback", role = "initiator"),
  /** What became of a transaction, or of one preparation in it. */
  Answer outcome(1: Question request)
    (http = "GET /v1/transactions/{xid}/outcome", role = "participant"),

  // The same for many requests at once, for processes whose threads share calls. The answers come in the
  // order of the requests, once the last of them is known. A refused request does not affect the others.
  list<Answer> enlistments(1: list<Enlistment> request),
  list<Answer> votes(1: list<Vote> request),
  list<Answer> commits(1: list<Commit> request),
  list<Answer> rollbacks(1: list<Rollback> request),
  list<Answer> outcomes(1: list<Question> request),

  // --- named locks

  /** Opens a lease, under which a process holds its locks. It outlives changes of the leader. */
  Lease open_lease(1: OpenLease request) throws (1: Problem problem)
    (http = "POST /v1/leases", role = "initiator", again = "harmless", leader_only = "true"),
  /** Keeps a lease and all of its locks. not_found: they are lost. */
  Lease renew_lease(1: OfLease request) throws (1: Problem problem)
    (http = "POST /v1/leases/{lease}/renew", role = "initiator", again = "harmless", leader_only = "true"),
  /** Ends a lease, and releases its locks. */
  Done close_lease(1: OfLease request) throws (1: Problem problem)
    (http = "DELETE /v1/leases/{lease}", role = "initiator", again = "harmless", leader_only = "true"),
  /** Asks for a lock, and waits for it. First come, first served. */
  LockAnswer acquire_lock(1: AcquireLock request) throws (1: Problem problem)
    (http = "POST /v1/leases/{lease}/locks/{number}", role = "initiator", leader_only = "true"),
  /** Releases a lock, or withdraws the request, also one that has not arrived yet. A lock that a transaction holds stays. */
  Done release_lock(1: ReleaseLock request) throws (1: Problem problem)
    (http = "DELETE /v1/leases/{lease}/locks/{number}", role = "initiator", again = "harmless", leader_only = "true"),

  // --- operators

  /** What needs attention, and what to do about it. It can wait until something changes. */
  Status show_status(1: AwaitStatus request) throws (1: Problem problem)
    (http = "GET /v1/status", role = "operator"),
  /** The figures of the last hour, a second apart, as far as this node has seen them. */
  Samples list_samples(1: ListSamples request) throws (1: Problem problem)
    (http = "GET /v1/samples", role = "operator"),
  /** Transactions that this node knows: unfinished ones, the oldest first, then those that have ended lately. */
  Transactions list_transactions(1: ListTransactions request) throws (1: Problem problem)
    (http = "GET /v1/transactions", role = "operator"),
  /** What a transaction is waiting for, and why. */
  TransactionShown show_transaction(1: Transaction request) throws (1: Problem problem)
    (http = "GET /v1/transactions/{xid}", role = "operator"),
  /** Sagas that run, the oldest first, then those that have ended lately, the latest first. */
  SagasShown list_sagas(1: ListSagas request) throws (1: Problem problem)
    (http = "GET /v1/sagas", role = "operator"),
  /** How far a saga is, and what it waits for. */
  SagaShown show_saga(1: Saga request) throws (1: Problem problem)
    (http = "GET /v1/sagas/{saga}", role = "operator"),
  /** Pauses a saga, lets it go on, turns it back, skips a step, ends it as it is, or tries again at once what has failed. */
  Done act_on_saga(1: ActOnSaga request) throws (1: Problem problem)
    (http = "POST /v1/sagas/{saga}/act", role = "operator", leader_only = "true"),
  /** Locks in the order of their names, with those who hold them and those who wait. */
  Locks list_locks(1: ListLocks request) throws (1: Problem problem)
    (http = "GET /v1/locks", role = "operator"),
  /** Takes a lock from its holders. The next one gets it when they have released it, or after the time of their lease. */
  Done revoke_lock(1: RevokeLock request) throws (1: Problem problem)
    (http = "POST /v1/locks/revoke", role = "operator", leader_only = "true"),
  /** What has ended, as this node knows it: commits and ended sagas as every node, rollbacks and attempts if it led then. */
  History search_history(1: SearchHistory request) throws (1: Problem problem)
    (http = "GET /v1/history", role = "operator"),
  /** The sessions of participants and clients. */
  Sessions list_sessions(1: Nothing request) throws (1: Problem problem)
    (http = "GET /v1/sessions", role = "operator"),
  /** Resources, and what waits for them. */
  Resources list_resources(1: Nothing request) throws (1: Problem problem)
    (http = "GET /v1/resources", role = "operator"),
  /** The cell as this node sees it. */
  Cluster show_cluster(1: Nothing request) throws (1: Problem problem)
    (http = "GET /v1/cluster", role = "operator"),
  /** Which records each member understands, as the leader knows: for upgrades. */
  Versions show_versions(1: Nothing request) throws (1: Problem problem)
    (http = "GET /v1/cluster/versions", role = "operator"),
  /** Tries the failing branches of a transaction again, now. */
  Done retry_branches(1: Retry request) throws (1: Problem problem)
    (http = "POST /v1/transactions/{xid}/retry", role = "operator", leader_only = "true"),
  /** Ends one branch that cannot finish. A record that never adds or changes a decision; the branch is shown as forced from then on. */
  Done force(1: Force request) throws (1: Problem problem)
    (http = "POST /v1/transactions/{xid}/branches/{branch}/force", role = "operator", leader_only = "true"),
  /** Adds a node, as a learner. */
  Done add_member(1: AddMember request) throws (1: Problem problem)
    (http = "POST /v1/cluster/members", role = "operator", leader_only = "true"),
  /** Makes a learner a voter. */
  Done promote_member(1: ChangeMember request) throws (1: Problem problem)
    (http = "POST /v1/cluster/members/{node}/promote", role = "operator", leader_only = "true"),
  /** Removes a node. */
  Done remove_member(1: ChangeMember request) throws (1: Problem problem)
    (http = "DELETE /v1/cluster/members/{node}", role = "operator", leader_only = "true"),
  /** Hands leadership to another voter. */
  Done transfer_leadership(1: ChangeMember request) throws (1: Problem problem)
    (http = "POST /v1/cluster/transfer", role = "operator", leader_only = "true"),
}
