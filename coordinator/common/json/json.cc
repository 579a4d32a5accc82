#include "coordinator/common/json/json.h"

#include <algorithm>
#include <set>
#include <sstream>
#include <vector>

#include <Poco/Exception.h>
#include <Poco/JSON/JSONException.h>
#include <Poco/JSON/ParseHandler.h>
#include <Poco/JSON/Parser.h>
#include <Poco/JSON/Stringifier.h>
#include <Poco/JSONString.h>
#include <fmt/format.h>

#include "coordinator/common/base/strings.h"

namespace vow::json {
namespace {

constexpr std::size_t max_depth = 16;

// Rejects duplicate keys. POCO would keep the last one, while another parser might keep the first.
class StrictHandler final : public Poco::JSON::ParseHandler {
 public:
  void startObject() override {
    names_.emplace_back();
    ParseHandler::startObject();
  }
  void endObject() override {
    names_.pop_back();
    ParseHandler::endObject();
  }
  void key(const std::string& name) override {
    if (!names_.back().insert(name).second) {
      throw Poco::JSON::JSONException(fmt::format("duplicate field {}", quoted(name)));
    }
    ParseHandler::key(name);
  }

 private:
  std::vector<std::set<std::string>> names_;
};

bool is_digit(char c) { return c >= '0' && c <= '9'; }

// Returns the first integer outside of strings that exceeds 64 bits. POCO would parse 2^64 as 0.
std::string_view find_too_large_number(std::string_view text) {
  bool in_string = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (in_string && text[i] == '\\') {
      ++i;
    } else if (text[i] == '"') {
      in_string = !in_string;
    } else if (!in_string && is_digit(text[i])) {
      const std::size_t end = std::min(text.find_first_not_of("0123456789.eE+-", i), text.size());
      const std::string_view number = text.substr(i, end - i);
      const bool is_integer = number.find_first_of(".eE") == std::string_view::npos;
      const std::string_view largest =
          i > 0 && text[i - 1] == '-' ? "9223372036854775808" : "18446744073709551615";
      if (is_integer &&
          (number.size() > largest.size() || (number.size() == largest.size() && number > largest)))
        return number;
      i = end - 1;
    }
  }
  return {};
}

bool is_blank(std::string_view text) { return text.find_first_not_of(" \t\r\n") == std::string_view::npos; }

}  // namespace

Result<Poco::JSON::Object::Ptr, std::string> parse_object(std::string_view text) {
  if (is_blank(text)) return Poco::JSON::Object::Ptr(new Poco::JSON::Object);
  const std::string_view too_large = find_too_large_number(text);
  if (!too_large.empty()) {
    return Failure{fmt::format("the number {} in the body is out of range", quoted(too_large))};
  }
  if (text.find('\0') != std::string_view::npos) {
    return Failure{std::string("the body is not valid JSON: it contains a NUL byte")};
  }
  try {
    Poco::JSON::Handler::Ptr handler = new StrictHandler;
    Poco::JSON::Parser parser(handler);
    parser.setDepth(max_depth);
    const Poco::Dynamic::Var parsed = parser.parse(std::string(text));
    if (parsed.type() == typeid(Poco::JSON::Object::Ptr)) return parsed.extract<Poco::JSON::Object::Ptr>();
    return Failure{std::string("the body is JSON, but not an object: expected {\"field\": value, …}")};
  } catch (const Poco::Exception& error) {
    return Failure{fmt::format("the body is not a valid JSON object: {}", sanitize_utf8(error.message()))};
  }
}

std::optional<Poco::Dynamic::Var> parse_value(std::string_view text) {
  if (is_blank(text)) return std::nullopt;
  const auto wrapped = parse_object(fmt::format("{{\"value\":{}}}", text));
  // The size check rejects input such as `1,"other":2`.
  if (!wrapped || (*wrapped)->size() != 1) return std::nullopt;
  return (*wrapped)->get("value");
}

std::string print(const Poco::Dynamic::Var& value) {
  std::ostringstream text;
  Poco::JSON::Stringifier::stringify(value, text, 0, -1, Poco::JSON_WRAP_STRINGS);
  return text.str();
}

}  // namespace vow::json
