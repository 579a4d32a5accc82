// Keeps what a node can say about how things are, and answers those who wait for a change of it.
//
// The status is made only while somebody asks, and at most once a second, however many do.
#pragma once

#include <deque>
#include <vector>

#include "coordinator/service/leader/leader.h"
#include "coordinator/service/status/contention.h"
#include "coordinator/service/status/time_series.h"

namespace vow::services {

class StatusService;

class Monitor {
 public:
  static constexpr std::size_t waiters_max = 1'000;

  explicit Monitor(const StatusService& of) : service_(of) {}

  void applied(const machine::Command& command);
  void tick(txn::Moment now);
  void await(const wire::AwaitStatus& request, txn::Moment now, Done<wire::Status> done);
  [[nodiscard]] const LastHour& last_hour() const { return last_hour_; }

 private:
  void sample(const Leader& leader, txn::Moment now);
  void refresh(txn::Moment now);
  void add_deadlocks(const Leader& leader, txn::Moment now);
  [[nodiscard]] std::string version() const;

  // What is known only of the term in which this node leads.
  struct OfTerm {
    Term term;
    std::uint64_t rollbacks = 0;  // those that are counted in last_hour_
    std::uint64_t sample_at_ms = 0;
    HotRows hot_rows{};
    std::deque<Index> committed{};  // at each sample of the last seconds
  };
  struct Waiter {
    std::string after;
    std::uint64_t until_ms = 0;
    Done<wire::Status> done;
  };

  const StatusService& service_;
  LastHour last_hour_;
  OfTerm of_term_;
  wire::Status status_;
  NodeId leader_;  // when the status was made
  std::uint64_t valid_until_ms_ = 0;
  std::vector<Waiter> waiters_;
};

}  // namespace vow::services
