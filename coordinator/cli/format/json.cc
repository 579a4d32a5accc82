#include "coordinator/cli/format/json.h"

#include <sstream>

#include <Poco/JSON/Parser.h>

namespace vow::cli {

JsonObject json_object(std::initializer_list<JsonMember> members) {
  JsonObject object(Poco::JSON_PRESERVE_KEY_ORDER);
  for (const JsonMember& member : members) object.set(member.key, member.value);
  return object;
}

json::Object parse_json(const std::string& text) {
  try {
    Poco::JSON::Parser parser(new Poco::JSON::ParseHandler(/*preserveObjectOrder=*/true));
    return parser.parse(text).extract<json::Object>();
  } catch (const Poco::Exception&) {
    return nullptr;
  }
}

std::string pretty(const json::Value& value) {
  std::ostringstream out;
  Poco::JSON::Stringifier::stringify(value, out, 2);
  return out.str() + "\n";
}

}  // namespace vow::cli
