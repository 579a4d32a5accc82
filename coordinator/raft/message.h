// The messages between nodes. Every message may be lost, delayed, reordered and duplicated.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "coordinator/common/base/ids.h"
#include "storage/entry.h"

namespace vow::raft {

using storage::Entry;
using storage::EntryKind;
using storage::HardState;
using storage::LogPosition;

// "Would you vote for me in `term_wanted`?" Changes nothing at the receiver (dissertation, 9.6).
struct PreVoteRequest {
  Term term_wanted;
  LogPosition last;
};
struct PreVoteReply {
  Term term_wanted;
  bool granted = false;
};

struct VoteRequest {
  LogPosition last;
  bool by_transfer = false;  // the leader asked for this election, so do not refuse because it is alive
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
  Index index;       // accepted: durable here up to this. Rejected: the prev that did not match
  LogPosition hint;  // rejected: the last position at which the logs may agree
};

// Sent at every heartbeat and for every round of reads.
struct Heartbeat {
  Index commit;             // never beyond what the receiver has acknowledged
  std::uint64_t round = 0;  // of reads
};
struct HeartbeatReply {
  std::uint64_t round = 0;
  std::uint32_t version = 0;  // the newest record format this node understands
};

// "Stand for election now": leadership transfer (dissertation, 3.10).
struct TimeoutNow {};

struct Message {
  NodeId from;
  NodeId to;
  Term term;  // the sender's
  std::variant<PreVoteRequest, PreVoteReply, VoteRequest, VoteReply, Append, AppendReply, Heartbeat,
               HeartbeatReply, TimeoutNow>
      body;
};

// Why a message was refused.
enum class Objection : std::uint8_t {
  stranger,           // the sender is not a member, and this message is not needed from a non-member
  term_out_of_reach,  // further ahead than elections can have led to
  // A correct member never sends another member a message with one of these faults.
  second_leader,
  beyond_the_log,
  unsound,
};
[[nodiscard]] const char* to_string(Objection objection);

// One line for traces.
[[nodiscard]] std::string describe(const Message& message);
[[nodiscard]] std::string describe(const LogPosition& position);

}  // namespace vow::raft
