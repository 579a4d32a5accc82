#include "coordinator/api/seata/codec.h"

#include <algorithm>

#include <fmt/format.h>

namespace vow::seata {
namespace {

constexpr std::uint16_t frame_magic = 0xdada;
constexpr std::uint16_t fixed_header_bytes = 16;
constexpr std::uint8_t seata_codec = 1;
// Clients up to 2.6.0 only log the server's version. This one has batch results, but no version 2 frames.
constexpr std::string_view server_version = "2.0.0";
constexpr std::size_t max_error_bytes = 2'000;
constexpr std::size_t max_short_error_bytes = 127;

// Reads big-endian fields. After a read beyond the end, all fields are zero or empty.
class FieldReader {
 public:
  explicit FieldReader(std::string_view bytes) : rest_(bytes) {}

  [[nodiscard]] bool ok() const { return ok_; }
  [[nodiscard]] std::size_t remaining() const { return rest_.size(); }
  std::string_view take(std::size_t count) {
    ok_ = ok_ && count <= rest_.size();
    if (!ok_) {
      rest_ = {};
      return {};
    }

    const std::string_view taken = rest_.substr(0, count);
    rest_.remove_prefix(count);
    return taken;
  }
  template <class T>
  T get() {
    std::uint64_t value = 0;
    for (const char byte : take(sizeof(T))) value = value << 8 | static_cast<std::uint8_t>(byte);
    return static_cast<T>(value);
  }
  template <class Length = std::uint16_t>
  std::string_view string() {
    return take(get<Length>());
  }

 private:
  std::string_view rest_;
  bool ok_ = true;
};

class FrameBuilder {
 public:
  FrameBuilder(FrameKind kind, std::int32_t id) {
    bytes_.reserve(128);
    put(frame_magic);
    put<std::uint8_t>(1);   // the protocol version
    put<std::uint32_t>(0);  // the frame size, which finish() fills in
    put(fixed_header_bytes);
    put(kind);
    put(seata_codec);
    put<std::uint8_t>(0);  // no compression
    put(id);
  }

  [[nodiscard]] std::size_t size() const { return bytes_.size(); }
  template <class T>
  FrameBuilder& put(T value) {
    bytes_.append(sizeof(T), '\0');
    store(size() - sizeof(T), value);
    return *this;
  }
  template <class T>
  void store(std::size_t offset, T value) {
    for (std::size_t i = 0; i < sizeof(T); ++i) {
      bytes_[offset + i] = static_cast<char>(static_cast<std::uint64_t>(value) >> 8 * (sizeof(T) - 1 - i));
    }
  }
  template <class Length = std::uint16_t>
  FrameBuilder& string(std::string_view text) {
    put(static_cast<Length>(text.size()));
    bytes_.append(text);
    return *this;
  }
  [[nodiscard]] std::string finish() {
    constexpr std::size_t size_offset = 3;
    store(size_offset, static_cast<std::uint32_t>(size()));
    return std::move(bytes_);
  }

 private:
  std::string bytes_;
};

// Version 2 differs only in responses, and its clients adopt the version of the first frame that they
// receive.
bool is_supported_version(std::uint8_t version) { return version == 1 || version == 2; }

// Returns true if the fields end exactly with the message.
template <class ErrorLength>
bool read_branch_result(FieldReader in, Message& message) {
  message.is_success = in.get<std::uint8_t>() == 1;
  if (!message.is_success) message.error = in.string<ErrorLength>();
  in.get<Exception>();
  message.xid = in.string();
  message.branch = in.get<std::int64_t>();
  message.status = in.get<BranchStatus>();
  return in.ok() && in.remaining() == 0;
}

// Reads the fields of a type that may be part of a batch. Returns false for other types.
bool read_request(FieldReader& in, Message& message) {
  switch (message.type) {
    case Type::begin:
      message.timeout_ms = in.get<std::int32_t>();
      message.name = in.string();
      return true;
    case Type::commit:
    case Type::rollback:
    case Type::status:
    case Type::report_saga:
      message.xid = in.string();
      message.extra = in.string();
      if (message.type == Type::report_saga) in.get<GlobalStatus>();
      return true;
    case Type::register_branch:
    case Type::lock_query:
      message.xid = in.string();
      message.mode = in.get<Mode>();
      message.resource = in.string();
      message.lock_keys = in.string<std::uint32_t>();
      message.data = in.string<std::uint32_t>();
      return true;
    case Type::report_branch:
      message.xid = in.string();
      message.branch = in.get<std::int64_t>();
      message.status = in.get<BranchStatus>();
      message.resource = in.string();
      message.data = in.string<std::uint32_t>();
      message.mode = in.get<Mode>();
      return true;
    default:
      return false;
  }
}

std::string unsupported_type(Type type) {
  return fmt::format("unsupported message type {}", static_cast<unsigned>(type));
}

// These two functions return an error message, or an empty string.
std::string read_batch(FieldReader& outer, Frame& frame) {
  FieldReader in(outer.string<std::uint32_t>());
  const auto count = in.get<std::uint16_t>();
  if (count > max_batch_messages) {
    return fmt::format("a batch of {} messages exceeds the limit of {}", count, max_batch_messages);
  }
  while (frame.messages.size() < count && in.ok()) {
    Message& message = frame.messages.emplace_back(Message{.type = in.get<Type>(), .id = frame.id});
    if (!read_request(in, message) && in.ok()) return unsupported_type(message.type) + " in a batch";
  }
  frame.batching = in.remaining() == 0 ? Batching::ordered : Batching::with_ids;
  if (frame.batching == Batching::with_ids) {
    for (Message& message : frame.messages) message.id = in.get<std::int32_t>();
  }
  return in.ok() && in.remaining() == 0 ? "" : "malformed batch";
}

std::string read_body(FieldReader& in, Frame& frame) {
  const auto type = in.get<Type>();
  if (type == Type::batch) return read_batch(in, frame);

  Message& message = frame.messages.emplace_back(Message{.type = type, .id = frame.id});
  if (type == Type::commit_branch_result || type == Type::rollback_branch_result) {
    // The error has a length of 16 bits in Java, and of 8 bits in seata-go.
    const bool is_valid =
        read_branch_result<std::uint16_t>(in, message) || read_branch_result<std::uint8_t>(in, message);
    return is_valid ? "" : "malformed result of phase two";
  }

  if (type == Type::register_initiator || type == Type::register_participant) {
    message.version = in.string();
    message.application = in.string();
    message.group = in.string();
    message.extra = in.string();
    if (type == Type::register_participant) message.resource = in.string<std::uint32_t>();
  } else if (!read_request(in, message) && in.ok()) {
    return unsupported_type(type);
  }
  return in.ok() ? "" : "truncated message";
}

std::string describe_other_protocol(std::string_view bytes) {
  if (bytes.starts_with("PRI *")) return "gRPC is not supported; set transport.protocol=seata in the client";
  if (bytes.starts_with("\x16\x03")) return "the client uses TLS; enable seata.tls";
  if (bytes.starts_with("GET ") || bytes.starts_with("POST ")) {
    return "the client uses HTTP; set its registry.raft.serverAddr to the address in seata.metadata_listen";
  }
  return "the client does not use Seata's protocol; check transport.protocol and service.default.grouplist";
}

void write_response(FrameBuilder& out, const Response& response) {
  // The type of a response follows that of its request.
  out.put(static_cast<std::uint16_t>(static_cast<unsigned>(response.request) + 1));
  out.put<std::uint8_t>(response.is_success ? 1 : 0);
  if (response.request == Type::register_initiator || response.request == Type::register_participant) {
    out.string(server_version);
    return;
  }

  const std::string_view error = response.error;
  if (!response.is_success && response.has_short_error) {
    out.string<std::uint8_t>(error.substr(0, max_short_error_bytes));
  } else if (!response.is_success) {
    out.string(error.substr(0, max_error_bytes));
  }
  out.put(response.exception);

  if (response.request == Type::begin) {
    out.string(response.xid).string("");
  } else if (response.request == Type::register_branch) {
    out.put(response.branch);
  } else if (response.request == Type::lock_query) {
    out.put<std::uint16_t>(response.is_free ? 1 : 0);
  } else if (response.request != Type::report_branch) {
    out.put(response.status);
  }
}

}  // namespace

std::uint32_t frame_size(const std::uint8_t* prefix) {
  FieldReader in({reinterpret_cast<const char*>(prefix), frame_prefix_bytes});
  if (in.get<std::uint16_t>() != frame_magic) return frame_prefix_bytes;
  if (!is_supported_version(in.get<std::uint8_t>())) return frame_prefix_bytes;
  return std::max<std::uint32_t>(in.get<std::uint32_t>(), frame_prefix_bytes);
}

Result<Frame, std::string> decode(std::string_view bytes) {
  // Check the magic number and the version first, so that a client of another protocol gets a specific error.
  FieldReader in(bytes);
  if (in.get<std::uint16_t>() != frame_magic) return Failure{describe_other_protocol(bytes)};
  const auto version = in.get<std::uint8_t>();
  if (!is_supported_version(version)) {
    return Failure{fmt::format("frame version {} is not supported; use a client from 1.3 to 2.6", version)};
  }

  // Read the rest of the header. A heartbeat has no body.
  const auto size = in.get<std::uint32_t>();
  const auto header_bytes = in.get<std::uint16_t>();
  Frame frame{.kind = in.get<FrameKind>()};
  const auto codec = in.get<std::uint8_t>();
  const auto compressor = in.get<std::uint8_t>();
  frame.id = in.get<std::int32_t>();
  const bool has_valid_sizes =
      size == bytes.size() && header_bytes >= fixed_header_bytes && header_bytes <= size;
  if (!in.ok() || !has_valid_sizes || frame.kind > FrameKind::heartbeat_response) {
    return Failure{std::string("malformed frame header")};
  }
  if (frame.kind == FrameKind::heartbeat || frame.kind == FrameKind::heartbeat_response) return frame;

  // Decode the body, if its encoding is supported.
  if (codec != seata_codec) {
    return Failure{
        fmt::format("codec {} is not supported; set transport.serialization=seata in the client", codec)};
  }
  if (compressor != 0) {
    return Failure{std::string("compression is not supported; set transport.compressor=none in the client")};
  }

  FieldReader body(bytes.substr(header_bytes));
  if (std::string error = read_body(body, frame); !error.empty()) return Failure{std::move(error)};
  return frame;
}

std::string encode_responses(std::int32_t id, Batching batching, std::span<const Response> responses) {
  FrameBuilder out(FrameKind::response, id);
  if (batching == Batching::none) {
    write_response(out, responses.front());
    return out.finish();
  }

  out.put(batching == Batching::ordered ? Type::ordered_results : Type::batch_results);
  out.put<std::uint32_t>(0);  // the length of the batch, which is stored below
  const std::size_t begin = out.size();
  out.put(static_cast<std::uint16_t>(responses.size()));
  for (const Response& response : responses) write_response(out, response);
  if (batching == Batching::with_ids) {
    for (const Response& response : responses) out.put(response.id);
  }

  out.store(begin - sizeof(std::uint32_t), static_cast<std::uint32_t>(out.size() - begin));
  return out.finish();
}

std::string encode_instruction(std::int32_t id, const Instruction& instruction) {
  if (instruction.type == Type::delete_undo_logs) {
    FrameBuilder out(FrameKind::one_way, id);
    out.put(instruction.type);
    out.put(instruction.mode);
    out.string(instruction.resource);
    out.put(instruction.retention_days);
    return out.finish();
  }

  FrameBuilder out(FrameKind::request, id);
  out.put(instruction.type);
  out.string(instruction.xid);
  out.put(instruction.branch);
  out.put(instruction.mode);
  out.string(instruction.resource);
  out.string<std::uint32_t>(instruction.data);
  return out.finish();
}

std::string encode_heartbeat_response(std::int32_t id) {
  return FrameBuilder(FrameKind::heartbeat_response, id).finish();
}

}  // namespace vow::seata
