#include "participant-sdk/cpp/databases/sqlite/encoding.h"

#include <bit>
#include <stdexcept>

namespace vow::sqlite {

void Encoder::number(std::uint64_t input) {
  for (int i = 0; i < 8; ++i) text_ += static_cast<char>((input >> (8 * i)) & 0xff);
}

void Encoder::string(std::string_view input) {
  number(input.size());
  text_ += input;
}

void Encoder::add(const Value& input) {
  text_ += static_cast<char>(input.type);
  if (input.type == SQLITE_INTEGER) number(static_cast<std::uint64_t>(input.integer));
  if (input.type == SQLITE_FLOAT) number(std::bit_cast<std::uint64_t>(input.real));
  if (input.type == SQLITE_TEXT || input.type == SQLITE_BLOB) string(input.bytes);
}

void Encoder::add(const Row& input) {
  number(input.size());
  for (const Value& item : input) add(item);
}

std::string encoded(const Row& input) {
  Encoder out;
  out.add(input);
  return out.take();
}

std::uint64_t Decoder::number() {
  const std::string_view bytes = raw(8);
  std::uint64_t result = 0;
  for (std::size_t i = 0; i < 8; ++i) {
    result |= static_cast<std::uint64_t>(static_cast<unsigned char>(bytes[i])) << (8 * i);
  }
  return result;
}

Value Decoder::read_value() {
  Value result{.type = raw(1).front()};
  if (result.type < SQLITE_INTEGER || result.type > SQLITE_NULL) {
    throw std::runtime_error("unknown value type");
  }

  if (result.type == SQLITE_INTEGER) result.integer = static_cast<std::int64_t>(number());
  if (result.type == SQLITE_FLOAT) result.real = std::bit_cast<double>(number());
  if (result.type == SQLITE_TEXT || result.type == SQLITE_BLOB) result.bytes = string();
  return result;
}

Row Decoder::read_row() {
  Row result;
  for (std::uint64_t remaining = number(); remaining > 0; --remaining) result.push_back(read_value());
  return result;
}

std::string_view Decoder::raw(std::uint64_t size) {
  if (size > text_.size()) throw std::runtime_error("the payload is truncated");
  const std::string_view result = text_.substr(0, size);
  text_.remove_prefix(size);
  return result;
}

Row decoded_row(std::string_view text) { return Decoder(text).read_row(); }

}  // namespace vow::sqlite
