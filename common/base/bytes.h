// Little-endian encoding of integers and strings, for disk and wire formats.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>

namespace vow {

class ByteWriter {
 public:
  void reserve(std::size_t bytes) { out_.reserve(bytes); }
  void clear() { out_.clear(); }
  template <class U>
  void fixed(U value) {
    static_assert(std::is_unsigned_v<U>);
    char raw[sizeof(U)];
    for (std::size_t i = 0; i < sizeof(U); ++i) raw[i] = static_cast<char>(value >> (8 * i) & 0xff);
    out_.append(raw, sizeof(U));
  }
  void u8(std::uint8_t v) { fixed(v); }
  void u32(std::uint32_t v) { fixed(v); }
  void u64(std::uint64_t v) { fixed(v); }
  // Writes a four-byte length followed by the bytes.
  void bytes(std::string_view v) {
    u32(static_cast<std::uint32_t>(v.size()));
    out_.append(v);
  }
  [[nodiscard]] const std::string& view() const { return out_; }
  [[nodiscard]] std::string take() { return std::move(out_); }

 private:
  std::string out_;
};

// Decoder for the output of ByteWriter. After a read past the end, all reads return zero or empty values and
// ok() is false, so callers can decode a whole record and check once.
class ByteReader {
 public:
  explicit ByteReader(std::string_view in) : in_(in) {}

  template <class U>
  U fixed() {
    static_assert(std::is_unsigned_v<U>);
    if (!require(sizeof(U))) return 0;

    U value = 0;
    for (std::size_t i = 0; i < sizeof(U); ++i) {
      const auto byte = static_cast<U>(static_cast<unsigned char>(in_[i]));
      value = static_cast<U>(value | static_cast<U>(byte << (8 * i)));
    }
    in_.remove_prefix(sizeof(U));
    return value;
  }
  std::uint8_t u8() { return fixed<std::uint8_t>(); }
  std::uint32_t u32() { return fixed<std::uint32_t>(); }
  std::uint64_t u64() { return fixed<std::uint64_t>(); }
  // Returns a view into the input.
  std::string_view bytes() {
    const std::uint32_t n = u32();
    if (!require(n)) return {};
    const std::string_view v = in_.substr(0, n);
    in_.remove_prefix(n);
    return v;
  }

  [[nodiscard]] bool ok() const { return ok_; }
  [[nodiscard]] bool at_end() const { return ok_ && in_.empty(); }
  [[nodiscard]] std::size_t remaining() const { return ok_ ? in_.size() : 0; }

 private:
  bool require(std::size_t n) {
    if (ok_ && n <= in_.size()) return true;
    ok_ = false;
    return false;
  }

  std::string_view in_;
  bool ok_ = true;
};

}  // namespace vow
