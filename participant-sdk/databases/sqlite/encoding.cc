#include "participant-sdk/databases/sqlite/encoding.h"

#include <bit>
#include <stdexcept>

namespace vow::sqlite {

void encoder::number(std::uint64_t is) {
  for (int i = 0; i < 8; ++i) text_ += static_cast<char>(is >> 8 * i & 0xff);
}

void encoder::string(std::string_view is) {
  number(is.size());
  text_ += is;
}

void encoder::add(const value& is) {
  text_ += static_cast<char>(is.type);
  if (is.type == SQLITE_INTEGER) number(static_cast<std::uint64_t>(is.integer));
  if (is.type == SQLITE_FLOAT) number(std::bit_cast<std::uint64_t>(is.real));
  if (is.type == SQLITE_TEXT || is.type == SQLITE_BLOB) string(is.bytes);
}

void encoder::add(const row& is) {
  number(is.size());
  for (const value& each : is) add(each);
}

std::string encoded(const row& is) {
  encoder to;
  to.add(is);
  return to.take();
}

std::uint64_t decoder::number() {
  const std::string_view bytes = raw(8);
  std::uint64_t is = 0;
  for (std::size_t i = 0; i < 8; ++i)
    is |= static_cast<std::uint64_t>(static_cast<unsigned char>(bytes[i])) << 8 * i;
  return is;
}

value decoder::one() {
  value is{.type = raw(1).front()};
  if (is.type < SQLITE_INTEGER || is.type > SQLITE_NULL) throw std::runtime_error("unknown value type");
  if (is.type == SQLITE_INTEGER) is.integer = static_cast<std::int64_t>(number());
  if (is.type == SQLITE_FLOAT) is.real = std::bit_cast<double>(number());
  if (is.type == SQLITE_TEXT || is.type == SQLITE_BLOB) is.bytes = string();
  return is;
}

row decoder::whole_row() {
  row is;
  for (std::uint64_t left = number(); left > 0; --left) is.push_back(one());
  return is;
}

std::string_view decoder::raw(std::uint64_t size) {
  if (size > text_.size()) throw std::runtime_error("the payload is truncated");
  const std::string_view is = text_.substr(0, size);
  text_.remove_prefix(size);
  return is;
}

row decoded_row(std::string_view text) { return decoder(text).whole_row(); }

}  // namespace vow::sqlite
