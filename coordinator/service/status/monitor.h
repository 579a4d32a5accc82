// Maintains the node's status summary and serves long polls for changes to it. The summary is computed on
// demand, at most once a second.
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
  static constexpr std::size_t max_waiters = 1'000;
  static constexpr std::size_t max_outboxes = 100;
  static constexpr std::size_t max_listed_agents = 100;

  explicit Monitor(const StatusService& service) : service_(service) {}

  void on_applied(const machine::Command& command);
  void tick(txn::ClockTime now);
  void await(const wire::StatusRequest& request, txn::ClockTime now, Callback<wire::Status> done);
  [[nodiscard]] const TimeSeries& time_series() const { return time_series_; }

 private:
  void sample(const Leader& leader, txn::ClockTime now);
  void refresh(txn::ClockTime now);
  void add_deadlocks(const Leader& leader, txn::ClockTime now);
  [[nodiscard]] std::string version() const;

  // State that is valid for one term as leader.
  struct TermState {
    Term term;
    std::uint64_t rollbacks = 0;  // already counted in time_series_
    std::uint64_t sample_at_ms = 0;
    HotRows hot_rows{};
    std::deque<Index> committed{};  // commit index at each recent sample, newest first
    std::deque<Index> appended{};   // the same for the last index of the log
  };
  struct Waiter {
    std::string after;
    std::uint64_t deadline_ms = 0;
    std::string principal;
    Callback<wire::Status> done;
  };

  const StatusService& service_;
  TimeSeries time_series_;
  TermState term_state_;
  wire::Status status_;
  NodeId leader_;  // the leader when status_ was computed
  std::uint64_t valid_until_ms_ = 0;
  std::vector<Waiter> waiters_;
};

}  // namespace vow::services
