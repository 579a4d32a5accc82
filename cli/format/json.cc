#include "cli/format/json.h"

#include <sstream>

#include <Poco/JSON/Stringifier.h>

namespace vow::cli {

JsonObject json_object(std::initializer_list<JsonMember> members) {
  JsonObject object(Poco::JSON_PRESERVE_KEY_ORDER);
  for (const JsonMember& member : members) object.set(member.key, member.value);
  return object;
}

json::Object parse_json(const std::string& text) {
  const auto parsed = json::Text::parse(text, json::max_document_depth);
  if (!parsed || parsed->type() != json::Text::Type::object) return nullptr;
  return json::to_ordered_value(*parsed).extract<json::Object>();
}

std::string pretty(const json::Value& value) {
  std::ostringstream out;
  Poco::JSON::Stringifier::stringify(value, out, 2);
  return out.str() + "\n";
}

}  // namespace vow::cli
