#include "coordinator/state/saga/references.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/base/units.h"

namespace vow::sagas {
namespace {

// Returns whether `text` starts with `pattern`, in which '0' stands for any digit.
bool starts_like(std::string_view text, std::string_view pattern) {
  return text.size() >= pattern.size() &&
         std::equal(pattern.begin(), pattern.end(), text.begin(),
                    [](char wanted, char c) { return wanted == '0' ? c >= '0' && c <= '9' : c == wanted; });
}

// Returns nullopt if the date does not exist.
std::optional<std::int64_t> days_since_1970(int year, int month, int day) {
  const auto leap_years_until = [](int last) { return last / 4 - last / 100 + last / 400; };
  const int leap_day = leap_years_until(year) - leap_years_until(year - 1);

  const int month_days[] = {31, 28 + leap_day, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
  if (month < 1 || month > 12 || day < 1 || day > month_days[month - 1]) return std::nullopt;

  return 365 * (year - 1970) + leap_years_until(year - 1) - leap_years_until(1969) +
         std::accumulate(month_days, month_days + month - 1, day - 1);
}

// Parses a time such as "2030-01-31T12:00:00.250+01:00" into milliseconds since 1970. An earlier time yields
// 0.
std::optional<std::uint64_t> parse_rfc3339(std::string_view text) {
  constexpr std::string_view pattern = "0000-00-00T00:00:00";
  if (!starts_like(text, pattern)) return std::nullopt;
  const auto field = [&](std::size_t position, std::size_t size) {
    return static_cast<int>(parse_number(text.substr(position, size)).value_or(0));
  };

  const std::optional<std::int64_t> days = days_since_1970(field(0, 4), field(5, 2), field(8, 2));
  const int hour = field(11, 2);
  const int minute = field(14, 2);
  const int second = field(17, 2);  // 60 is a leap second
  if (!days || hour > 23 || minute > 59 || second > 60) return std::nullopt;
  std::int64_t ms = (((*days * 24 + hour) * 60 + minute) * 60 + second) * 1'000;
  text.remove_prefix(pattern.size());

  // Add the fraction of a second. Digits beyond milliseconds are ignored.
  if (starts_like(text, ".0")) {
    text.remove_prefix(1);
    for (std::int64_t scale = 100; starts_like(text, "0"); scale /= 10) {
      ms += scale * field(0, 1);
      text.remove_prefix(1);
    }
  }

  // Subtract the offset from UTC.
  if (text.size() == 6 && (starts_like(text, "+00:00") || starts_like(text, "-00:00"))) {
    const std::int64_t offset_minutes = field(1, 2) * 60 + field(4, 2);
    ms += (text.front() == '+' ? -60'000 : 60'000) * offset_minutes;
  } else if (text != "Z") {
    return std::nullopt;
  }
  return static_cast<std::uint64_t>(std::max<std::int64_t>(ms, 0));
}

std::string not_found_error(const Reference& reference, std::string_view segment) {
  return fmt::format("cannot resolve {}: {} not found", vow::quoted(reference.text), vow::quoted(segment));
}

}  // namespace

Result<Reference, std::string> parse_reference(std::string_view text) {
  using Root = Reference::Root;
  if (text == "$.step.key") return Reference{text, Root::step_key};
  if (text == "$.saga.id") return Reference{text, Root::saga_id};
  if (text == "$.saga.reason") return Reference{text, Root::reason};

  const std::vector<std::string_view> parts = split_at(text, '.');
  const std::string_view root = parts.size() > 1 && parts[0] == "$" ? parts[1] : std::string_view();
  const std::size_t root_parts = root == "steps" ? 3 : 2;  // "$.steps.NAME" or "$.input"
  if (parts.size() > max_path_depth + root_parts)
    return Failure{fmt::format("{} is more than {} levels deep", vow::quoted(text), max_path_depth)};

  if (root == "input") return Reference{text, Root::input, {}, {parts.begin() + 2, parts.end()}};
  if (root == "output") return Reference{text, Root::output, {}, {parts.begin() + 2, parts.end()}};
  if (root == "steps" && parts.size() > 2)
    return Reference{text, Root::steps, parts[2], {parts.begin() + 3, parts.end()}};
  return Failure{fmt::format(
      "{} must start with $.input, $.steps.NAME or $.output, or be $.step.key, $.saga.id or $.saga.reason",
      vow::quoted(text))};
}

Result<json::Text, std::string> follow(json::Text document, const Reference& reference) {
  for (const std::string_view segment : reference.path) {
    const std::optional<json::Text> child = document.find(segment);
    if (!child) return Failure{not_found_error(reference, segment)};
    document = *child;
  }
  return document;
}

Result<std::string, std::string> substitute(std::string_view value, const Lookup& lookup) {
  // The input of an `on_end` call holds a result, and so may have one more level than other values.
  const auto parsed = json::Text::parse(value, json::max_text_depth + 1);
  const std::string compact = parsed ? parsed->compact() : json::value_or_string(value);

  // After the first error, no further reference is looked up.
  std::string error;
  const auto replace = [&](const json::Text& token) -> std::optional<std::string> {
    const std::string content = token.to_string();
    if (content.starts_with("$$")) return json::quote(std::string_view(content).substr(1));
    if (!content.starts_with("$.") || !error.empty()) return std::nullopt;

    auto replacement = lookup(content);
    if (replacement) return *std::move(replacement);
    error = replacement.error();
    return std::nullopt;
  };

  std::string result = json::replace_strings(compact, replace);
  if (!error.empty()) return Failure{std::move(error)};
  return result;
}

std::string escape_references(std::string_view value) {
  return json::replace_strings(value, [](const json::Text& token) {
    return token.to_string().starts_with('$')
               ? std::optional(std::string("\"$").append(token.view().substr(1)))
               : std::nullopt;
  });
}

std::vector<std::string_view> split_placeholders(std::string_view text) {
  std::vector<std::string_view> parts;
  while (true) {
    const std::size_t start = text.find("{$.");
    const std::size_t end = text.find('}', start);
    if (end == std::string_view::npos) break;
    parts.push_back(text.substr(0, start));
    parts.push_back(text.substr(start + 1, end - start - 1));
    text.remove_prefix(end + 1);
  }
  parts.push_back(text);
  return parts;
}

const std::vector<std::string>& operator_names() {
  static const std::vector<std::string> names{"equals",       "not_equals", "less_than", "at_most",
                                              "greater_than", "at_least",   "present"};
  return names;
}

Result<bool, std::string> evaluate_condition(const Condition& condition,
                                             const Result<json::Text, std::string>& value) {
  using Operator = Condition::Operator;
  if (condition.op == Operator::present)
    return (value.ok() && value->type() != json::Text::Type::null) == (condition.literal == "true");
  if (!value) return Failure{value.error()};

  const auto literal = json::Text::parse(condition.literal);
  const std::partial_ordering order =
      literal ? json::compare(*value, *literal) : std::partial_ordering::unordered;
  if (condition.op == Operator::equals) return std::is_eq(order);
  if (condition.op == Operator::not_equals) return std::is_neq(order);

  if (order == std::partial_ordering::unordered) {
    return Failure{fmt::format("cannot order {} and {}: their types differ", vow::quoted(condition.reference),
                               vow::quoted(condition.literal))};
  }
  if (condition.op == Operator::less_than) return std::is_lt(order);
  if (condition.op == Operator::at_most) return std::is_lteq(order);
  return condition.op == Operator::greater_than ? std::is_gt(order) : std::is_gteq(order);
}

bool ValueIndex::charge(std::size_t bytes) {
  if (bytes > remaining_bytes_) {
    ++failed_charges_;
    return false;
  }
  remaining_bytes_ -= bytes;
  return true;
}

std::string ValueIndex::budget_error() const {
  return fmt::format(
      "the references scan more than the limit of {} bytes; refer to fewer or smaller parts, or keep smaller "
      "outputs with \"output\"",
      limit_bytes_);
}

Result<json::Text, std::string> ValueIndex::open(std::string_view text, bool may_be_json) {
  if (text.empty()) return json::Text::parse(may_be_json ? "null" : "\"\"");
  if (const auto it = documents_.find(text.data()); it != documents_.end()) return it->second.value;
  if (!charge(text.size())) return Failure{budget_error()};

  Document& document = documents_[text.data()];
  if (const auto value = json::Text::parse(text); may_be_json && value) {
    document.value = *value;
  } else {
    document.converted = json::quote(text);
    document.value = *json::Text::parse(document.converted);
  }
  return document.value;
}

const ValueIndex::Children* ValueIndex::children_of(const json::Text& parent) {
  // Indexing a child takes about as long as scanning this many bytes.
  constexpr std::size_t member_cost = 64;
  constexpr std::size_t element_cost = 8;
  if (const auto it = children_.find(parent.view().data()); it != children_.end()) return &it->second;
  if (!charge(parent.view().size())) return nullptr;

  Children& children = children_[parent.view().data()];
  auto members = parent.members();
  for (auto& [member, value] : members) children.members.insert_or_assign(std::move(member), value);
  children.elements = parent.elements();

  // The number of children is known only now, so their cost can only exhaust the budget.
  remaining_bytes_ -=
      std::min(remaining_bytes_, members.size() * member_cost + children.elements.size() * element_cost);
  return &children;
}

Result<json::Text, std::string> ValueIndex::find(json::Text document, const Reference& reference) {
  // Parsing and resolving a reference takes about as long as scanning this many bytes.
  constexpr std::size_t reference_cost = 96;
  if (!charge(reference_cost)) return Failure{budget_error()};

  for (const std::string_view segment : reference.path) {
    const Children* const children = children_of(document);
    if (children == nullptr) return Failure{budget_error()};
    if (const auto it = children->members.find(segment); it != children->members.end()) {
      document = it->second;
    } else if (const auto index = parse_number(segment); index && *index < children->elements.size()) {
      document = children->elements[*index];
    } else {
      return Failure{not_found_error(reference, segment)};
    }
  }
  return document;
}

Result<bool, std::string> ValueIndex::evaluate(const Condition& condition, const Reference& reference,
                                               json::Text document) {
  const std::size_t earlier_failures = failed_charges_;
  const auto value = find(document, reference);
  // A value that the budget did not reach must not count as absent.
  if (failed_charges_ > earlier_failures) return Failure{budget_error()};

  const bool is_compared = value.ok() && condition.op != Condition::Operator::present;
  if (is_compared && !charge(value->view().size())) return Failure{budget_error()};
  return evaluate_condition(condition, value);
}

Result<std::uint64_t, std::string> parse_sleep_ms(std::string_view value, bool is_until) {
  const auto parsed = json::Text::parse(value);
  const std::string text = parsed ? parsed->to_string() : std::string(value);

  if (!is_until) {
    if (const auto ms = parse_duration_ms(text); ms && *ms <= max_duration_ms) return *ms;
    return Failure{fmt::format("{} is not a duration such as \"10m\"", vow::quoted(text))};
  }

  constexpr std::uint64_t year_10000_ms = 253'402'300'800'000;
  if (const auto time_ms = parse_number(value); time_ms && *time_ms < year_10000_ms) return *time_ms;
  if (const auto time_ms = parse_rfc3339(text)) return *time_ms;
  return Failure{fmt::format("{} is not a time such as \"2030-01-31T12:00:00Z\"", vow::quoted(text))};
}

}  // namespace vow::sagas
