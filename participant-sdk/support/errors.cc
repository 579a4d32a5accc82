#include "participant-sdk/support/errors.h"

#include <fmt/format.h>

#include "coordinator/common/types/verdict.h"
#include "thrift/gen/client/client_types.h"

namespace vow {

namespace {

std::string message_of(const error::facts& about, bool advises_retry) {
  return fmt::format("{}: {}{}{}{}", about.code, about.what, about.xid.empty() ? "" : " [" + about.xid + "]",
                     advises_retry ? "; run the transaction again" : "",
                     about.hint.empty() ? "" : "; " + about.hint);
}

}  // namespace

error::error(facts about)
    : std::runtime_error(
          message_of(about, about.retryable && about.outcome == outcome::rolled_back && !about.xid.empty())),
      facts_(std::make_shared<const facts>(std::move(about))) {}

namespace sdk {
namespace {

using txn::Reason;

// Returns whether a new transaction may succeed after a rollback for this reason.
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
          .hint = fmt::format("see `vow explain {}`", code),
          .xid = xid,
          .retryable = may_end_better(reason)};
}

}  // namespace

error::facts filled_in(error::facts about, const preparation& of, std::initializer_list<std::string> parts) {
  const std::string* next = parts.begin();
  for (std::string* text : {&about.what, &about.hint}) {
    for (std::size_t at = text->find('{'); at != std::string::npos; at = text->find('{', at)) {
      const std::string place = text->substr(at, text->find('}', at) + 1 - at);
      const std::string part = place == "{}" ? *next++ : place == "{name}" ? of.name() : of.branch;
      text->replace(at, place.size(), part);
      at += part.size();
    }
  }
  return about;
}

std::string without_retry_advice(const std::exception& cause) {
  const auto* const known = dynamic_cast<const error*>(&cause);
  return known == nullptr ? cause.what() : message_of(known->about(), false);
}

std::string row_named(const row_request& about) {
  std::string key;
  for (const auto& [column, held] : about.key)
    key += fmt::format("{}{} = {}", key.empty() ? "" : ", ", column, held.text());
  return fmt::format("the row of {} with {}", about.table, key);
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
  about.hint = "do not retry; call client::wait() to get the outcome; " + about.hint;
  throw outcome_unknown(std::move(about));
}

}  // namespace sdk
}  // namespace vow
