// Encodes Raft's messages as bytes. A frame has one header, and messages from one node to one other node.
//
//   header    version 1 byte, cell 8, from 8, to 8, the sender's three addresses and its name
//             (length 4, text, each), checksum 8
//   message   length 4, kind 1, body, checksum 8     any number of them
//
// Numbers are little-endian. A message's checksum covers all of it and, by its seed, everything before it in
// the frame. So changed or missing bytes are noticed, and a message is never taken for one of another sender,
// receiver or cell. (TCP's own checksum misses one error in 65,536.)
//
// The first message may add to the header what older programs do not know, and skip: the sender's process.
//
// Numbers of kinds are never reused, and a kind never changes its fields: a newer program that needs other
// fields uses a new kind. A kind that is not known here is skipped.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "coordinator/common/base/bytes.h"
#include "coordinator/common/base/result.h"
#include "coordinator/node/transport.h"

namespace vow::peers {

// The longest message that is sent or accepted. Raft's appends hold about limits::append_bytes_max, or one
// entry.
inline constexpr std::size_t peer_message_bytes_max = 8u << 20;
// A frame is closed once it has this much, so it may grow larger by some messages, but never beyond its
// maximum.
inline constexpr std::size_t peer_frame_bytes = 1u << 20;
inline constexpr std::size_t peer_frame_bytes_max = peer_frame_bytes + 3 * peer_message_bytes_max;

// Every frame names its cell, its sender and its intended receiver.
struct FrameHeader {
  CellId cell;
  NodeId from;
  NodeId to;
  std::string address;  // where the sender can be reached by peers; may be empty
  // Where it can be reached by clients and over HTTP; for those who look at its cell. May be empty.
  std::string client_address = {};
  std::string http_address = {};
  std::string name = {};  // the sender's node.name
  // Which process of the sender's node this is (identity.h). 0: an older program, which does not say.
  std::uint64_t process = 0;
  bool confirmed = false;
  bool operator==(const FrameHeader&) const = default;
};

// How many bytes the message adds to a frame.
[[nodiscard]] std::size_t encoded_size(const node::PeerMessage& message);

class FrameWriter {
 public:
  explicit FrameWriter(const FrameHeader& header);
  // The message must be between the header's nodes, and its encoded_size() at most peer_message_bytes_max.
  void add(const node::PeerMessage& message);
  [[nodiscard]] std::size_t messages() const { return messages_; }
  [[nodiscard]] std::size_t size() const { return out_.view().size(); }
  [[nodiscard]] std::string take() { return out_.take(); }

 private:
  // Appends its checksum to the message that starts at `begin`.
  void seal(std::size_t begin);

  FrameHeader header_;
  ByteWriter out_;
  std::uint64_t checksum_ = 0;  // so far
  std::size_t messages_ = 0;
};

class FrameReader {
 public:
  // Fails with a sentence if this is not the beginning of a frame. `frame` must outlive the reader.
  [[nodiscard]] static Result<FrameReader, std::string> open(std::string_view frame);

  [[nodiscard]] const FrameHeader& header() const { return header_; }
  // The next message. None at the end of the frame, or if the rest of it is damaged.
  [[nodiscard]] std::optional<node::PeerMessage> next();
  [[nodiscard]] bool damaged() const { return damaged_; }
  // How many messages were skipped because only newer programs know their kinds.
  [[nodiscard]] std::size_t skipped() const { return skipped_; }

 private:
  FrameReader(FrameHeader header, std::string_view rest, std::uint64_t checksum)
      : header_(std::move(header)), rest_(rest), checksum_(checksum) {}

  // The next message's kind, and its body behind it, if its checksum is right.
  [[nodiscard]] std::optional<std::string_view> next_bytes();
  void read_process();

  FrameHeader header_;
  std::string_view rest_;
  std::uint64_t checksum_;
  bool damaged_ = false;
  std::size_t skipped_ = 0;
};

}  // namespace vow::peers
