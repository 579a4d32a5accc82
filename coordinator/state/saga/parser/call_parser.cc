#include "coordinator/state/saga/parser/call_parser.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "coordinator/state/saga/http_call.h"

namespace vow::sagas {
namespace {

// Reads "query" or "headers". A value that is a reference becomes a placeholder, except in a step of a saga
// as code (`is_code`), whose function may build values from untrusted text.
std::vector<Header> read_parameters(ObjectReader& reader, std::string_view name, bool is_code) {
  using Type = json::Text::Type;
  constexpr std::string_view expected = "an object of strings, numbers and booleans";
  std::vector<Header> parameters;
  const json::Text object = reader.get(name, Type::object, expected).value_or(json::Text());
  for (const auto& [key, value] : object.members()) {
    if (value.type() == Type::null || value.type() == Type::array || value.type() == Type::object)
      reader.add_type_error(name, expected);

    std::string text = value.to_string();
    if (!is_code && text.starts_with("$.")) text = fmt::format("{{{}}}", text);
    if (!is_code && text.starts_with("$$")) text.erase(0, 1);
    parameters.push_back({key, std::move(text)});
  }
  return parameters;
}

// Reads either "url", or "service" and "path". Adds an error and returns "url" as it is if they are invalid.
std::string read_base_url(ObjectReader& reader) {
  const std::optional<std::string> service = reader.get_string("service");
  const std::optional<std::string> path = reader.get_string("path");
  std::string url = reader.get_string("url").value_or("");

  const bool is_url_form = !url.empty() && !service && !path;
  if (is_url_form) return url;

  const bool is_service_form = service && url.empty();
  if (!is_service_form) {
    reader.add_error(R"(expected either "service" and "path", or "url")");
    return url;
  }
  if (!is_valid_name(*service)) {
    reader.add_error("invalid service name " + vow::quoted(*service));
    return url;
  }
  if (path && !path->starts_with('/')) {
    reader.add_error("\"path\" must start with '/'");
    return url;
  }
  return fmt::format("{}{}{}", service_scheme, *service, path.value_or(""));
}

// Percent-encodes the literal text of a query value. Placeholders stay as they are, because their values are
// encoded when they are expanded.
std::string encode_query_value(const std::string& value, bool is_code) {
  if (is_literal_parameter(value, is_code)) return percent_encode(value);

  std::string encoded;
  const std::vector<std::string_view> parts = split_placeholders(value);
  for (std::size_t i = 0; i < parts.size(); ++i) {
    const bool is_placeholder = i % 2 == 1;
    if (is_placeholder) {
      encoded += fmt::format("{{{}}}", parts[i]);
    } else {
      encoded += percent_encode(parts[i]);
    }
  }
  return encoded;
}

// Returns the URL of a call with its query. The query is read even after an error, so that all errors are
// reported together.
std::string read_url(ObjectReader& reader, bool is_code) {
  std::string url = read_base_url(reader);

  char separator = url.find('?') == std::string::npos ? '?' : '&';
  for (const Header& parameter : read_parameters(reader, "query", is_code)) {
    url += fmt::format("{}{}=", separator, percent_encode(parameter.name));
    url += encode_query_value(parameter.value, is_code);
    separator = '&';
  }
  return url;
}

std::optional<std::vector<std::uint16_t>> read_statuses(ObjectReader& reader, std::string_view name,
                                                        std::uint64_t lowest) {
  const std::optional<json::Text> list = reader.get(name, json::Text::Type::array, "a list of HTTP statuses");
  if (!list) return std::nullopt;

  std::vector<std::uint16_t> statuses;
  for (const json::Text& element : list->elements()) {
    const std::uint64_t status = parse_number(element.view()).value_or(0);
    if (status < lowest || status > 599) {
      reader.add_type_error(name, fmt::format("a list of HTTP statuses from {} to 599", lowest));
      break;
    }
    const auto code = static_cast<std::uint16_t>(status);
    if (std::ranges::count(statuses, code) == 0) statuses.push_back(code);
  }
  return statuses;
}

}  // namespace

ParsedCall parse_call(const json::Text& source, ObjectReader& parent, std::string_view name, CallRole role,
                      bool is_code) {
  if (source.type() == json::Text::Type::string) return {.call = source.to_string()};
  if (source.type() != json::Text::Type::object) {
    parent.add_type_error(name, "a string or an object");
    return {};
  }

  ObjectReader reader(source, parent, name);
  const std::string method = reader.get_string("method").value_or("POST");
  if (!is_valid_http_call(method + " http://host"))
    reader.add_type_error("method", "GET, POST, PUT, PATCH or DELETE");
  ParsedCall parsed{.call = method + " " + read_url(reader, is_code)};

  HttpOptions options{.headers = read_parameters(reader, "headers", is_code)};
  for (Header& header : options.headers) {
    for (char& c : header.name) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  }

  // The body of a step is its input. That of an `on_end` call is fixed.
  if (role != CallRole::on_end) {
    std::string& body = role == CallRole::step ? parsed.body : options.body;
    body = reader.get_json("body");
    if (method == "GET" && !body.empty()) reader.add_error("a GET request cannot have a \"body\"");
  }
  options.timeout_ms = reader.get_duration_ms("timeout").value_or(0);

  // An accepted status is removed from the default rejections, but not from an explicit list.
  options.accept_on = read_statuses(reader, "accept_on", /*lowest=*/200).value_or(options.accept_on);
  std::erase_if(options.reject_on,
                [&](std::uint16_t status) { return std::ranges::count(options.accept_on, status) > 0; });
  if (role == CallRole::step)
    options.reject_on = read_statuses(reader, "reject_on", /*lowest=*/300).value_or(options.reject_on);

  if (options != HttpOptions()) parsed.options = std::move(options);
  return parsed;
}

}  // namespace vow::sagas
