#include "participant-sdk/core/failures.h"

#include <fmt/format.h>

#include "coordinator/txn/answer.h"

namespace vow::sdk {
namespace {

using txn::Reason;

// Whether the next attempt, which is another transaction, may succeed.
bool may_end_better(Reason reason) {
  switch (reason) {
    case Reason::past_deadline:
    case Reason::vote_missing:
    case Reason::vote_differs:
    case Reason::outcome_asked:
    case Reason::earlier_term:
    case Reason::enlistment_differs:
    case Reason::vote_refused:
    case Reason::too_many_rolled_back:
    case Reason::from_the_future:
    case Reason::session_unknown:
      return true;
    default:
      return false;
  }
}

std::string code_of(const wire::Answer& answer) {
  if (answer.reason != 0) return fmt::format("VOW-{}", 2100 + answer.reason);
  if (answer.verdict == wire::Verdict::overloaded) return "VOW-3003";
  if (answer.verdict == wire::Verdict::invalid) return "VOW-3004";
  return fmt::format("VOW-{}", 2000 + static_cast<int>(answer.verdict));
}

error::facts facts_of(const wire::Answer& answer, const std::string& xid, const std::string& name) {
  const auto reason = static_cast<Reason>(answer.reason);
  const auto verdict = static_cast<txn::Verdict>(answer.verdict);
  const auto why = reason == Reason::none ? txn::name(verdict) : txn::name(reason);
  const std::string code = code_of(answer);
  const auto limit = txn::setting_of(reason);
  return {.code = code,
          .what = fmt::format("'{}' was not committed: {}{}{}", name, why,
                              limit.empty() ? std::string() : fmt::format(" (the coordinator's {})", limit),
                              answer.__isset.why ? " (" + answer.why + ")" : std::string()),
          .hint = fmt::format("`vow explain {}` says more", code),
          .xid = xid,
          .retryable = may_end_better(reason)};
}

}  // namespace

unavailable no_coordinator(const std::string& name, const std::string& problem) {
  return unavailable(
      {.code = "VOW-5001",
       .what = fmt::format("'{}' could not begin: no coordinator that leads was found in time ({})", name,
                           problem),
       .hint = "check that the cluster runs (`vow cluster status`) and that client_options::coordinators "
               "or VOW_COORDINATORS name its members",
       .xid = {},
       .retryable = true});
}

unavailable stopped(const std::string& name) {
  return unavailable({.code = "VOW-5002",
                      .what = fmt::format("'{}' was stopped before it began, as its stop token asked", name),
                      .hint = "nothing was done",
                      .xid = {}});
}

misuse made_before_fork() {
  return misuse(
      {.code = "VOW-5003",
       .what = "this client was made before fork(), by the parent process: its threads are not here",
       .hint = "make a client in the child",
       .xid = {}});
}

saga_undone saga_turned_back(const std::string& id, const std::string& name, const std::string& state,
                             const std::string& why) {
  return saga_undone(
      {.code = "VOW-5034",
       .what = fmt::format("saga '{}' has turned back{}{}", name, why.empty() ? "" : ": ", why),
       .hint = state == "compensating" ? "what was done is being undone; `vow saga show` says how far that is"
               : state == "forced" ? "an operator has ended it as it was: `vow saga show` says what is left"
                                   : "everything is undone",
       .xid = id});
}

outcome_unknown saga_in_doubt(const std::string& id, const std::string& problem) {
  return outcome_unknown({.code = "VOW-5035",
                          .what = fmt::format("how far saga {} is is not known: {}", id, problem),
                          .hint = "client::wait_for_saga() or `vow saga show` tells what became of it",
                          .xid = id,
                          .retryable = false,
                          .outcome = vow::outcome::unknown});
}

misuse saga_refused(const std::string& id, const std::string& why) {
  return misuse({.code = "VOW-5036",
                 .what = fmt::format("the coordinator refuses what was asked of saga {}: {}", id, why),
                 .hint = "correct the program",
                 .xid = id});
}

misuse bad_options(const std::string& what, const std::string& hint) {
  return misuse({.code = "VOW-5004", .what = what, .hint = hint, .xid = {}});
}

misuse is_over(const std::string& xid, const std::string& resource) {
  return misuse(
      {.code = "VOW-5005",
       .what = fmt::format("work on {} was to begin in a transaction that is being ended, or has", resource),
       .hint = "do all work in the function given to run(), and let no tx outlive it",
       .xid = xid});
}

rolled_back unanswered_call(const std::string& xid, const std::string& name) {
  return rolled_back(
      {.code = "VOW-5007",
       .what = fmt::format("'{}' called another service and has no answer from it", name),
       .hint = "call::answered() is to be told of every answer; a call that failed should throw",
       .xid = xid,
       .retryable = true});
}

misuse bad_context(const std::string& name, const std::string& what) {
  return misuse({.code = "VOW-5008",
                 .what = fmt::format("'{}' was to be served as part of a transaction, but {}", name, what),
                 .hint = "the caller sends the headers of tx::call() with its request, unchanged; both sides "
                         "must speak the "
                         "same version",
                 .xid = {}});
}

rolled_back bad_answer(const std::string& xid, const std::string& what) {
  return rolled_back(
      {.code = "VOW-5009",
       .what = "a service that was called answered without saying what it prepared: " + what,
       .hint = "the service sends the headers of client::serve()'s reply with its answer, unchanged",
       .xid = xid});
}

rolled_back too_late(const std::string& xid, const std::string& resource, const char* what) {
  return rolled_back(
      {.code = "VOW-5006",
       .what = fmt::format("work on {} was to {} after the transaction's deadline", resource, what),
       .hint = "give it more time (run_options::timeout), or do less in it",
       .xid = xid,
       .retryable = true});
}

outcome_unknown in_doubt(const std::string& xid, const std::string& name, const std::string& problem) {
  return outcome_unknown(
      {.code = "VOW-2008",
       .what = fmt::format("whether '{}' is committed is not known: no coordinator answered in time "
                           "({})",
                           name, problem),
       .hint = "do not do it again; client::wait() tells what became of it, as soon as a coordinator "
               "answers",
       .xid = xid,
       .retryable = false,
       .outcome = outcome::unknown});
}

rolled_back transient(const std::string& xid, const std::string& name, const std::string& why) {
  return rolled_back({.code = "VOW-5023",
                      .what = fmt::format("'{}' failed in a way that may not happen again: {}", name, why),
                      .hint = "run the transaction again",
                      .xid = xid,
                      .retryable = true});
}

// --- of rows

namespace {

std::string named(const std::string& resource, const row_request& about) {
  return fmt::format("{} in {}", row_named(about), resource);
}

}  // namespace

std::string row_named(const row_request& about) {
  std::string key;
  for (const auto& [column, held] : about.key)
    key += fmt::format("{}{} = {}", key.empty() ? "" : ", ", column, held.text());
  return fmt::format("the row of {} with {}", about.table, key);
}

misuse no_rows(const row_request& about) {
  return misuse(
      {.code = "VOW-5028",
       .what = fmt::format("a row of {} was to be locked in a database that has no rows", about.table),
       .hint = "lock rows in PostgreSQL, MariaDB, MySQL and SQLite",
       .xid = {}});
}

misuse row_without_key(const std::string& xid, const std::string& table) {
  return misuse(
      {.code = "VOW-5028",
       .what = fmt::format("a row of {} was to be locked, but no column of its key was named", table),
       .hint = "name the columns of the primary key, and what they hold",
       .xid = xid});
}

conflict row_changed(const std::string& xid, const std::string& resource, const row_request& about,
                     bool may_succeed) {
  return conflict({.code = "VOW-5026",
                   .what = fmt::format("{} does not have version {}: another transaction has changed it",
                                       named(resource, about), about.version.text()),
                   .hint = "run the work again with what the row holds now",
                   .xid = xid,
                   .retryable = may_succeed});
}

rolled_back row_held(const std::string& xid, const std::string& resource, const row_request& about,
                     const std::string& why) {
  return rolled_back(
      {.code = "VOW-5027",
       .what = fmt::format("{} could not be locked: {}", named(resource, about), why),
       .hint = "run the transaction again; if it happens often, see what holds the row for so long",
       .xid = xid,
       .retryable = true});
}

misuse row_refused(const std::string& xid, const std::string& resource, const row_request& about,
                   const std::string& why) {
  return misuse({.code = "VOW-5028",
                 .what = fmt::format("{} could not be asked for: {}", named(resource, about), why),
                 .hint =
                     "see that the table has these columns, and one for the version if versions are compared "
                     "(options::version_column)",
                 .xid = xid});
}

rolled_back gave_way(const std::string& xid, const std::string& name, const std::string& to) {
  return rolled_back(
      {.code = "VOW-5029",
       .what =
           fmt::format("'{}' gave way to {}, which began earlier: they waited for each other in different "
                       "databases",
                       name, to),
       .hint = "run the transaction again; taking databases and rows in the same order everywhere avoids it",
       .xid = xid,
       .retryable = true});
}

rolled_back being_served(const std::string& xid, const std::string& name) {
  return rolled_back(
      {.code = "VOW-5025",
       .what = fmt::format("'{}' is still being served for an earlier request of the same call", name),
       .hint = "run the transaction again; see what the first request waits for",
       .xid = xid,
       .retryable = true});
}

rolled_back answer_not_kept(const std::string& xid, const std::string& name) {
  return rolled_back(
      {.code = "VOW-5022",
       .what = fmt::format("'{}' was served before, and its answer was too long to be kept for a "
                           "repetition of the request",
                           name),
       .hint = "run the transaction again; or let the service answer less than 64 KiB",
       .xid = xid,
       .retryable = true});
}

// The answer to the first request may be lost for good, so its work is undone instead of waiting for it.
rolled_back served_elsewhere(const std::string& xid, const std::string& name, const already_prepared& why) {
  return rolled_back(
      {.code = "VOW-5024",
       .what = fmt::format("'{}' was served before, by another process: {}", name, why.about().what),
       .hint =
           "run the transaction again; if it happens often, let the requests of one transaction come to the "
           "same process",
       .xid = xid,
       .retryable = true});
}

error shared_in_use(const std::string& xid, const std::string& resource) {
  return error({.code = "VOW-5018",
                .what = fmt::format(
                    "another call of the same transaction is at work in its shared branch on {}", resource),
                .hint = "let a transaction make the calls that share a branch one after the other",
                .xid = xid,
                .retryable = true});
}

// --- of actions

rolled_back too_late_for_database(const preparation& as) {
  return rolled_back(
      {.code = "VOW-5015",
       .what = fmt::format("{} cannot begin: by the database's clock, its transaction's deadline is past",
                           as.name()),
       .hint =
           "run the transaction again with a longer timeout; if it should not have been past, compare the "
           "clocks of the database and of the coordinator",
       .xid = as.xid,
       .retryable = true});
}

already_prepared attempted_before(const preparation& as, const preparation& found) {
  return already_prepared(
      {.code = "VOW-5012",
       .what = fmt::format("branch {} was attempted before, as {}: this is a repetition of "
                           "the request",
                           as.branch, found.name()),
       .hint = "wait for the answer to the first one, or run the transaction again",
       .xid = as.xid,
       .retryable = true},
      found);
}

rolled_back cancelled_before(const preparation& as) {
  return rolled_back({.code = "VOW-5013",
                      .what = fmt::format("branch {} was cancelled before it was done", as.branch),
                      .hint = "its transaction is rolled back; run it again",
                      .xid = as.xid,
                      .retryable = true});
}

rolled_back attempt_in_doubt(const preparation& as, const error& why) {
  return rolled_back({.code = "VOW-5019",
                      .what = fmt::format("branch {} is given up, since whether its local transaction is "
                                          "committed is not known: {}",
                                          as.branch, why.what()),
                      .hint = "run the transaction again; what there is of the branch is undone, at the "
                              "latest when its deadline is past",
                      .xid = as.xid,
                      .retryable = true});
}

error committed_before(const preparation& as) {
  return error({.code = "VOW-5014",
                .what = fmt::format("branch {} is committed already: this is a repetition of the request, "
                                    "which came too late",
                                    as.branch),
                .hint = "nothing is to be done: the first request did the work",
                .xid = as.xid,
                .outcome = outcome::committed});
}

error action_unknown(const preparation& as, const std::string& action) {
  return error({.code = "VOW-5010",
                .what = fmt::format("{} waits for its end, but this process has no action{}", as.name(),
                                    action.empty() ? "" : " '" + action + "'"),
                .hint = "add the action when the process starts, under the name that it had when the branch "
                        "was made; it is tried again by itself",
                .xid = as.xid,
                .retryable = true,
                .outcome = outcome::unknown});
}

error step_in_doubt(const preparation& as) {
  return error(
      {.code = "VOW-5033",
       .what =
           "the work of this saga's step has ended its local transaction by itself, so nobody knows how far "
           "it came",
       .hint =
           "take COMMIT, ROLLBACK and changes of tables out of it; look into the database, bring the step "
           "about by hand or undo it, and skip it: `vow saga skip`",
       .xid = as.xid});
}

error step_unknown(const preparation& as, const std::string& step) {
  return error(
      {.code = "VOW-5030",
       .what = fmt::format("this process has no step '{}' for sagas", step),
       .hint = "add it with saga_step() when the process starts, under the name that sagas call; it is tried "
               "again by itself",
       .xid = as.xid,
       .retryable = true});
}

error step_without_undo(const preparation& as, const std::string& step) {
  return error(
      {.code = "VOW-5031",
       .what = fmt::format("the step '{}' is done and has to be undone, but this process has no function "
                           "for that",
                           step),
       .hint = "give saga_step() one; until then its saga stays as it is, and is tried again by itself",
       .xid = as.xid,
       .retryable = true});
}

error output_too_long(const preparation& as, const std::string& step, std::size_t bytes) {
  return error(
      {.code = "VOW-5032",
       .what = fmt::format("the step '{}' returned {} bytes, and 65536 are allowed: it was rolled back", step,
                           bytes),
       .hint = "keep large data in the database, and return what it can be found by",
       .xid = as.xid});
}

error cannot_commit(const preparation& as, const record::row* found) {
  const std::string record =
      found == nullptr ? std::string("nothing of it is on record here")
                       : fmt::format("on record is {}, {}", found->which.name(), record::name(found->state));
  return error({.code = "VOW-5016",
                .what = fmt::format("{} cannot be committed: {}", as.name(), record),
                .hint =
                    "see whether the database was replaced or restored from a backup; then mark the branch "
                    "as ended with `vow tx resolve`",
                .xid = as.xid,
                .outcome = outcome::unknown});
}

error cannot_roll_back(const preparation& as) {
  return error({.code = "VOW-5017",
                .what = fmt::format("{} cannot be rolled back: it is committed", as.name()),
                .hint = "this should never happen; keep the database and report it",
                .xid = as.xid,
                .outcome = outcome::unknown});
}

rolled_back not_accepted(const wire::Answer& answer, const std::string& xid, const std::string& name) {
  error::facts about = facts_of(answer, xid, name);
  about.retryable = answer.verdict == wire::Verdict::overloaded || about.retryable;
  return rolled_back(std::move(about));
}

void throw_verdict(const wire::Answer& answer, const std::string& xid, const std::string& name) {
  error::facts about = facts_of(answer, xid, name);
  if (answer.verdict == wire::Verdict::rolled_back) throw rolled_back(std::move(about));
  about.retryable = false;
  about.outcome = outcome::unknown;
  about.hint = "do not do it again; client::wait() tells what became of it; " + about.hint;
  throw outcome_unknown(std::move(about));
}

}  // namespace vow::sdk
