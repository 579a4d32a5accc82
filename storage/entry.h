// Log entries and related types. Storage treats payloads as opaque.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/ids.h"
#include "common/base/payload.h"

namespace vow::storage {

// A position in the log. Two logs with the same term at the same index are identical up to that index.
struct LogPosition {
  Index index;
  Term term;
  bool operator==(const LogPosition&) const = default;
};

// These values are persisted and must never be reused.
enum class EntryKind : std::uint8_t {
  empty = 1,          // a new leader's first entry
  command = 2,        // for the state machine
  configuration = 3,  // a membership change
};

struct Entry {
  Index index;
  Term term;
  EntryKind kind = EntryKind::empty;
  Payload payload;

  [[nodiscard]] LogPosition position() const { return {index, term}; }
  bool operator==(const Entry&) const = default;
};

// The state that a node must persist to vote at most once per term.
struct HardState {
  Term term;
  NodeId vote;  // 0 if the node has not voted in this term
  bool operator==(const HardState&) const = default;
};

// The owner of a store. Recorded at creation and verified on every open.
struct Identity {
  ClusterId cluster;
  NodeId node;
  bool operator==(const Identity&) const = default;
};

}  // namespace vow::storage
