// Splits a byte stream into frames. Memory is allocated only for received bytes, never for a declared length.
#pragma once

#include <cstdint>
#include <string>

#include "common/net/message.h"

namespace vow::net {

// The framing of a protocol. By default, a frame is a length of 4 bytes and a message, as in Thrift.
struct FrameFormat {
  std::size_t prefix_bytes = frame_header_bytes;
  // If set, returns the size of a whole frame from its prefix, and messages include the prefix.
  std::uint32_t (*frame_size)(const std::uint8_t* prefix) = nullptr;
};

class FrameReader {
 public:
  enum class Status : std::uint8_t {
    ok,         // all complete frames were delivered
    stopped,    // `on_frame` returned false; feed({}) continues
    too_large,  // a frame exceeds the limit; the stream is unusable
    empty,      // a frame has length 0; the stream is unusable
  };

  explicit FrameReader(std::uint32_t max_frame_bytes, const FrameFormat& format = {})
      : max_frame_bytes_(max_frame_bytes), format_(format) {}

  // Passes the message of each complete frame to `on_frame(Bytes)` until that returns false. Then calls
  // `on_end`, while the messages are still valid, so that callers can process them as a batch.
  template <class OnFrame, class OnEnd>
  [[nodiscard]] Status feed(Bytes input, OnFrame on_frame, OnEnd on_end) {
    // Without a partial frame, messages are delivered from the input, and only the remainder is copied.
    if (buffer_.empty()) {
      const SplitResult result = split(input, on_frame);
      on_end();
      buffer_.assign(reinterpret_cast<const char*>(input.data()) + result.used, input.size() - result.used);
      return result.status;
    }

    buffer_.append(reinterpret_cast<const char*>(input.data()), input.size());
    if (buffer_.size() < needed_) return Status::ok;

    const SplitResult result =
        split({reinterpret_cast<const std::uint8_t*>(buffer_.data()), buffer_.size()}, on_frame);
    on_end();

    buffer_.erase(0, result.used);
    if (buffer_.empty() && buffer_.capacity() > max_idle_buffer_bytes) buffer_.shrink_to_fit();
    return result.status;
  }

  template <class OnFrame>
  [[nodiscard]] Status feed(Bytes input, OnFrame on_frame) {
    return feed(input, on_frame, [] {});
  }

  // Returns the number of buffered bytes that have not been delivered.
  [[nodiscard]] std::size_t buffered() const { return buffer_.size(); }
  // Returns the capacity of the buffer.
  [[nodiscard]] std::size_t capacity() const { return buffer_.capacity(); }

 private:
  static constexpr std::size_t max_idle_buffer_bytes = 4096;
  struct SplitResult {
    Status status;
    std::size_t used;
  };

  template <class OnFrame>
  SplitResult split(Bytes bytes, OnFrame& on_frame) {
    std::size_t offset = 0;
    const std::size_t skipped = format_.frame_size ? 0 : frame_header_bytes;
    while (bytes.size() - offset >= format_.prefix_bytes) {
      const std::uint8_t* const prefix = bytes.data() + offset;
      const std::uint32_t size = format_.frame_size ? format_.frame_size(prefix) : load_u32(prefix);
      if (size > max_frame_bytes_) return {Status::too_large, offset};
      if (size == 0) return {Status::empty, offset};
      if (bytes.size() - offset - skipped < size) {
        needed_ = skipped + size;
        return {Status::ok, offset};
      }

      const Bytes message = bytes.subspan(offset + skipped, size);
      offset += skipped + size;
      if (!on_frame(message)) {
        needed_ = 0;
        return {Status::stopped, offset};
      }
    }

    needed_ = 0;
    return {Status::ok, offset};
  }

  std::uint32_t max_frame_bytes_;
  FrameFormat format_;
  std::string buffer_;
  std::size_t needed_ = 0;  // buffer size at which the partial frame is complete
};

}  // namespace vow::net
