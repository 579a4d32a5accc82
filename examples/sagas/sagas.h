// The example sagas as code, and two JSON helpers. Vow passes JSON as text, so any JSON library works.
#pragma once

#include <chrono>
#include <initializer_list>
#include <sstream>
#include <string>
#include <utility>

#include <Poco/JSON/Object.h>
#include <Poco/JSON/Parser.h>
#include <vow/saga.h>

namespace examples {

using namespace std::chrono_literals;

std::string trip(vow::saga& s, const std::string& input);
std::string order(vow::saga& s, const std::string& input);
std::string approval(vow::saga& s, const std::string& input);

// Returns a member of a JSON object. The value is empty if the member is missing.
inline Poco::Dynamic::Var member(const std::string& json, const std::string& name) {
  return Poco::JSON::Parser().parse(json).extract<Poco::JSON::Object::Ptr>()->get(name);
}

// Returns the JSON object with these members.
inline std::string object(std::initializer_list<std::pair<const char*, Poco::Dynamic::Var>> members) {
  Poco::JSON::Object result(Poco::JSON_PRESERVE_KEY_ORDER);
  for (const auto& [name, value] : members) result.set(name, value);
  std::ostringstream text;
  result.stringify(text);
  return text.str();
}

}  // namespace examples
