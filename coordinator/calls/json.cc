#include "coordinator/calls/json.h"

#include <limits>
#include <memory>
#include <utility>

#include <Poco/JSONString.h>
#include <fmt/format.h>
#include <thrift/transport/TTransportUtils.h>

#include "coordinator/base/text.h"
#include "coordinator/json/json.h"

namespace vow::calls {
namespace {

namespace protocol = apache::thrift::protocol;

std::shared_ptr<apache::thrift::transport::TTransport> no_transport() {
  static const auto none = std::make_shared<apache::thrift::transport::TNullTransport>();
  return none;
}

protocol::TType type_on_the_wire(const Type& type) {
  switch (type.kind) {
    case Type::Kind::boolean:
      return protocol::T_BOOL;
    case Type::Kind::number:
      return type.is_long ? protocol::T_I64 : protocol::T_I32;
    case Type::Kind::words:
      return protocol::T_I32;
    case Type::Kind::text:
      return protocol::T_STRING;
    case Type::Kind::list:
      return protocol::T_LIST;
    case Type::Kind::structure:
      break;
  }
  return protocol::T_STRUCT;
}

// Describes a value, for messages that another one was expected.
std::string shown(const Poco::Dynamic::Var& value) {
  if (value.isEmpty()) return "null";
  if (value.type() == typeid(std::string)) return quoted(value.extract<std::string>());
  if (value.type() == typeid(bool)) return value.extract<bool>() ? "true" : "false";
  if (value.type() == typeid(Poco::JSON::Object::Ptr)) return "an object";
  if (value.type() == typeid(Poco::JSON::Array::Ptr)) return "a list";
  if (value.type() == typeid(double)) return "a number with a fraction or an exponent";
  return value.convert<std::string>();
}

}  // namespace

Poco::Dynamic::Var value_in_address(const Field& field, const std::string& text) {
  if (field.type.kind == Type::Kind::number) {
    if (const auto number = parse_number(text)) return static_cast<Poco::UInt64>(*number);
  } else if (field.type.kind == Type::Kind::boolean) {
    if (text.empty() || text == "true") return true;
    if (text == "false") return false;
  }
  return as_utf8(text);
}

JsonReader::JsonReader(const Struct& as, Poco::JSON::Object::Ptr from)
    : TVirtualProtocol(no_transport()), root_(as), from_(std::move(from)) {}

std::string JsonReader::path() const {
  std::string path;
  for (const Place& place : places_) {
    if (place.at == nullptr) break;
    path += (path.empty() ? "" : ".") + place.at->name;
    if (place.next_element != 0) path += fmt::format("[{}]", place.next_element - 1);
  }
  return path;
}

void JsonReader::refuse(std::string what) {
  throw protocol::TProtocolException(protocol::TProtocolException::INVALID_DATA, what);
}

void JsonReader::expected(const std::string& instead) const {
  refuse(fmt::format("{}: expected {}, got {}", path(), places_.back().at->expected(), instead));
}

Poco::Dynamic::Var JsonReader::take() {
  Place& place = places_.back();
  if (place.elements) return place.elements->get(static_cast<unsigned>(place.next_element++));
  return place.from->get(place.at->name);
}

std::uint32_t JsonReader::readStructBegin(std::string&) {
  Place inner{.in = &root_, .from = from_};
  if (!places_.empty()) {
    const bool is_element = places_.back().elements;
    const Poco::Dynamic::Var value = take();
    if (value.type() != typeid(Poco::JSON::Object::Ptr)) {
      if (!is_element) expected(shown(value));
      refuse(fmt::format("{}: expected an object, got {}", path(), shown(value)));
    }
    const Type& type = places_.back().at->type;
    inner = {.in = is_element ? type.element->structure : type.structure,
             .from = value.extract<Poco::JSON::Object::Ptr>()};
  }
  const std::string within = path();
  for (const auto& [name, value] : *inner.from) {
    if (inner.in->find(name) != nullptr) continue;
    std::vector<std::string> known;
    for (const Field& field : inner.in->fields) known.push_back(field.name);
    refuse((within.empty() ? "" : fmt::format("in {} ", within)) + no_such("field", name, known));
  }
  places_.push_back(std::move(inner));
  for (const Field& field : places_.back().in->fields) {
    if (!field.is_needed || places_.back().from->has(field.name)) continue;
    places_.back().at = &field;
    expected("nothing: the field is missing");
  }
  return 0;
}

std::uint32_t JsonReader::readStructEnd() {
  places_.pop_back();
  return 0;
}

std::uint32_t JsonReader::readFieldBegin(std::string&, TType& type, std::int16_t& number) {
  Place& place = places_.back();
  const auto& fields = place.in->fields;
  while (place.next < fields.size() && !place.from->has(fields[place.next].name)) ++place.next;
  if (place.next == fields.size()) {
    type = protocol::T_STOP;
    return 0;
  }
  place.at = &fields[place.next++];
  type = type_on_the_wire(place.at->type);
  number = place.at->number;
  return 0;
}

std::uint32_t JsonReader::readListBegin(TType& type, std::uint32_t& size) {
  const Poco::Dynamic::Var value = take();
  if (value.type() != typeid(Poco::JSON::Array::Ptr)) expected(shown(value));
  Place& place = places_.back();
  place.elements = value.extract<Poco::JSON::Array::Ptr>();
  size = static_cast<std::uint32_t>(place.elements->size());
  if (size > place.at->max) expected(fmt::format("{} elements", size));
  type = type_on_the_wire(*place.at->type.element);
  return 0;
}

std::uint32_t JsonReader::readListEnd() {
  places_.back().elements = nullptr;
  places_.back().next_element = 0;
  return 0;
}

std::uint32_t JsonReader::readBool(bool& to) {
  const Poco::Dynamic::Var value = take();
  if (value.type() != typeid(bool)) expected(shown(value));
  to = value.extract<bool>();
  return 0;
}

std::uint32_t JsonReader::readI32(std::int32_t& to) {
  const Field& field = *places_.back().at;
  if (field.type.kind != Type::Kind::words) {
    to = static_cast<std::int32_t>(number());
    return 0;
  }
  const Poco::Dynamic::Var value = take();
  for (const auto& [number, word] : *field.type.words) {
    if (value.type() != typeid(std::string) || value.extract<std::string>() != word) continue;
    to = number;
    return 0;
  }
  expected(shown(value));
  return 0;
}

std::uint32_t JsonReader::readI64(std::int64_t& to) {
  to = number();
  return 0;
}

// Takes any number that the field can hold. Its limits are checked with the whole request (limits.h).
std::int64_t JsonReader::number() {
  const Field& field = *places_.back().at;
  const Poco::Dynamic::Var value = take();
  std::optional<std::int64_t> number;
  if (value.type() == typeid(Poco::Int64) && !(field.is_as_text && value.extract<Poco::Int64>() < 0)) {
    number = value.extract<Poco::Int64>();
  } else if (value.type() == typeid(Poco::UInt64)) {
    const std::uint64_t large = value.extract<Poco::UInt64>();
    if (field.is_as_text || large <= static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max()))
      number = static_cast<std::int64_t>(large);
  } else if (field.is_as_text && value.type() == typeid(std::string)) {
    if (const auto parsed = parse_number(value.extract<std::string>()))
      number = static_cast<std::int64_t>(*parsed);
  }
  const Type& type = field.type.kind == Type::Kind::list ? *field.type.element : field.type;
  const bool fits = number && (type.is_long || *number == static_cast<std::int32_t>(*number));
  if (!fits) expected(shown(value));
  return *number;
}

std::uint32_t JsonReader::readString(std::string& to) {
  const Poco::Dynamic::Var value = take();
  if (places_.back().at->is_json) {
    to = json::print(value);
    return 0;
  }
  if (value.type() != typeid(std::string)) expected(shown(value));
  to = value.extract<std::string>();
  return 0;
}

JsonWriter::JsonWriter(const Struct& as, std::string& to)
    : TVirtualProtocol(no_transport()), root_(as), to_(to) {}

const Type& JsonWriter::next_value() {
  Place& place = places_.back();
  if (!place.is_list) return place.at->type;
  if (place.has_element) to_ += ',';
  place.has_element = true;
  return *place.at->type.element;
}

std::uint32_t JsonWriter::writeStructBegin(const char*) {
  const Struct* const in = places_.empty() ? &root_ : next_value().structure;
  places_.push_back({.in = in});
  to_ += '{';
  return 0;
}

std::uint32_t JsonWriter::writeStructEnd() {
  to_ += '}';
  places_.pop_back();
  return 0;
}

std::uint32_t JsonWriter::writeFieldBegin(const char* name, TType, std::int16_t number) {
  Place& place = places_.back();
  if (place.at != nullptr) to_ += ',';
  place.at = place.in->find(number);
  to_ += '"';
  to_ += name;
  to_ += "\":";
  return 0;
}

std::uint32_t JsonWriter::writeListBegin(TType, std::uint32_t) {
  places_.back().is_list = true;
  places_.back().has_element = false;
  to_ += '[';
  return 0;
}

std::uint32_t JsonWriter::writeListEnd() {
  places_.back().is_list = false;
  to_ += ']';
  return 0;
}

std::uint32_t JsonWriter::writeBool(bool value) {
  (void)next_value();
  to_ += value ? "true" : "false";
  return 0;
}

std::uint32_t JsonWriter::writeI32(std::int32_t value) {
  const Type& type = next_value();
  if (type.kind == Type::Kind::words) {
    if (const auto word = type.words->find(value); word != type.words->end()) {
      to_ += '"' + word->second + '"';
      return 0;
    }
  }
  to_ += std::to_string(value);
  return 0;
}

std::uint32_t JsonWriter::writeI64(std::int64_t value) {
  (void)next_value();
  if (places_.back().at->is_as_text)
    to_ += fmt::format("\"{}\"", static_cast<std::uint64_t>(value));
  else
    to_ += std::to_string(value);
  return 0;
}

std::uint32_t JsonWriter::writeString(const std::string& value) {
  (void)next_value();
  const auto is = places_.back().at->is_json ? json::parse_value(value) : std::nullopt;
  to_ += is ? json::print(*is) : Poco::toJSON(as_utf8(value), Poco::JSON_WRAP_STRINGS);
  return 0;
}

}  // namespace vow::calls
