#include "participant-sdk/cpp/saga/step_json.h"

#include <algorithm>
#include <ctime>

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/json/text.h"
#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {
namespace {

std::string named_object(const std::string& name) {
  std::string object;
  json::add_member(object, "name", json::quote(name));
  return object;
}

// Adds nothing if `value` is empty.
void add_checked_json(std::string& object, const char* member, const std::string& value) {
  if (value.empty()) return;
  throw_if_unusable(member, value);
  const auto parsed = json::Text::parse(value);
  if (!parsed) {
    throw bad_options(fmt::format("the {} of a saga step is not valid JSON: {}", member, parsed.error()),
                      "pass a single JSON value; a string needs its quotes");
  }
  json::add_member(object, member, value);
}

void add_string_map(std::string& object, const char* member,
                    const std::map<std::string, std::string>& values) {
  std::string map;
  for (const auto& [key, value] : values) json::add_member(map, key, json::quote(value));
  if (!map.empty()) json::add_member(object, member, map);
}

std::string encode_duration(std::chrono::milliseconds duration) {
  return fmt::format("\"{}ms\"", std::max<std::int64_t>(duration.count(), 1));
}

// Returns an empty string if there is no call.
std::string encode_saga_call(const saga_call& call) {
  if (const auto* const text = std::get_if<std::string>(&call)) {
    return text->empty() ? "" : json::quote(*text);
  }

  const auto& http = std::get<http_call>(call);
  std::string object;
  json::add_member(object, "service", json::quote(http.service));
  json::add_member(object, "method", json::quote(http.method));
  json::add_member(object, "path", json::quote(http.path));
  add_string_map(object, "query", http.query);
  add_string_map(object, "headers", http.headers);
  add_checked_json(object, "body", http.body);

  if (http.timeout.count() != 0) json::add_member(object, "timeout", encode_duration(http.timeout));
  if (http.reject_on) {
    json::add_member(object, "reject_on", fmt::format("[{}]", fmt::join(*http.reject_on, ",")));
  }
  if (!http.accept_on.empty()) {
    json::add_member(object, "accept_on", fmt::format("[{}]", fmt::join(http.accept_on, ",")));
  }
  return object;
}

}  // namespace

std::string unusable_output_marker(const std::string& cause) {
  return fmt::format("{}{}\n", unusable_output_prefix, cause);
}

void throw_if_unusable(const char* member, const std::string& value) {
  const std::size_t marker = value.find(unusable_output_prefix);
  if (marker == std::string::npos) return;
  const std::size_t start = marker + unusable_output_prefix.size();
  throw bad_options(
      fmt::format("cannot build the {}: {}", member, value.substr(start, value.find('\n', start) - start)),
      "correct the response, or select fewer fields with step_options::output");
}

std::string encode_call_step(const std::string& name, const step_options& options) {
  std::string object = named_object(name);
  const std::string call = encode_saga_call(options.call);
  const char* const call_member = std::holds_alternative<http_call>(options.call) ? "http" : "call";
  if (!call.empty()) json::add_member(object, call_member, call);
  add_checked_json(object, "input", options.input);

  const std::string compensation = encode_saga_call(options.compensate);
  if (!compensation.empty()) json::add_member(object, "compensate", compensation);
  if (options.pivot) json::add_member(object, "pivot", "true");
  if (options.in_doubt == in_doubt_policy::repeat) json::add_member(object, "in_doubt", R"("repeat")");
  add_checked_json(object, "reject_when", options.reject_when);

  if (!options.output.empty()) {
    std::vector<std::string> paths;
    for (const std::string& path : options.output) paths.push_back(json::quote(path));
    json::add_member(object, "output", fmt::format("[{}]", fmt::join(paths, ",")));
  }

  if (options.retry) {
    json::add_member(object, "retry",
                     fmt::format(R"({{"max_attempts":{},"initial_backoff":{},"max_backoff":{}}})",
                                 options.retry->max_attempts, encode_duration(options.retry->initial_backoff),
                                 encode_duration(options.retry->max_backoff)));
  }
  return object;
}

std::string encode_value_step(const std::string& name, const std::string& value) {
  std::string object = named_object(name);
  add_checked_json(object, "value", value.empty() ? "null" : value);
  return object;
}

std::string encode_sleep_step(const std::string& name, std::chrono::milliseconds duration) {
  std::string object = named_object(name);
  json::add_member(object, "sleep", encode_duration(duration));
  return object;
}

std::string encode_sleep_step(const std::string& name, std::chrono::system_clock::time_point until) {
  const std::int64_t unix_ms = std::max<std::int64_t>(
      std::chrono::ceil<std::chrono::milliseconds>(until.time_since_epoch()).count(), 0);
  const std::time_t seconds = unix_ms / 1'000;

  std::string object = named_object(name);
  json::add_member(
      object, "sleep",
      fmt::format(R"({{"until":"{:%Y-%m-%dT%H:%M:%S}.{:03}Z"}})", fmt::gmtime(seconds), unix_ms % 1'000));
  return object;
}

std::string encode_wait_step(const std::string& signal, std::chrono::milliseconds timeout,
                             const std::string& fallback) {
  std::string wait;
  json::add_member(wait, "signal", json::quote(signal));
  if (timeout.count() != 0) json::add_member(wait, "timeout", encode_duration(timeout));
  add_checked_json(wait, "default", fallback);

  std::string object = named_object(signal);
  json::add_member(object, "wait_for", wait);
  return object;
}

}  // namespace vow::sdk
