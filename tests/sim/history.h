// The history of client operations on the registers, with their results.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

namespace vow::sim {

using Key = std::uint32_t;
// 0 means never written. Every other value is written by at most one operation in a run.
using Value = std::uint64_t;

enum class OperationKind : std::uint8_t { put, get, cas };

struct Operation {
  OperationKind kind = OperationKind::get;
  Key key = 0;
  Value expected = 0;  // cas only
  Value value = 0;     // put and cas: the new value; get: the value read
  // The result of a cas. It includes the value found, so that an unobserved write cannot explain a failed
  // swap.
  bool swapped = false;
  Value found = 0;
};

enum class Completion : std::uint8_t {
  open,  // no response yet; the checker treats it as unknown
  done,
  failed,   // definitely had no effect
  unknown,  // may take effect at any later time, or never
};

struct HistoryEntry {
  Operation operation;
  std::uint64_t client = 0;
  std::uint64_t invoked = 0;    // position in the sequence of all invocations and responses
  std::uint64_t responded = 0;  // likewise; set only if done
  Completion completion = Completion::open;
};

// A log of operations. Invocations and responses are numbered in real-time order, which is all that
// linearizability depends on.
class History {
 public:
  using Id = std::size_t;

  Id invoke(std::uint64_t client, const Operation& operation);
  // Completes an operation. `result` is the operation with its return values filled in.
  void done(Id id, const Operation& result);
  void failed(Id id) { operations_[id].completion = Completion::failed; }
  void unknown(Id id) { operations_[id].completion = Completion::unknown; }

  [[nodiscard]] const std::vector<HistoryEntry>& operations() const { return operations_; }
  [[nodiscard]] std::map<Key, std::vector<HistoryEntry>> by_key() const;
  [[nodiscard]] std::uint64_t count(Completion completion) const;

 private:
  std::vector<HistoryEntry> operations_;
  std::uint64_t next_position_ = 0;
};

}  // namespace vow::sim
