// Thrift decoding of any IDL struct within an allowance. The generated read() functions would allocate every
// list at its declared length.
#pragma once

#include <cstdint>
#include <string>
#include <type_traits>

#include "common/net/allowance.h"
#include "thrift/envelope.h"
#include "thrift/gen/client/fields.h"

namespace vow::api {

using Protocol = apache::thrift::protocol::TProtocol;

template <class T>
constexpr apache::thrift::protocol::TType thrift_type() {
  using enum apache::thrift::protocol::TType;
  if (std::is_same_v<T, bool>) return T_BOOL;
  if (std::is_same_v<T, std::int32_t> || std::is_enum_v<T>) return T_I32;
  if (std::is_same_v<T, std::int64_t>) return T_I64;
  return wire::envelope::type_of<T>;
}

// Reads the header of a list and returns its length, which the protocol has checked against its limit.
inline std::uint32_t read_list_size(Protocol& from) {
  auto element_type = apache::thrift::protocol::T_STOP;
  std::uint32_t size = 0;
  from.readListBegin(element_type, size);
  return size;
}

// Skips the elements of a list whose header has been read.
template <class Element>
void skip_elements(Protocol& from, std::size_t size) {
  for (std::size_t i = 0; i < size; ++i) from.skip(thrift_type<Element>());
}

// Decodes any value that fits `to`; limits are checked separately. A list that exceeds the allowance stays
// empty, so the caller must check the allowance afterwards. Throws TException on malformed input.
template <class T>
void from_thrift(Protocol& from, T& to, net::Allowance& allowance) {
  if constexpr (std::is_same_v<T, bool>) {
    from.readBool(to);
  } else if constexpr (std::is_same_v<T, std::int32_t>) {
    from.readI32(to);
  } else if constexpr (std::is_same_v<T, std::int64_t>) {
    from.readI64(to);
  } else if constexpr (std::is_same_v<T, std::string>) {
    from.readBinary(to);
  } else if constexpr (std::is_enum_v<T>) {
    std::int32_t number = 0;
    from.readI32(number);
    to = static_cast<T>(number);
  } else if constexpr (is_list<T>) {
    // Charge the list before allocating it. Its elements can be far larger in memory than on the wire, so a
    // small request could otherwise allocate without a bound.
    using Element = T::value_type;
    const std::uint32_t size = read_list_size(from);
    const bool fits = allowance.charge(size * sizeof(Element));

    to = T(fits ? size : 0);
    for (Element& element : to) from_thrift(from, element, allowance);
    if (!fits) skip_elements<Element>(from, size);
    from.readListEnd();
  } else {
    // Read a struct. For each field on the wire, visit the members until one has its id and type.
    wire::envelope::FieldReader reader(from);
    while (reader.next()) {
      fill_fields(to, [&]<class Member>(const Field& field, Member& member, auto mark_as_set) {
        if (!reader.take(field.id, thrift_type<Member>())) return true;
        from_thrift(from, member, allowance);
        mark_as_set();
        return false;
      });
    }
  }
}

}  // namespace vow::api
