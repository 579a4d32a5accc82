#include "coordinator/api/calls/limits.h"

#include <utility>

#include <fmt/format.h>

#include "common/base/endpoint.h"
#include "common/base/strings.h"
#include "common/types/labels.h"
#include "common/types/wire_states.h"
#include "coordinator/service/types/page.h"
#include "coordinator/state/saga/definition.h"
#include "coordinator/state/saga/records.h"

namespace vow::api {

bool is_xid(const std::string& text) { return txn::parse_xid(text).has_value(); }
bool is_saga(const std::string& text) { return sagas::parse_saga_id(text).has_value(); }
bool is_cursor(const std::string& text) { return is_saga(services::parse_cursor(text).id); }
bool is_branch(const std::string& text) { return txn::BranchName::parse(text).has_value(); }
bool is_node(const std::string& text) { return parse_number(text).value_or(0) != 0; }
bool is_address(const std::string& text) { return parse_endpoint(text).has_value(); }
bool is_name(const std::string& text) { return is_printable(text); }
bool is_identifier(const std::string& text) { return sagas::is_valid_name(text); }
bool is_role(const std::string& text) { return access::parse_role(text).has_value(); }
bool is_principal(const std::string& text) { return access::is_principal(text); }
bool is_pattern(const std::string& text) { return access::is_pattern(text); }
bool is_label(const std::string& text) { return is_valid_label(text); }

bool is_step_branch(const std::string& text) {
  const auto branch = txn::BranchName::parse(text);
  return branch && branch->is_saga_step();
}

bool is_state(const std::string& text) {
  const auto state = parse_name<wire::TransactionState>(text);
  return state && state != wire::TransactionState::unknown;
}

bool is_number_within_limits(const Field& field, std::int64_t number, ValidationError& error) {
  // Most fields are unsigned, so a negative number stands for a very large one.
  const auto size = static_cast<std::uint64_t>(number);
  const bool fits =
      (number < 0 && number >= field.min) || (std::cmp_greater_equal(size, field.min) && size <= field.max);
  return fits || error.expected(field.expected_element, std::to_string(number));
}

bool is_within_limits(const Field& field, const std::string& text, ValidationError& error) {
  const bool fits = std::ssize(text) >= field.min && text.size() <= field.max;
  const bool is_valid = fits && (!field.check || field.check(text));
  return is_valid || error.expected(field.expected_element, vow::quoted(text));
}

std::string ValidationError::text() const {
  return path_.empty() ? message_ : path_.substr(1) + ": " + message_;
}

bool ValidationError::set(std::string message) {
  message_ = std::move(message);
  return false;
}

bool ValidationError::expected(std::string_view expectation, std::string_view actual) {
  return set(fmt::format("expected {}, got {}", expectation, actual));
}

bool ValidationError::in_field(const Field& field) {
  path_ = fmt::format(".{}{}", field.name, path_);
  return false;
}

bool ValidationError::in_element(std::size_t index) {
  path_ = fmt::format("[{}]{}", index, path_);
  return false;
}

}  // namespace vow::api
