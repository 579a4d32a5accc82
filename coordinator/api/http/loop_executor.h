// Connects the HTTP client to a node's loop.
#pragma once

#include <functional>
#include <utility>

#include "common/http/client.h"
#include "coordinator/service/coordinator.h"

namespace vow::http {

// Returns an executor that runs a client's callbacks on `loop`.
[[nodiscard]] inline Client::Executor on_loop(services::Loop& loop) {
  return [&loop](std::function<bool()> run_next) {
    const auto step = [run_next = std::move(run_next)](services::Coordinator&) {
      return node::TaskProgress{.is_finished = !run_next()};
    };
    return loop.post_steps({"HTTP responses"}, step);
  };
}

}  // namespace vow::http
