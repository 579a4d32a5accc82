// Filters history entries, and merges the entries for one transaction or saga, possibly from several nodes.
// Performs no I/O.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "common/types/wire_states.h"
#include "common/types/xid.h"
#include "coordinator/history/entries.h"

namespace vow::history {

// As the state in a search, this selects the forced sagas and the transactions that have a forced branch.
inline constexpr std::string_view forced_filter = name(wire::SagaState::forced);

// Search results, merged by id.
class ResultMerger {
 public:
  void add(wire::TransactionInfo transaction);
  void add(wire::SagaInfo saga);
  [[nodiscard]] std::size_t size() const { return transactions_.size() + sagas_.size(); }
  // Moves out the newest `limit` transactions and sagas, newest first.
  void move_to(wire::SearchHistoryResponse& history, std::size_t limit);

 private:
  std::unordered_map<std::string, wire::TransactionInfo> transactions_;
  std::unordered_map<std::string, wire::SagaInfo> sagas_;
};

class Search {
 public:
  explicit Search(wire::SearchHistoryRequest request);

  // Commits are stored separately because they far outnumber all other entries.
  enum class Series : std::uint8_t { commits, others };
  // The time range to scan in a series. It is empty if since_ms > until_ms.
  struct Span {
    std::uint64_t since_ms = 0;
    std::uint64_t until_ms = 0;
  };
  [[nodiscard]] Span begin(Series series);
  // Adds a gap if the request explicitly begins before `first_ms`, up to which the series has been removed.
  void note_trimmed(std::int64_t first_ms);
  // Scans a block, newest entry first. Returns false once this series has yielded enough results;
  // reached_ms() then gives the time at which the scan stopped, or 0 if no older entry can match.
  [[nodiscard]] bool scan(std::string_view entries);
  [[nodiscard]] std::uint64_t reached_ms() const { return reached_ms_; }
  void move_to(wire::SearchHistoryResponse& history);

 private:
  [[nodiscard]] bool wants_one_saga() const {
    return xid_ && request_.__isset.kind && request_.kind == wire::HistoryKind::saga;
  }
  [[nodiscard]] bool may_match(const Entry& entry) const;
  [[nodiscard]] bool matches(const wire::TransactionInfo& transaction) const;
  [[nodiscard]] bool matches(const wire::SagaInfo& saga) const;

  const wire::SearchHistoryRequest request_;
  std::optional<txn::Xid> xid_;
  std::string xid_bytes_;            // the xid as encoded in entries
  std::string first_attempt_bytes_;  // the same for the xid in a retry label; empty for other labels
  Span span_;
  std::size_t earlier_results_ = 0;  // results from earlier series
  std::size_t bytes_ = 0;            // size of the results from this series
  std::uint64_t reached_ms_ = 0;
  std::uint64_t saga_start_ms_ = 0;  // of the saga with the requested id, once its end has been found
  ResultMerger results_;
  std::vector<wire::HistoryGap> gaps_;
};

}  // namespace vow::history
