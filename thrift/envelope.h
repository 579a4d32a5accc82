// The structs in which Thrift wraps the request and the response of a call. Its compiler would generate four classes for
// each method; these templates have the same encoding, and service.py gives them the same names.
//
//   arguments   1: request
//   results     0: success, or 1: error
//
// A request or response is a generated struct, a list of them, or binary. A pointer to one avoids a copy.
#pragma once

#include <cstdint>
#include <string>
#include <type_traits>
#include <vector>

#include <thrift/protocol/TProtocol.h>

namespace vow::wire::envelope {

namespace protocol = apache::thrift::protocol;

template <class T>
inline constexpr protocol::TType type_of =
    std::is_same_v<T, std::string> ? protocol::T_STRING : protocol::T_STRUCT;
template <class T>
inline constexpr protocol::TType type_of<std::vector<T>> = protocol::T_LIST;
template <class T>
inline constexpr protocol::TType type_of<T*> = type_of<std::remove_const_t<T>>;

template <class T>
void read_value(protocol::TProtocol& from, T& value) {
  if constexpr (std::is_pointer_v<T>) {
    read_value(from, *value);
  } else if constexpr (type_of<T> == protocol::T_STRING) {
    from.readBinary(value);
  } else if constexpr (type_of<T> == protocol::T_LIST) {
    protocol::TType element_type = protocol::T_STOP;
    std::uint32_t size = 0;
    from.readListBegin(element_type, size);  // enforces the protocol's size limit
    value = T(size);
    for (auto& element : value) element.read(&from);
    from.readListEnd();
  } else {
    value.read(&from);
  }
}

template <class T>
void write_value(protocol::TProtocol& to, const T& value) {
  if constexpr (std::is_pointer_v<T>) {
    write_value(to, *value);
  } else if constexpr (type_of<T> == protocol::T_STRING) {
    to.writeBinary(value);
  } else if constexpr (type_of<T> == protocol::T_LIST) {
    to.writeListBegin(protocol::T_STRUCT, static_cast<std::uint32_t>(value.size()));
    for (const auto& element : value) element.write(&to);
    to.writeListEnd();
  } else {
    value.write(&to);
  }
}

template <class T>
void write_field(protocol::TProtocol& to, const char* name, std::int16_t id, const T& value) {
  to.writeFieldBegin(name, type_of<T>, id);
  write_value(to, value);
  to.writeFieldEnd();
}

// A cursor over the fields of an encoded struct. It skips the fields that the caller does not read.
class FieldReader {
 public:
  explicit FieldReader(protocol::TProtocol& from) : from_(from), depth_(from) {
    from_.readStructBegin(name_);
  }

  // Advances to the next field. Returns false at the end of the struct.
  bool next() {
    if (type_ != protocol::T_STOP) {
      if (!is_read_) from_.skip(type_);
      from_.readFieldEnd();
    }

    is_read_ = false;
    from_.readFieldBegin(name_, type_, id_);
    if (type_ == protocol::T_STOP) from_.readStructEnd();
    return type_ != protocol::T_STOP;
  }

  // Reads the current field and returns true if the field has this id and the type of `value`.
  template <class T>
  bool read(std::int16_t id, T& value) {
    if (!take(id, type_of<T>)) return false;
    read_value(from_, value);
    return true;
  }

  // Returns true if the current field has this id and type. The caller must then read its value.
  bool take(std::int16_t id, protocol::TType type) {
    if (id != id_ || type != type_) return false;
    is_read_ = true;
    return true;
  }

 private:
  protocol::TProtocol& from_;
  protocol::TInputRecursionTracker depth_;
  std::string name_;
  protocol::TType type_ = protocol::T_STOP;
  std::int16_t id_ = 0;
  bool is_read_ = false;
};

// The arguments of a method that takes none.
struct NoArguments {
  static void read(protocol::TProtocol* from) {
    FieldReader fields(*from);
    while (fields.next()) continue;
  }

  static void write(protocol::TProtocol* to) {
    to->writeStructBegin("arguments");
    to->writeFieldStop();
    to->writeStructEnd();
  }
};

template <class Request>
struct Arguments {
  Request request{};

  void read(protocol::TProtocol* from) {
    FieldReader fields(*from);
    while (fields.next()) fields.read(1, request);
  }

  void write(protocol::TProtocol* to) const {
    to->writeStructBegin("arguments");
    write_field(*to, "request", 1, request);
    to->writeFieldStop();
    to->writeStructEnd();
  }
};

template <class Exception>
struct ErrorField {
  Exception error;
};
template <>
struct ErrorField<void> {};

// The results of a method. The member `error` exists only if the method declares an exception.
template <class Response, class Exception = void>
struct Results : ErrorField<Exception> {
  Response success{};
  struct {
    bool success = false;
    bool error = false;
  } __isset;  // NOLINT(bugprone-reserved-identifier,readability-identifier-naming): as in generated structs

  void read(protocol::TProtocol* from) {
    FieldReader fields(*from);
    while (fields.next()) {
      if (fields.read(0, success)) __isset.success = true;
      if constexpr (!std::is_void_v<Exception>) {
        if (fields.read(1, this->error)) __isset.error = true;
      }
    }
  }

  void write(protocol::TProtocol* to) const {
    to->writeStructBegin("results");
    if (__isset.success) {
      write_field(*to, "success", 0, success);
    } else if constexpr (!std::is_void_v<Exception>) {
      if (__isset.error) write_field(*to, "error", 1, this->error);
    }
    to->writeFieldStop();
    to->writeStructEnd();
  }
};

}  // namespace vow::wire::envelope
