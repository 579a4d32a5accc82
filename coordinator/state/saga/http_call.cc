#include "coordinator/state/saga/http_call.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "coordinator/state/saga/quota.h"

namespace vow::sagas {
namespace {

bool consists_of(std::string_view text, std::string_view characters) {
  return !text.empty() && text.find_first_not_of(characters) == std::string_view::npos;
}

// Matches a host and an optional port. The syntax is narrow so that every URL parser finds the same host, and
// so that a URL cannot carry credentials: the host appears in metrics, logs and errors.
bool is_valid_authority(std::string_view authority) {
  const std::size_t colon = authority.ends_with(']') ? std::string_view::npos : authority.rfind(':');
  if (colon != std::string_view::npos && !consists_of(authority.substr(colon + 1), "0123456789"))
    return false;

  const std::string_view host = authority.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']'))
    return consists_of(host.substr(1, host.size() - 2), "0123456789abcdefABCDEF:.");
  return consists_of(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");
}

std::string url_error(std::string_view call) {
  if (call.size() > max_url_bytes) return fmt::format("the URL exceeds {} bytes", max_url_bytes);
  if (call.find_first_of("#\\") != std::string_view::npos) return "the URL contains '#' or '\\'";

  // The parts alternate between literal text and references.
  const std::vector<std::string_view> parts = split_placeholders(call);
  for (std::size_t i = 0; i < parts.size(); ++i) {
    const bool is_literal = i % 2 == 0;
    if (parts[i].find_first_of(is_literal ? "{}" : "{/?%") != std::string_view::npos)
      return "the URL has a malformed placeholder: expected a reference in braces, such as {$.input.id}";
  }
  return climbs(call) ? "the path has a segment \".\" or \"..\"" : "";
}

std::string header_error(const Header& header) {
  const std::string name = vow::quoted(header.name);
  if (header.name.size() > 64 || !consists_of(header.name, "abcdefghijklmnopqrstuvwxyz0123456789-_"))
    return fmt::format("invalid header name {}", name);

  // CGI and its descendants do not distinguish '-' from '_', nor some of them from '.'.
  std::string folded = header.name;
  std::ranges::replace(folded, '_', '-');
  const auto secret = {"authorization", "proxy-authorization"};
  if (std::find(secret.begin(), secret.end(), folded) != secret.end()) {
    return fmt::format(
        "the header {} belongs in the configuration of a named service, because saga definitions are stored "
        "unencrypted",
        name);
  }

  const auto reserved = {"host", "content-length", "transfer-encoding", "connection",     "expect",
                         "te",   "trailer",        "upgrade",           "idempotency-key"};
  if (folded.starts_with("vow-") || std::find(reserved.begin(), reserved.end(), folded) != reserved.end())
    return fmt::format("the header {} is reserved for the coordinator", name);

  if (!is_printable(header.value))
    return fmt::format("the header {} contains a line break or another control character", name);
  if (header.value.size() > max_url_bytes)
    return fmt::format("the header {} exceeds {} bytes", name, max_url_bytes);
  return {};
}

Result<std::string, std::string> expand_placeholders(std::string_view text, const Lookup& lookup,
                                                     bool is_url) {
  using Type = json::Text::Type;
  const std::vector<std::string_view> parts = split_placeholders(text);
  std::string out(parts.front());
  for (std::size_t i = 1; i < parts.size(); i += 2) {
    const auto failure = [&](std::string_view cause) {
      return Failure{fmt::format("cannot use {} in {}: {}", vow::quoted(parts[i]),
                                 is_url ? "a URL" : "a header", cause)};
    };

    const auto found = lookup(parts[i]);
    if (!found) return Failure{found.error()};
    const auto value = json::Text::parse(*found);
    const bool is_scalar =
        value && value->type() != Type::null && value->type() != Type::array && value->type() != Type::object;
    if (!is_scalar) return failure("the value is not a string, a number or a boolean");

    const std::string content = value->to_string();
    if (is_url && content.empty()) return failure("the value is empty");
    if (!is_url && !is_printable(content))
      return failure("the value contains a line break or another control character");

    out += is_url ? percent_encode(content) : content;
    out += parts[i + 1];
    if (out.size() > max_url_bytes) return failure(fmt::format("the result exceeds {} bytes", max_url_bytes));
  }

  // Harmless values can still combine with their neighbours into such a segment.
  if (is_url && parts.size() > 1 && climbs(out))
    return Failure{std::string("a placeholder in the URL yields a path segment \".\" or \"..\"")};
  return out;
}

}  // namespace

bool is_valid_http_call(std::string_view call) {
  const std::size_t space = std::min(call.find(' '), call.size());
  const std::string_view method = call.substr(0, space);
  const std::string_view url = call.substr(std::min(space + 1, call.size()));

  const auto methods = {"POST", "PUT", "PATCH", "DELETE", "GET"};
  if (std::find(methods.begin(), methods.end(), method) == methods.end()) return false;
  if (!is_printable(url) || url.find(' ') != std::string_view::npos) return false;

  if (url.starts_with(service_scheme)) return is_valid_name(service_name(url));
  return (url.starts_with("http://") || url.starts_with("https://")) && is_valid_authority(service_name(url));
}

std::string http_call_error(std::string_view call, const HttpOptions& options) {
  if (std::string error = url_error(call); !error.empty()) return error;

  if (options.headers.size() > max_headers) return fmt::format("at most {} headers are allowed", max_headers);
  for (const Header& header : options.headers) {
    if (std::string error = header_error(header); !error.empty()) return error;
    if (std::ranges::count(options.headers, header.name, &Header::name) > 1)
      return fmt::format("duplicate header {}", vow::quoted(header.name));
  }

  if (options.timeout_ms > max_http_timeout_ms) return "\"timeout\" must be at most 10m";
  for (const std::uint16_t status : options.accept_on) {
    if (std::ranges::count(options.reject_on, status) > 0)
      return fmt::format("status {} is in both \"accept_on\" and \"reject_on\"", status);
  }
  return {};
}

Result<std::string, std::string> expand_url(std::string_view call, const Lookup& lookup) {
  return expand_placeholders(call, lookup, true);
}

Result<std::string, std::string> expand_header(std::string_view value, const Lookup& lookup) {
  return expand_placeholders(value, lookup, false);
}

}  // namespace vow::sagas
