#include "participant-sdk/cpp/support/errors.h"

#include <fmt/format.h>

#include "common/errors/codes.h"
#include "common/types/verdict.h"
#include "thrift/gen/client/client_types.h"

namespace vow {

namespace {

std::string format_message(const error::details& fields, bool advises_retry) {
  const std::string xid = fields.xid.empty() ? "" : " [" + fields.xid + "]";
  const std::string_view advice = advises_retry ? "; run the transaction again" : "";
  const std::string remedy = fields.remedy.empty() ? "" : "; " + fields.remedy;
  return fmt::format("{}: {}{}{}{}", fields.code, fields.message, xid, advice, remedy);
}

}  // namespace

error::error(details fields)
    : std::runtime_error(format_message(fields, /*advises_retry=*/false)),
      details_(std::make_shared<const details>(std::move(fields))) {}

void error::add_retry_advice() {
  if (retryable() && outcome() == vow::outcome::rolled_back && !xid().empty()) {
    std::runtime_error::operator=(std::runtime_error(format_message(info(), /*advises_retry=*/true)));
  }
}

namespace sdk {
namespace {

using txn::Reason;

std::string error_code(const wire::TransactionResponse& response) {
  if (response.reason != 0) return fmt::format("VOW-{}", 2100 + response.reason);
  if (response.verdict == wire::Verdict::overloaded) return codes::api_overloaded;
  if (response.verdict == wire::Verdict::invalid) return codes::api_invalid;
  return fmt::format("VOW-{}", 2000 + static_cast<int>(response.verdict));
}

// A rejection that is not a rollback says nothing about the outcome, because an earlier attempt of the same
// request may have been accepted. Its own code, which is explained as having no effect, would mislead.
error::details verdict_details(const wire::TransactionResponse& response, const std::string& xid,
                               const std::string& name, outcome result) {
  const auto reason = static_cast<Reason>(response.reason);
  const auto verdict = static_cast<txn::Verdict>(response.verdict);
  const bool is_known = result == outcome::rolled_back;
  const std::string code =
      is_known || verdict == txn::Verdict::forgotten ? error_code(response) : codes::outcome_unknown;

  std::string cause(reason == Reason::none ? txn::name(verdict) : txn::name(reason));
  const auto limit = txn::limit_setting(reason);
  if (!limit.empty()) cause += fmt::format(" (the coordinator's {})", limit);
  if (response.__isset.message) cause += " (" + response.message + ")";

  // A branch that has refused supplies its own error.
  if (is_known && reason == Reason::vote_refused && response.__isset.message) {
    return {.code = response.code,
            .message = fmt::format("'{}' was not committed: {}", name, cause),
            .remedy = response.remedy,
            .xid = xid,
            .retryable = response.retryable,
            .outcome = result};
  }

  if (is_known) {
    // Consult both: an older coordinator omits the flag, and a newer one may have reasons that the table lacks.
    const bool is_retryable = response.retryable || txn::verdict_error(verdict, reason).retryable;
    return {.code = code,
            .message = fmt::format("'{}' was not committed: {}", name, cause),
            .remedy = (reason == Reason::vote_missing || reason == Reason::vote_not_listed) &&
                              !response.remedy.empty()
                          ? response.remedy
                          : fmt::format("see `vow explain {}`", code),
            .xid = xid,
            .retryable = is_retryable,
            .outcome = result};
  }
  return {.code = code,
          .message = fmt::format("the outcome of '{}' is unknown: the last response was {}", name, cause),
          .remedy = fmt::format(
              "do not retry; call client::wait_for_outcome() to get the outcome; see `vow explain {}`", code),
          .xid = xid,
          .retryable = false,
          .outcome = result};
}

}  // namespace

error::details format_details(error::details fields, const preparation& id,
                              std::initializer_list<std::string> args) {
  const std::string* next = args.begin();
  for (std::string* text : {&fields.message, &fields.remedy}) {
    std::size_t position = text->find('{');
    while (position != std::string::npos) {
      const std::string placeholder = text->substr(position, text->find('}', position) + 1 - position);
      std::string replacement;
      if (placeholder == "{}") {
        replacement = *next;
        ++next;
      } else if (placeholder == "{name}") {
        replacement = id.name();
      } else {
        replacement = id.branch;
      }

      // The search resumes after the replacement, which may contain braces.
      text->replace(position, placeholder.size(), replacement);
      position = text->find('{', position + replacement.size());
    }
  }
  return fields;
}

std::string without_retry_advice(const std::exception& cause) {
  const auto* const known = dynamic_cast<const error*>(&cause);
  return known == nullptr ? cause.what() : format_message(known->info(), /*advises_retry=*/false);
}

std::string describe_row(const row_request& request) {
  std::string key;
  for (const auto& [column, value] : request.key) {
    key += fmt::format("{}{} = {}", key.empty() ? "" : ", ", column, value.text());
  }
  return fmt::format("the row of {} with {}", request.table, key);
}

void throw_row_error(const std::string& xid, const std::string& resource, const row_request& request,
                     const std::exception& cause) {
  if (request.is_message()) {
    throw message_table_failed(xid, request.table, resource, without_retry_advice(cause));
  }
  throw row_access_failed(xid, describe_row(request), resource, without_retry_advice(cause));
}

bool is_denial(const wire::Error* error) {
  return error != nullptr &&
         (error->code == wire::ErrorCode::unauthenticated || error->code == wire::ErrorCode::forbidden);
}

wire::Refusal to_refusal(const std::exception_ptr& cause) {
  wire::Refusal refusal;
  refusal.code = codes::vote_refused;
  try {
    std::rethrow_exception(cause);
  } catch (const error& failure) {
    refusal.code = failure.code();
    refusal.message = failure.info().message;
    refusal.remedy = failure.remedy();
    refusal.retryable = failure.retryable() || failure.outcome() == outcome::unknown;
  } catch (const std::exception& failure) {
    refusal.message = failure.what();
  } catch (...) {
    refusal.message = "unknown exception (not a std::exception)";
  }
  return refusal;
}

rolled_back rollback_error(const wire::TransactionResponse& response, const std::string& xid,
                           const std::string& name) {
  return rolled_back(verdict_details(response, xid, name, outcome::rolled_back));
}

void throw_verdict(const wire::TransactionResponse& response, const std::string& xid,
                   const std::string& name) {
  if (response.verdict == wire::Verdict::rolled_back) throw rollback_error(response, xid, name);
  throw outcome_unknown(verdict_details(response, xid, name, outcome::unknown));
}

}  // namespace sdk
}  // namespace vow
