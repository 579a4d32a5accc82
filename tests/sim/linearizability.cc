#include "tests/sim/linearizability.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <set>
#include <unordered_set>
#include <utility>

#include "common/base/checksum.h"

namespace vow::sim {
namespace {

constexpr std::uint64_t never = std::numeric_limits<std::uint64_t>::max();

bool is_unknown(const HistoryEntry& r) {
  return r.completion == Completion::unknown || r.completion == Completion::open;
}

// Returns the values on which some response or possible swap depends.
std::set<Value> observed_values(const std::vector<HistoryEntry>& operations) {
  std::set<Value> observed;
  for (const HistoryEntry& r : operations) {
    if (r.operation.kind == OperationKind::cas) observed.insert(r.operation.expected);
    if (r.completion != Completion::done) continue;
    if (r.operation.kind == OperationKind::cas) observed.insert(r.operation.found);
    if (r.operation.kind == OperationKind::get) observed.insert(r.operation.value);
  }
  return observed;
}

std::vector<HistoryEntry> relevant(const std::vector<HistoryEntry>& operations) {
  const std::set<Value> observed = observed_values(operations);
  std::vector<HistoryEntry> filtered;
  for (HistoryEntry r : operations) {
    if (r.completion == Completion::failed) continue;
    if (is_unknown(r)) {
      if (r.operation.kind == OperationKind::get || !observed.contains(r.operation.value)) continue;
      r.responded = never;
    }
    filtered.push_back(r);
  }
  return filtered;
}

// Applies the operation to `value`. Returns false if its result is inconsistent with that value.
bool step(const HistoryEntry& r, Value& value) {
  const Operation& op = r.operation;
  switch (op.kind) {
    case OperationKind::put:
      value = op.value;
      return true;
    case OperationKind::get:
      return op.value == value;
    case OperationKind::cas:
      if (is_unknown(r)) {
        // A swap that finds another value has no effect, which is the same as never running.
        if (op.expected != value) return false;
      } else if (op.found != value || op.swapped != (op.expected == value)) {
        return false;
      }
      if (op.expected == value) value = op.value;
      return true;
  }
  return false;
}

struct Visited {
  std::uint64_t done;
  Value value;
  bool operator==(const Visited&) const = default;
};
struct VisitedHash {
  std::size_t operator()(const Visited& v) const { return v.done * 0x9e3779b97f4a7c15ULL ^ v.value; }
};

class Search {
 public:
  explicit Search(std::vector<HistoryEntry> operations) : operations_(std::move(operations)) {
    linearized_.resize(operations_.size(), false);
    for (std::size_t i = 0; i < operations_.size(); ++i) {
      const std::uint64_t number = i;
      hashes_.push_back(checksum({reinterpret_cast<const char*>(&number), sizeof number}, 1));
      if (operations_[i].responded != never) ++remaining_;
    }
  }

  Verdict run(std::uint64_t max_steps) {
    std::vector<Choice> path;
    Value value = 0;
    std::size_t next = 0;
    while (remaining_ > 0) {
      if (++steps_ > max_steps) return Verdict::inconclusive;
      if (const auto i = candidate(next, value)) {
        path.push_back({*i, value, first_});
        linearize(*i, value);
        next = first_;
        continue;
      }
      if (path.empty()) return Verdict::violation;
      const Choice last = path.back();
      path.pop_back();
      backtrack(last);
      value = last.value_before;
      next = last.index + 1;
    }
    return Verdict::linearizable;
  }

 private:
  struct Choice {
    std::size_t index;
    Value value_before;
    std::size_t first_before;
  };

  // Returns the first operation from `next` on that can be linearized now and leads to an unvisited state.
  std::optional<std::size_t> candidate(std::size_t next, Value value) {
    std::uint64_t earliest_response = never;
    for (std::size_t i = first_; i < operations_.size(); ++i) {
      if (operations_[i].invoked > earliest_response) break;
      if (!linearized_[i]) earliest_response = std::min(earliest_response, operations_[i].responded);
    }
    for (std::size_t i = next; i < operations_.size(); ++i) {
      if (operations_[i].invoked > earliest_response) break;
      if (linearized_[i]) continue;
      Value after = value;
      if (step(operations_[i], after) && visited_.insert({set_hash_ ^ hashes_[i], after}).second) return i;
    }
    return std::nullopt;
  }

  void linearize(std::size_t i, Value& value) {
    (void)step(operations_[i], value);
    linearized_[i] = true;
    set_hash_ ^= hashes_[i];
    if (operations_[i].responded != never) --remaining_;
    while (first_ < operations_.size() && linearized_[first_]) ++first_;
  }

  void backtrack(const Choice& choice) {
    linearized_[choice.index] = false;
    set_hash_ ^= hashes_[choice.index];
    if (operations_[choice.index].responded != never) ++remaining_;
    first_ = choice.first_before;
  }

  std::vector<HistoryEntry> operations_;
  std::vector<bool> linearized_;
  std::size_t first_ = 0;      // all earlier operations are linearized
  std::size_t remaining_ = 0;  // completed operations that are not linearized yet
  std::vector<std::uint64_t> hashes_;
  std::uint64_t set_hash_ = 0;                        // XOR of the hashes of the linearized operations
  std::unordered_set<Visited, VisitedHash> visited_;  // never iterated
  std::uint64_t steps_ = 0;
};

}  // namespace

Verdict check_linearizable(const std::vector<HistoryEntry>& operations, std::uint64_t max_steps) {
  return Search(relevant(operations)).run(max_steps);
}

}  // namespace vow::sim
