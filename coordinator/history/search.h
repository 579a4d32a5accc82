// Which entries of the history fit a question, and how what several of them, or several nodes, say of one transaction or saga
// becomes one. PURE.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "coordinator/common/types/xid.h"
#include "coordinator/history/entries.h"

namespace vow::history {

// What has ended, by its id, without order.
class Merged {
 public:
  void add(wire::TransactionShown transaction);
  void add(wire::SagaShown saga);
  [[nodiscard]] std::size_t size() const { return transactions_.size() + sagas_.size(); }
  // The latest first, at most so many of both together.
  void move_to(wire::History& history, std::size_t limit);

 private:
  std::unordered_map<std::string, wire::TransactionShown> transactions_;
  std::unordered_map<std::string, wire::SagaShown> sagas_;
};

class Search {
 public:
  explicit Search(wire::SearchHistory about);

  // Commits are kept apart from everything else, since there are so many more of them.
  enum class Series : std::uint8_t { commits, others };
  // What is to be looked at of a series; nothing, if it begins after its end.
  struct Span {
    std::uint64_t since_ms = 0;
    std::uint64_t until_ms = 0;
  };
  [[nodiscard]] Span begin(Series series);
  // The latest entries come first. False: enough was found in this series; reached_ms() says how far it has looked.
  [[nodiscard]] bool look_at(std::string_view entries);
  [[nodiscard]] std::uint64_t reached_ms() const { return reached_ms_; }
  void move_to(wire::History& history);

 private:
  [[nodiscard]] bool may_fit(const Entry& entry) const;
  [[nodiscard]] bool fits(const wire::TransactionShown& transaction) const;
  [[nodiscard]] bool fits(const wire::SagaShown& saga) const;

  const wire::SearchHistory about_;
  std::optional<txn::Xid> xid_;
  std::string xid_bytes_;  // as entries have it
  Span span_;
  std::size_t found_before_ = 0;  // in other series
  std::size_t bytes_ = 0;         // of what was found in this one
  std::uint64_t reached_ms_ = 0;
  Merged found_;
  std::vector<wire::Gap> gaps_;
};

}  // namespace vow::history
