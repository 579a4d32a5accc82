// Passes the calls that a front-end thread has received together to the event loop.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "coordinator/api/calls/call.h"

namespace vow::api {

// Returns a nonzero number that identifies the connection of a call.
[[nodiscard]] inline std::uint64_t connection_key(const CallId& id) {
  return (std::uint64_t{id.io} + 1) << 56 | std::uint64_t{id.connection} << 32 |
         (id.generation & 0xffff'ffff);
}

// Posts one task for each run of calls with the same caller and connection, which executes one request in
// each step. A `Job` points to a Call. On the loop, `make_callback(job)` returns the callback for the call's
// completion. Returns the jobs that the loop did not accept, whose calls are rejected.
template <class Job, class MakeCallback>
[[nodiscard]] std::vector<Job> post_burst(services::Loop& loop, std::vector<Job> burst,
                                          const MakeCallback& make_callback) {
  std::vector<Job> rejected;
  for (auto first = burst.begin(); first != burst.end();) {
    // The calls of a connection arrive together.
    const services::RequestContext& context = (*first)->context;
    const node::TaskOrigin origin{context.client(), connection_key((*first)->id)};
    const auto last = std::find_if(first, burst.end(), [&](const Job& job) {
      return job->context.caller != context.caller || connection_key(job->id) != origin.connection;
    });
    const auto jobs = std::make_shared<std::vector<Job>>(std::move_iterator(first), std::move_iterator(last));
    first = last;

    auto step = [jobs, make_callback, next = std::size_t{0}](services::Coordinator& coordinator) mutable {
      Job& job = (*jobs)[next];
      if (!job->has_begun()) job->begin(make_callback(job));
      node::TaskProgress progress = job->execute_next(coordinator);
      if (!progress.is_finished) return progress;

      // Release the finished call now, so that its memory does not stay charged while the rest of the burst
      // waits.
      job = Job();
      ++next;
      progress.is_finished = next == jobs->size();
      return progress;
    };
    if (loop.post_steps(origin, std::move(step))) continue;

    for (Job& job : *jobs) {
      job->reject(wire::ErrorCode::overloaded, "too many pending requests; retry later");
      rejected.push_back(std::move(job));
    }
  }
  return rejected;
}

}  // namespace vow::api
