#include "tests/support/seata_frames.h"

#include <ctime>
#include <stdexcept>

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

namespace vow::seata_client {
namespace {

constexpr std::int64_t frame_magic = 0xdada;

void expect(bool condition, std::string_view description) {
  if (!condition) throw std::runtime_error(fmt::format("malformed Seata frame: expected {}", description));
}

class Cursor {
 public:
  explicit Cursor(std::string_view input) : rest_(input) {}

  std::string_view bytes(std::size_t count) {
    expect(count <= rest_.size(), "more bytes");
    const std::string_view taken = rest_.substr(0, count);
    rest_.remove_prefix(count);
    return taken;
  }
  template <typename Integer = int>
  Integer number(std::size_t size) {
    std::uint64_t value = 0;
    for (const char byte : bytes(size)) value = value << 8 | static_cast<unsigned char>(byte);
    return static_cast<Integer>(value);
  }
  bool flag(std::size_t size) {
    const int value = number(size);
    expect(value <= 1, "0 or 1");
    return value == 1;
  }
  std::string text(std::size_t length_bytes = 2) {
    const auto length = number<std::size_t>(length_bytes);
    expect(length_bytes != 2 || length < 0x8000, "a length that is positive as a Java short");
    return std::string(bytes(length));
  }
  [[nodiscard]] std::size_t remaining() const { return rest_.size(); }

 private:
  std::string_view rest_;
};

void read_response(Cursor& input, Message& message) {
  message.ok = input.flag(1);
  if (!message.ok) message.error = input.text();
  message.code = input.number(1);
  switch (message.type) {
    case message_type::begun:
      message.xid = input.text();
      message.data = input.text();
      break;
    case message_type::commit_result:
    case message_type::rollback_result:
    case message_type::status_result:
    case message_type::global_report_result:
      message.status = input.number(1);
      break;
    case message_type::branch_registered:
      message.branch = input.number<std::int64_t>(8);
      break;
    case message_type::lock_result:
      message.is_free = input.flag(2);
      break;
    default:
      expect(message.type == message_type::branch_reported, "a known message type");
  }
}

Message read_message(Cursor& input) {
  Message message{.type = input.number(2)};
  switch (message.type) {
    case message_type::initiator_registered:
    case message_type::participant_registered:
      message.ok = input.flag(1);
      message.data = input.text();
      break;
    case message_type::commit_branch:
    case message_type::rollback_branch:
      message.xid = input.text();
      message.branch = input.number<std::int64_t>(8);
      message.mode = input.number<Mode>(1);
      message.resource = input.text();
      message.data = input.text(4);
      break;
    case message_type::delete_undo_logs:
      message.mode = input.number<Mode>(1);
      message.resource = input.text();
      message.status = input.number(2);  // days
      break;
    case message_type::ordered_results:
    case message_type::batch_results: {
      const auto length = input.number<std::size_t>(4);
      expect(length == input.remaining(), "the length of the batch");
      message.parts.resize(input.number<std::size_t>(2));
      for (Message& part : message.parts) part = read_message(input);
      if (message.type == message_type::ordered_results) break;
      for (Message& part : message.parts) part.id = input.number<std::int32_t>(4);
      break;
    }
    default:
      read_response(input, message);
  }
  return message;
}

std::string registration(int type, std::string_view version, std::string_view application,
                         std::string_view extra) {
  return big_endian(type, 2) + sized(version) + sized(application) + sized("default") + sized(extra);
}

std::string global_request(int type, std::string_view xid) {
  return big_endian(type, 2) + sized(xid) + sized("");
}

std::string branch_request(int type, std::string_view xid, const Branch& branch) {
  return big_endian(type, 2) + sized(xid) + big_endian(static_cast<int>(branch.mode), 1) +
         sized(branch.resource) + sized(branch.rows, 4) + sized(branch.data, 4);
}

unsigned char* as_octets(std::string& bytes) { return reinterpret_cast<unsigned char*>(bytes.data()); }

}  // namespace

std::string big_endian(std::int64_t value, std::size_t bytes) {
  std::string result;
  for (std::size_t i = bytes; i > 0; --i) result += static_cast<char>(value >> (8 * (i - 1)));
  return result;
}

std::string sized(std::string_view value, std::size_t length_bytes) {
  return big_endian(std::ssize(value), length_bytes).append(value);
}

std::string encode(const Frame& frame) {
  const std::int64_t header = std::int64_t{header_bytes} + std::ssize(frame.header_pairs);
  return big_endian(frame_magic, 2) + big_endian(frame.version, 1) +
         big_endian(header + std::ssize(frame.body), 4) + big_endian(header, 2) +
         big_endian(static_cast<int>(frame.kind), 1) + big_endian(frame.codec, 1) +
         big_endian(frame.compressor, 1) + big_endian(frame.id, 4) + frame.header_pairs + frame.body;
}

std::size_t frame_length(std::string_view header) {
  Cursor input(header);
  expect(input.number(2) == frame_magic && input.number(1) == 1, "the magic number and version 1");
  const auto length = input.number<std::size_t>(4);
  expect(length >= header_bytes && length <= (std::size_t{8} << 20), "a length of 16 bytes to 8 MiB");
  return length;
}

Frame decode_frame(std::string_view bytes) {
  expect(frame_length(bytes) == bytes.size(), "one whole frame");
  Cursor input(bytes.substr(7));
  const auto header = input.number<std::size_t>(2);
  Frame frame{.kind = input.number<Kind>(1)};
  expect(input.number(1) == 1 && input.number(1) == 0, "Seata's codec without compression");
  frame.id = input.number<std::int32_t>(4);
  frame.header_pairs = input.bytes(header - header_bytes);
  frame.body = bytes.substr(header);
  return frame;
}

Message decode_message(const Frame& frame) {
  Cursor input(frame.body);
  Message message = read_message(input);
  expect(input.remaining() == 0, "the end of the body");
  message.id = frame.id;
  return message;
}

namespace body {

std::string register_initiator(std::string_view application, std::string_view extra,
                               std::string_view version) {
  return registration(101, version, application, extra);
}
std::string register_participant(std::string_view application, std::string_view resources,
                                 std::string_view version) {
  return registration(103, version, application, "") + sized(resources, 4);
}
std::string begin(std::int32_t timeout_ms, std::string_view name) {
  return big_endian(1, 2) + big_endian(timeout_ms, 4) + sized(name);
}
std::string commit(std::string_view xid) { return global_request(7, xid); }
std::string rollback(std::string_view xid) { return global_request(9, xid); }
std::string status(std::string_view xid) { return global_request(15, xid); }
std::string report_saga(std::string_view xid) {
  return global_request(17, xid) + big_endian(global_status::committed, 1);
}
std::string register_branch(std::string_view xid, const Branch& branch) {
  return branch_request(11, xid, branch);
}
std::string lock_query(std::string_view xid, const Branch& branch) { return branch_request(21, xid, branch); }

std::string report(std::string_view xid, std::int64_t branch, int status, std::string_view data) {
  return big_endian(13, 2) + sized(xid) + big_endian(branch, 8) + big_endian(status, 1) + sized("") +
         sized(data, 4) + big_endian(0, 1);
}

std::string phase_two_result(const Message& command, int status, std::string_view result) {
  return big_endian(command.type + 1, 2) + std::string(result) + sized(command.xid) +
         big_endian(command.branch, 8) + big_endian(status, 1);
}

std::string batch(const std::vector<std::string>& requests, const std::vector<std::int32_t>& ids) {
  std::string contents = big_endian(std::ssize(requests), 2);
  for (const std::string& request : requests) contents += request;
  for (const std::int32_t id : ids) contents += big_endian(id, 4);
  return big_endian(59, 2) + sized(contents, 4);
}

}  // namespace body

std::string signature(std::string_view secret_key, std::int64_t timestamp_ms) {
  std::vector<std::string> chain{fmt::format("{:%Y%m%d}", fmt::gmtime(std::time_t{timestamp_ms / 1'000})),
                                 "cn-beijing", "seata", "aliyun_v4_request",
                                 fmt::format("default,127.0.0.1,{}", timestamp_ms)};
  std::string key = fmt::format("aliyun_v4{}", secret_key);
  for (std::string& link : chain) {
    std::string next(32, '\0');
    HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), as_octets(link), link.size(),
         as_octets(next), nullptr);
    key = next;
  }
  std::string base64(64, '\0');
  base64.resize(static_cast<std::size_t>(EVP_EncodeBlock(as_octets(base64), as_octets(key), 32)));
  return base64;
}

std::string signed_extra(std::string_view access_key, std::string_view secret_key,
                         std::int64_t timestamp_ms) {
  return fmt::format("ak={}\ndigest={}\ntimestamp={}\nauthVersion=V4\nvgroup=default\nip=127.0.0.1\n",
                     access_key, signature(secret_key, timestamp_ms), timestamp_ms);
}

}  // namespace vow::seata_client
