// Validates requests against the limits in the IDL, for both Thrift and HTTP.
#pragma once

#include <string>
#include <type_traits>

#include "thrift/gen/client/fields.h"

namespace vow::api {

// The first validation error in a request. The setters return false so that callers can stop validating.
class Mistake {
 public:
  bool is(std::string what);
  bool expected(std::string_view wanted, std::string_view got);
  bool missing(const Field& field) { return expected(field.expected, "nothing: the field is missing"); }
  // Prepend a component to the error's path, innermost first.
  bool in(const Field& field);
  bool in_element(std::size_t index);
  [[nodiscard]] bool is_found() const { return !what_.empty(); }
  // Example: "preparations[1].nonce: expected an integer from 0 to 1099511627775, got -1"
  [[nodiscard]] std::string text() const;

 private:
  std::string path_, what_;
};

bool is_number_within_limits(const Field& field, std::int64_t number, Mistake& mistake);
bool is_within_limits(const Field& field, const std::string& text, Mistake& mistake);

// Pass Field() for a top-level struct.
template <class T>
bool is_within_limits(const Field& field, const T& value, Mistake& mistake) {
  if constexpr (std::is_enum_v<T>) {
    return enum_names(value).contains(value) ||
           mistake.expected(field.expected_element, std::to_string(value));
  } else if constexpr (std::is_integral_v<T>) {
    return is_number_within_limits(field, value, mistake);
  } else if constexpr (is_list<T>) {
    if (value.size() > field.count)
      return mistake.expected(field.expected, std::to_string(value.size()) + " elements");
    for (std::size_t i = 0; i < value.size(); ++i)
      if (!is_within_limits(field, value[i], mistake)) return mistake.in_element(i);
    return true;
  } else {
    return visit_fields(value, [&](const Field& each, const auto& inner, bool is_set) {
      const bool is_good =
          is_set ? is_within_limits(each, inner, mistake) : !each.is_required || mistake.missing(each);
      return is_good || mistake.in(each);
    });
  }
}

}  // namespace vow::api
