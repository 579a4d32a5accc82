// Seata's wire format, version 1 (docs/internals/formats/seata.md). The code is pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace vow::seata {

inline constexpr std::uint32_t max_frame_bytes = 8u << 20;
inline constexpr std::size_t max_batch_messages = 4'096;

enum class FrameKind : std::uint8_t { request, response, one_way, heartbeat, heartbeat_response };

// The response to a request has the next number.
enum class Type : std::uint16_t {
  begin = 1,
  commit_branch = 3,
  commit_branch_result = 4,
  rollback_branch = 5,
  rollback_branch_result = 6,
  commit = 7,
  rollback = 9,
  register_branch = 11,
  report_branch = 13,
  status = 15,
  report_saga = 17,
  lock_query = 21,
  batch = 59,
  ordered_results = 60,
  register_initiator = 101,
  register_participant = 103,
  delete_undo_logs = 111,
  batch_results = 121,
};

enum class Mode : std::uint8_t { at = 0, tcc = 1, state_machine = 2, xa = 3, saga_annotation = 4 };

enum class GlobalStatus : std::uint8_t {
  unknown = 0,
  open = 1,
  rolling_back = 4,
  timeout_rolling_back = 6,
  committed = 9,
  rolled_back = 11,
  rollback_failed = 12,
  timeout_rolled_back = 13,
  timeout_rollback_failed = 14,
  finished = 15,
};

enum class BranchStatus : std::uint8_t {
  unknown = 0,
  phase_one_failed = 3,
  committed = 5,
  commit_blocked = 7,
  rolled_back = 8,
  rollback_blocked = 10,
  commit_xa_unknown = 11,
  rollback_xa_unknown = 12,
  read_only = 13,
};

enum class Exception : std::uint8_t {
  none = 0,
  begin_failed = 1,
  lock_conflict = 2,
  register_failed = 6,
  report_failed = 7,
  lock_query_failed = 8,
  no_transaction = 10,
  not_active = 11,
  lock_conflict_fail_fast_v1 = 19,  // in the clients 1.5 to 1.8
  lock_conflict_fail_fast = 20,
};

// A message from a client. Only the fields of its type are set, and its strings point into the frame.
struct Message {
  Type type = Type::begin;
  std::int32_t id = 0;  // of the frame, unless a batch has an id for each message
  std::string_view version{}, application{}, group{}, extra{};
  std::int32_t timeout_ms = 0;
  std::string_view name{};
  std::string_view xid{};
  std::int64_t branch = 0;
  Mode mode = Mode::at;
  BranchStatus status = BranchStatus::unknown;
  std::string_view resource{};  // a comma-separated list in register_participant
  std::string_view lock_keys{}, data{};
  bool is_success = false;
  std::string_view error{};
};

enum class Batching : std::uint8_t { none, with_ids, ordered };

struct Frame {
  FrameKind kind = FrameKind::request;
  std::int32_t id = 0;
  Batching batching = Batching::none;
  std::vector<Message> messages{};  // empty for a heartbeat
};

// Returns the size of the frame with this prefix. A prefix of another protocol counts as a whole frame, for
// which decode() explains the mismatch.
inline constexpr std::size_t frame_prefix_bytes = 7;
[[nodiscard]] std::uint32_t frame_size(const std::uint8_t* prefix);
// Decodes one whole frame. If a client setting causes the error, the message names that setting.
[[nodiscard]] Result<Frame, std::string> decode(std::string_view bytes);

// The response to a request. Only the fields of its type are encoded.
struct Response {
  Type request = Type::begin;
  std::int32_t id = 0;
  bool is_success = true;
  std::string error{};
  bool has_short_error = false;  // encode the length of `error` in 8 bits, as seata-go expects in some types
  Exception exception = Exception::none;
  std::string xid{};
  std::int64_t branch = 0;
  GlobalStatus status = GlobalStatus::unknown;
  bool is_free = false;
};

// A request from the coordinator: commit_branch, rollback_branch or delete_undo_logs.
struct Instruction {
  Type type = Type::commit_branch;
  std::string_view xid{};
  std::int64_t branch = 0;
  Mode mode = Mode::at;
  std::string_view resource{}, data{};
  std::uint16_t retention_days = 0;
};

// Each function returns one frame. Without batching, `responses` must have one element.
[[nodiscard]] std::string encode_responses(std::int32_t id, Batching batching,
                                           std::span<const Response> responses);
[[nodiscard]] std::string encode_instruction(std::int32_t id, const Instruction& instruction);
[[nodiscard]] std::string encode_heartbeat_response(std::int32_t id);

}  // namespace vow::seata
