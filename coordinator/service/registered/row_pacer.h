// Paces the large lock queries and registrations of each client, so that they occupy the loop for at most
// half of the time.
//
// A request makes its client's next one wait for twice its worst-case CPU time. Other clients never wait for
// it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "coordinator/service/types/requests.h"

namespace vow::services {

class RowPacer {
 public:
  // A request with at most this many rows costs little more than any other call, and is not paced.
  static constexpr std::size_t max_unpaced_rows = 16;
  // The pauses per row. A registration is also encoded, applied and released.
  static constexpr std::uint64_t query_row_us = 2, register_row_us = 8;

  struct Job {
    Callback<wire::BranchResponse> done;
    std::function<void(Callback<wire::BranchResponse>)> run;  // receives `done`
  };

  // Runs the job immediately, queues it, or rejects it if its client's backlog is too long.
  void add(Job job, std::uint64_t pause_us, std::uint64_t now_ms);
  void run_due(std::uint64_t now_ms);
  // Rejects the jobs of cancelled calls, and forgets the clients whose pause has ended.
  void tick(std::uint64_t now_ms);
  void shutdown(const Failure<Error>& failure);
  // Returns the time until the first queued job is due, if there is one.
  [[nodiscard]] std::optional<std::uint64_t> remaining_ms(std::uint64_t now_ms) const;

 private:
  std::map<std::string, std::uint64_t> paused_until_us_;  // by RequestContext::client()
  std::multimap<std::uint64_t, Job> queued_;              // by due time in milliseconds
};

}  // namespace vow::services
