// Encodes C++ values as the structs of thrift/records.thrift, with Thrift's compact protocol.
//
// A struct type takes part through an overload of map_fields(codec, value), which passes its members to the
// generated function for its schema struct (record_fields.h). The same overload serves both directions, and a
// member whose type does not match the schema is a compile error.
//
// Thrift's generated structs are not used: they would add a copy of every record, allocate as many list
// elements as the input declares, and skip unknown fields.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

#include <thrift/protocol/TCompactProtocol.h>
#include <thrift/transport/TBufferTransports.h>

#include "common/base/bytes.h"
#include "common/containers/boxed.h"
#include "common/types/branch.h"
#include "common/types/xid.h"

namespace vow::machine {

namespace protocol = apache::thrift::protocol;
using apache::thrift::transport::TMemoryBuffer;

// The declaration of a field in the schema.
struct Field {
  std::int16_t id = 0;
  protocol::TType type = protocol::T_STOP;
  protocol::TType element_type = protocol::T_STOP;
  bool is_required = false;
  bool is_optional = false;
  // The range of an enum.
  std::int32_t min = std::numeric_limits<std::int32_t>::min();
  std::int32_t max = std::numeric_limits<std::int32_t>::max();
};

// Matches T and const T.
template <class Value, class T>
concept Is = std::is_same_v<std::remove_const_t<Value>, T>;
template <class T>
concept Optional = Is<T, std::optional<typename T::value_type>> || Is<T, Boxed<typename T::value_type>>;
template <class T>
concept StrongInteger = std::is_class_v<T> && requires(T number) { number.is_zero(); };
template <class T>
concept Bitmap = Is<T, std::array<std::uint64_t, sizeof(T) / sizeof(std::uint64_t)>>;

// Returns the Thrift type that represents T.
template <class T>
constexpr protocol::TType wire_type() {
  if constexpr (Optional<T>) {
    return wire_type<typename T::value_type>();
  } else if constexpr (Is<T, bool>) {
    return protocol::T_BOOL;
  } else if constexpr (std::is_integral_v<T> || std::is_enum_v<T> || StrongInteger<T>) {
    return sizeof(T) <= sizeof(std::int32_t) ? protocol::T_I32 : protocol::T_I64;
  } else if constexpr (Is<T, std::string> || Is<T, txn::Xid> || Is<T, txn::BranchName> || Bitmap<T>) {
    return protocol::T_STRING;
  } else {
    return requires { typename T::value_type; } ? protocol::T_LIST : protocol::T_STRUCT;
  }
}

template <class T>
constexpr bool matches(const Field& field) {
  if constexpr (wire_type<T>() == protocol::T_LIST) {
    if (wire_type<typename T::value_type>() != field.element_type) return false;
  }
  return wire_type<T>() == field.type && Optional<T> == field.is_optional;
}

// An xid has the same fixed-width form in every record, so the history can search for its bytes.
void write_xid(ByteWriter& out, const txn::Xid& xid);
// Returns nullopt if a field exceeds its width in the string form.
[[nodiscard]] std::optional<txn::Xid> read_xid(ByteReader& in);

// Writes a sequence of structs.
class Encoder {
 public:
  Encoder();

  template <class T>
  void write(const T& value) {
    if constexpr (Optional<T>) {
      write(*value);
    } else if constexpr (StrongInteger<T>) {
      write(value.value());
    } else if constexpr (Bitmap<T>) {
      scratch_.clear();
      for (const std::uint64_t word : value) scratch_.u64(word);
      write(scratch_.view());
    } else if constexpr (wire_type<T>() == protocol::T_I32) {
      protocol_.writeI32(static_cast<std::int32_t>(value));
    } else if constexpr (wire_type<T>() == protocol::T_I64) {
      protocol_.writeI64(static_cast<std::int64_t>(value));
    } else if constexpr (wire_type<T>() == protocol::T_LIST) {
      protocol_.writeListBegin(wire_type<typename T::value_type>(), static_cast<std::uint32_t>(value.size()));
      for (const auto& element : value) write(element);
    } else {
      protocol_.writeStructBegin("");
      map_fields(*this, value);
      protocol_.writeFieldStop();
      protocol_.writeStructEnd();
    }
  }
  void write(bool value);
  void write(const std::string& value);
  void write(const txn::Xid& xid);
  void write(const txn::BranchName& name) { write(std::string(name.view())); }

  template <Field spec, class T>
  void field(const T& value) {
    static_assert(matches<T>(spec), "the C++ type does not match the field in records.thrift");
    if (!spec.is_required && is_zero(value)) return;
    protocol_.writeFieldBegin("", spec.type, spec.id);
    write(value);
  }
  // Constraints are checked only when decoding.
  void require(bool) {}

  [[nodiscard]] std::size_t size() const { return buffer_->available_read(); }
  // Returns the prefix followed by the written bytes, and empties the encoder.
  [[nodiscard]] std::string take(std::string prefix = {});

 private:
  template <class T>
  static bool is_zero(const T& value) {
    if constexpr (Optional<T>) {
      return !value.has_value();
    } else if constexpr (wire_type<T>() == protocol::T_LIST) {
      return value.empty();
    } else if constexpr (wire_type<T>() == protocol::T_STRUCT) {
      return false;
    } else {
      return value == T{};
    }
  }

  std::shared_ptr<TMemoryBuffer> buffer_;
  protocol::TCompactProtocolT<TMemoryBuffer> protocol_;
  ByteWriter scratch_;  // reused, so that writing an xid does not allocate
};

// Reads a sequence of structs from untrusted bytes, which must outlive the decoder. Memory use is
// proportional to the size of the input, whatever lengths it declares, and the schema bounds the depth of
// recursion.
class Decoder {
 public:
  explicit Decoder(std::string_view bytes);

  // Reads the next struct. Returns false if it is malformed; the decoder must not be used after that.
  template <class T>
  [[nodiscard]] bool next(T& value) {
    try {
      read(value);
      return true;
    } catch (const apache::thrift::TException&) {
      return false;
    }
  }
  [[nodiscard]] bool at_end() const { return buffer_->available_read() == 0; }

  template <Field spec, class T>
  void field(T& value) {
    static_assert(matches<T>(spec), "the C++ type does not match the field in records.thrift");
    if (next_id_ == spec.id) {
      require(next_type_ == spec.type);
      read(value);
      read_field_header();
    } else {
      require(!spec.is_required);
      value = T{};  // the encoder omits zero values
    }

    if constexpr (std::is_enum_v<T>)
      require(spec.min <= static_cast<std::int32_t>(value) && static_cast<std::int32_t>(value) <= spec.max);
  }
  // Fails the current call of next() unless the condition holds.
  static void require(bool condition);

 private:
  template <class T>
  void read(T& value) {
    if constexpr (Optional<T>) {
      value = typename T::value_type{};
      read(*value);
    } else if constexpr (Bitmap<T>) {
      ByteReader words(read_binary());
      for (std::uint64_t& word : value) word = words.u64();
      require(words.at_end());
    } else if constexpr (wire_type<T>() == protocol::T_I32) {
      const std::int32_t number = read_i32();
      value = static_cast<T>(number);
      require(static_cast<std::int32_t>(value) == number);
    } else if constexpr (wire_type<T>() == protocol::T_I64) {
      value = static_cast<T>(read_u64());
    } else if constexpr (wire_type<T>() == protocol::T_LIST) {
      value.clear();  // a member may have default elements
      // The declared size is untrusted, so the list grows only as its elements arrive.
      const std::uint32_t size = read_list_header(wire_type<typename T::value_type>());
      for (std::uint32_t i = 0; i < size; ++i) {
        typename T::value_type element{};
        read(element);
        value.push_back(std::move(element));
      }
    } else {
      begin_struct();
      map_fields(*this, value);
      end_struct();
    }
  }
  void read(bool& value);
  void read(std::string& value);
  void read(txn::Xid& xid);
  void read(txn::BranchName& name);

  std::int32_t read_i32();
  std::uint64_t read_u64();
  // The result is valid until the next read.
  std::string_view read_binary();
  std::uint32_t read_list_header(protocol::TType element_type);
  void read_field_header();
  void begin_struct();
  void end_struct();

  std::shared_ptr<TMemoryBuffer> buffer_;
  protocol::TCompactProtocolT<TMemoryBuffer> protocol_;
  std::string scratch_;
  // The header of the field that is read next. The id is 0 at the end of a struct.
  std::int16_t next_id_ = 0;
  protocol::TType next_type_ = protocol::T_STOP;
};

// Returns the prefix followed by the encoded struct.
[[nodiscard]] std::string encode_struct(const auto& value, std::string prefix = {}) {
  Encoder encoder;
  encoder.write(value);
  return encoder.take(std::move(prefix));
}

// Returns false unless the bytes are exactly one valid struct.
[[nodiscard]] bool decode_struct(std::string_view bytes, auto& value) {
  Decoder decoder(bytes);
  return decoder.next(value) && decoder.at_end();
}

}  // namespace vow::machine
