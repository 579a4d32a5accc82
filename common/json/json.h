// Strict parsing of untrusted JSON into POCO's values, and serialization. text.h handles JSON without
// converting it.
#pragma once

#include <cstddef>
#include <cstdlib>
#include <string>
#include <string_view>
#include <typeinfo>
#include <utility>

#include <Poco/Dynamic/VarHolder.h>
#include <Poco/JSON/Array.h>
#include <Poco/JSON/Object.h>

#include "common/base/result.h"
#include "common/json/text.h"

namespace vow::json {

// Compact JSON inside a Value, which is printed as it is: a number that is not a 64-bit integer, or an array
// or an object that has not been expanded.
struct Raw {
  std::string text;
};

}  // namespace vow::json

template <>
class Poco::Dynamic::VarHolderImpl<vow::json::Raw> final : public Poco::Dynamic::VarHolder {
 public:
  explicit VarHolderImpl(vow::json::Raw value) : value_(std::move(value)) {}

  using VarHolder::convert;
  void convert(std::string& to) const override { to = value_.text; }
  void convert(double& to) const override { to = std::strtod(value_.text.c_str(), nullptr); }
  const std::type_info& type() const override { return typeid(vow::json::Raw); }
  VarHolder* clone(Poco::Placeholder<VarHolder>* holder = nullptr) const override {
    return cloneHolder(holder, value_);
  }
  const vow::json::Raw& value() const { return value_; }

 private:
  vow::json::Raw value_;
};

namespace vow::json {

using Value = Poco::Dynamic::Var;
using Object = Poco::JSON::Object::Ptr;
using Array = Poco::JSON::Array::Ptr;

// Allows for a value of `max_text_depth` inside a request or a response.
inline constexpr std::size_t max_document_depth = max_text_depth + 16;

inline constexpr std::size_t any_size = ~std::size_t{0};

// Parses a JSON object, or returns an error message. Blank input is an empty object. Arrays and objects below
// `levels` stay Raw. Duplicate keys are rejected in the other objects. A converted value takes about a
// hundred bytes, so an array or object with more than `max_children` is rejected before it is converted.
[[nodiscard]] Result<Object, std::string> parse_object(std::string_view text,
                                                       std::size_t levels = max_document_depth,
                                                       std::size_t max_children = any_size);
// Converts one more level of a Raw array or object, and copies other values. Fails as parse_object() does.
[[nodiscard]] Result<void, std::string> expand(const Value& from, Value& to,
                                               std::size_t max_children = any_size);
// Converts a trusted value, and keeps the order of its members. The time is quadratic in their number.
[[nodiscard]] Value to_ordered_value(const Text& text);

// Serializes `value` without whitespace.
[[nodiscard]] std::string print(const Value& value);

}  // namespace vow::json
