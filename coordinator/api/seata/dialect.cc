#include "coordinator/api/seata/dialect.h"

#include <charconv>
#include <optional>
#include <utility>

namespace vow::seata {
namespace {

using ClientVersion = std::pair<unsigned, unsigned>;  // major and minor

constexpr Dialect go_dialect{.is_java = false};

// The dialects of the Java clients, each with its first version, newest first. A client drops a response with
// a code that it does not know, and waits for its timeout while it holds database locks.
constexpr std::pair<ClientVersion, Dialect> java_dialects[] = {
    {{2, 0}, {.fail_fast_conflict = Exception::lock_conflict_fail_fast}},
    {{1, 5}, {.fail_fast_conflict = Exception::lock_conflict_fail_fast_v1}},
    {{0, 0}, {.fail_fast_conflict = Exception::lock_conflict}},
};

std::optional<ClientVersion> parse_client_version(std::string_view text) {
  const char* const end = text.data() + text.size();
  ClientVersion version;

  const auto first = std::from_chars(text.data(), end, version.first);
  if (first.ec != std::errc() || first.ptr == end || *first.ptr != '.') return std::nullopt;
  const auto second = std::from_chars(first.ptr + 1, end, version.second);
  if (second.ec != std::errc()) return std::nullopt;
  return version;
}

// seata-go announces 1.1.0 and sends no `vgroup`. Early Java clients send none either, so only their version
// identifies them.
bool is_go_initiator(const Message& registration, ClientVersion version) {
  if (registration.type != Type::register_initiator) return false;
  const bool is_early_java = version >= ClientVersion(1, 2) && version < ClientVersion(1, 5);
  return !is_early_java && registration.extra.find("vgroup=") == std::string_view::npos;
}

// Returns true if a request to end a transaction has not had the outcome that it asked for.
bool has_failed_to_end(const Response& response) {
  switch (response.request) {
    case Type::commit:
      return response.status != GlobalStatus::committed;
    case Type::rollback:
      return !response.is_success || response.status == GlobalStatus::committed;
    case Type::report_saga:
      return !response.is_success;
    default:
      return false;
  }
}

}  // namespace

Dialect dialect_of(const Message& registration) {
  // A build without a version number counts as the newest.
  const ClientVersion newest = java_dialects[0].first;
  const ClientVersion version = parse_client_version(registration.version).value_or(newest);
  if (is_go_initiator(registration, version)) return go_dialect;

  const auto* row = java_dialects;
  while (version < row->first) ++row;
  return row->second;
}

void adapt_response(const Dialect& dialect, Response& response) {
  if (response.exception == Exception::lock_conflict_fail_fast)
    response.exception = dialect.fail_fast_conflict;

  if (!dialect.is_java) {
    response.has_short_error =
        response.request == Type::report_branch || response.request == Type::lock_query;
    return;
  }

  // GlobalTransaction's commit(), rollback() and globalReport() return normally for every result code and
  // status, in all versions. Only a response of the wrong type makes them throw.
  if (has_failed_to_end(response))
    response.request = response.request == Type::commit ? Type::rollback : Type::commit;
}

}  // namespace vow::seata
