// The epochs that this cluster's history contains. They reveal transactions whose history was lost.
//
// Every xid carries the epoch of its session. Each leader replicates a random first epoch before it opens a
// session, and the next epoch every minute. An epoch is therefore in the log before any xid contains it. If
// the log lacks the epoch of an xid, the state was rewound, and the absence of a decision proves nothing.
#pragma once

#include <cstdint>
#include <vector>

#include "common/types/xid.h"

namespace vow::txn {

// The command that begins an epoch: the first of its term, or the successor of the latest.
struct BeginEpoch {
  std::uint64_t timestamp_ms = 0;  // 0 for the first epoch, which precedes the term clock
  Term term;                       // the command applies only in this term
  std::uint32_t epoch = 0;

  bool operator==(const BeginEpoch&) const = default;
};

// The consecutive epochs of one term. They wrap around after Xid::max_epoch.
struct TermEpochs {
  Term term;
  std::uint32_t first = 0;
  std::uint32_t count = 0;
  bool truncated = false;  // the cluster was restored from a backup that ends within this term

  bool operator==(const TermEpochs&) const = default;
};

// The completeness of an epoch's decisions in the replicated state.
enum class History : std::uint8_t {
  complete,
  truncated,  // later decisions of the term may be lost
  missing,
  expired,  // the term is too old to tell
};

class Epochs {
 public:
  static constexpr std::uint64_t interval_ms = 60'000;
  // The oldest terms expire beyond this number. It is fixed because all replicas must drop the same terms.
  static constexpr std::size_t max_terms = 65'536;

  Epochs() = default;
  explicit Epochs(std::vector<TermEpochs> terms) : terms_(std::move(terms)) {}

  // Returns false if the command is a duplicate or belongs to another term than its log entry.
  bool begin(const BeginEpoch& command, Term entry_term);
  // Marks the term as truncated. Has no effect if the term has no epoch.
  void truncate(Term term);

  [[nodiscard]] History history(Term term, std::uint32_t epoch) const;
  [[nodiscard]] History history(const Xid& xid) const { return history(xid.deciding_term(), xid.epoch); }
  [[nodiscard]] Term latest_term() const { return terms_.empty() ? Term() : terms_.back().term; }
  // Returns the epoch for new transactions of latest_term().
  [[nodiscard]] std::uint32_t latest() const {
    return terms_.empty() ? 0 : (terms_.back().first + terms_.back().count - 1) & Xid::max_epoch;
  }
  [[nodiscard]] std::uint32_t next() const { return (latest() + 1) & Xid::max_epoch; }
  [[nodiscard]] const std::vector<TermEpochs>& terms() const { return terms_; }

 private:
  std::vector<TermEpochs> terms_;  // ordered by term
};

}  // namespace vow::txn
