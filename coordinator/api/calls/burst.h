// Passes the calls that a front-end thread has received together to the event loop.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/api/calls/call.h"

namespace vow::api {

// Posts one task for the calls of each client, which executes one request in each step. A `Job` points to a
// Call. On the loop, `make_callback(job)` returns the callback for the call's completion. Returns the jobs
// that the loop did not accept, whose calls are rejected.
template <class Job, class MakeCallback>
[[nodiscard]] std::vector<Job> post_burst(services::Loop& loop, std::vector<Job> burst,
                                          const MakeCallback& make_callback) {
  // Group the calls by client. Those of a connection arrive together and share their caller, so few of them
  // need a lookup.
  std::map<std::string, std::vector<Job>> by_client;
  std::vector<Job>* current = nullptr;
  for (Job& job : burst) {
    if (current == nullptr || current->back()->context.caller != job->context.caller)
      current = &by_client[job->context.client()];
    current->push_back(std::move(job));
  }

  std::vector<Job> rejected;
  for (auto& [client, own_jobs] : by_client) {
    const auto jobs = std::make_shared<std::vector<Job>>(std::move(own_jobs));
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
    if (loop.post_steps(client, std::move(step))) continue;

    for (Job& job : *jobs) {
      job->reject(wire::ErrorCode::overloaded, "too many pending requests; retry later");
      rejected.push_back(std::move(job));
    }
  }
  return rejected;
}

}  // namespace vow::api
