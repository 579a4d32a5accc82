// Strict parsing of JSON into POCO's values, and serialization. text.h handles JSON without
// converting it.
#pragma once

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

// A number inside a Value that is not a 64-bit integer. It is printed as it is.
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

// Converts a JSON object without duplicate keys, or returns an error message. Blank input is an empty object. A
// converted value takes about a hundred bytes.
[[nodiscard]] Result<Object, std::string> parse_object(std::string_view text);
// Converts a trusted value, and keeps the order of its members. The time is quadratic in their number.
[[nodiscard]] Value to_ordered_value(const Text& text);

// Serializes `value` without whitespace.
[[nodiscard]] std::string print(const Value& value);

}  // namespace vow::json
