// Variable-length encodings for the records in a PackedArray. The input is trusted, because it never leaves
// memory.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>

#include "common/types/xid.h"

namespace vow::txn {

inline void put_varint(std::string& out, std::uint64_t value) {
  for (; value >= 0x80; value >>= 7) out.push_back(static_cast<char>(value | 0x80));
  out.push_back(static_cast<char>(value));
}

inline std::uint64_t take_varint(const char*& in) {
  std::uint64_t value = 0;
  for (unsigned shift = 0;; shift += 7) {
    const auto byte = static_cast<unsigned char>(*in++);
    value |= std::uint64_t{byte & 0x7fu} << shift;
    if (byte < 0x80) return value;
  }
}

// Returns references to all fields of an xid.
auto xid_fields(auto& xid) {
  auto& [a, b, c, d, e, f, g] = xid;
  return std::tie(a, b, c, d, e, f, g);
}

inline void put_xid(std::string& out, const Xid& xid) {
  std::apply([&](auto... field) { (put_varint(out, field), ...); }, xid_fields(xid));
}

inline Xid take_xid(const char*& in) {
  Xid xid;
  std::apply([&]<class... T>(T&... field) { ((field = static_cast<T>(take_varint(in))), ...); },
             xid_fields(xid));
  return xid;
}

}  // namespace vow::txn
