// Raft messages. Any message may be lost, delayed, reordered or duplicated.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "common/base/ids.h"
#include "storage/entry.h"

namespace vow::raft {

using storage::Entry;
using storage::EntryKind;
using storage::HardState;
using storage::LogPosition;

// A query whether the receiver would grant a vote in `next_term`. It changes no state (dissertation, 9.6).
struct PreVoteRequest {
  Term next_term;
  LogPosition last;
};
struct PreVoteReply {
  Term next_term;
  bool granted = false;
};

struct VoteRequest {
  LogPosition last;
  bool is_transfer = false;  // the leader requested this election, so leader stickiness does not apply
};
struct VoteReply {
  bool granted = false;
};

struct Append {
  LogPosition prev;  // the entry before `entries`
  std::vector<Entry> entries;
  Index commit;
};
struct AppendReply {
  bool accepted = false;
  Index index;       // if accepted, the last durable matching index; otherwise the rejected `prev`
  LogPosition hint;  // if rejected, the last position at which the logs may match
};

// Sent once per heartbeat interval and once per read round.
struct Heartbeat {
  Index commit;             // never exceeds the index that the receiver acknowledged
  std::uint64_t round = 0;  // the current read round
};
struct HeartbeatReply {
  std::uint64_t round = 0;
  std::uint32_t version = 0;  // the highest cluster version that the sender supports
};

// An instruction to start an election immediately, for leadership transfer (dissertation, 3.10).
struct TimeoutNow {};

struct Message {
  NodeId from;
  NodeId to;
  Term term;  // the sender's current term
  std::variant<PreVoteRequest, PreVoteReply, VoteRequest, VoteReply, Append, AppendReply, Heartbeat,
               HeartbeatReply, TimeoutNow>
      body;
};

// The reason for rejecting a message.
enum class MessageError : std::uint8_t {
  not_a_member,   // the sender is not a member, and non-members may not send this message
  term_too_high,  // the term is too high to be the result of elections
  // The remaining errors never occur between correct members.
  duplicate_leader,
  out_of_range,
  invalid_entries,
};
[[nodiscard]] const char* to_string(MessageError error);

// Formats a message as one line of a trace.
[[nodiscard]] std::string describe(const Message& message);
[[nodiscard]] std::string describe(const LogPosition& position);

}  // namespace vow::raft
