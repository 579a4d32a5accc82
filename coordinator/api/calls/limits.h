// Validates requests against the limits in the IDL, for both Thrift and HTTP.
#pragma once

#include <string>
#include <type_traits>

#include "thrift/gen/client/fields.h"

namespace vow::api {

// The first validation error in a request. The setters return false so that callers can stop validating.
class ValidationError {
 public:
  bool set(std::string message);
  bool expected(std::string_view expectation, std::string_view actual);
  bool missing(const Field& field) { return expected(field.expected, "nothing: the field is missing"); }
  // Prepend a component to the error's path, innermost first.
  bool in_field(const Field& field);
  bool in_element(std::size_t index);
  [[nodiscard]] bool is_set() const { return !message_.empty(); }
  // Example: "preparations[1].nonce: expected an integer from 0 to 1099511627775, got -1"
  [[nodiscard]] std::string text() const;

 private:
  std::string path_;
  std::string message_;
};

bool is_number_within_limits(const Field& field, std::int64_t number, ValidationError& error);
bool is_within_limits(const Field& field, const std::string& text, ValidationError& error);

// Pass Field() for a top-level struct.
template <class T>
bool is_within_limits(const Field& field, const T& value, ValidationError& error) {
  if constexpr (std::is_enum_v<T>) {
    return enum_names(value).contains(value) || error.expected(field.expected_element, std::to_string(value));
  } else if constexpr (std::is_integral_v<T>) {
    return is_number_within_limits(field, value, error);
  } else if constexpr (is_list<T>) {
    if (value.size() > field.count)
      return error.expected(field.expected, std::to_string(value.size()) + " elements");

    for (std::size_t i = 0; i < value.size(); ++i) {
      if (!is_within_limits(field, value[i], error)) return error.in_element(i);
    }
    return true;
  } else {
    return visit_fields(value, [&](const Field& member, const auto& inner, bool is_set) {
      if (is_set) return is_within_limits(member, inner, error) || error.in_field(member);
      if (!member.is_required) return true;

      error.missing(member);
      return error.in_field(member);
    });
  }
}

}  // namespace vow::api
