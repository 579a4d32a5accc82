// Binary encoding of rows, used in the payload of a prepared branch and for set keys.
//
//    number   8 bytes, little-endian
//    string   length as a number, then the bytes
//    value    1 byte for SQLite's type code (1 integer, 2 real, 3 text, 4 blob, 5 null), then a
//             number, the bits of the real as a number, a string, or nothing
//    row      value count as a number, then the values
//
// Other SDK versions read this format, so any change requires a new payload version (xa/row_images.h).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "participant-sdk/cpp/databases/sqlite/api.h"

namespace vow::sqlite {

class Encoder {
 public:
  void number(std::uint64_t input);
  void string(std::string_view input);
  void add(const Value& input);
  void add(const Row& input);
  [[nodiscard]] std::string take() { return std::move(text_); }

 private:
  std::string text_;
};

[[nodiscard]] std::string encoded(const Row& input);

// Reads the output of an encoder. Throws std::runtime_error on malformed input.
class Decoder {
 public:
  explicit Decoder(std::string_view text) : text_(text) {}

  std::uint64_t number();
  std::string string() { return std::string(raw(number())); }
  Value read_value();
  Row read_row();
  [[nodiscard]] bool at_end() const { return text_.empty(); }

 private:
  std::string_view raw(std::uint64_t size);
  std::string_view text_;
};

[[nodiscard]] Row decoded_row(std::string_view text);

}  // namespace vow::sqlite
