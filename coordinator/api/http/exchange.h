// An API call that arrived over HTTP, from its validation to its response.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "coordinator/api/calls/call.h"
#include "coordinator/api/http/message.h"
#include "coordinator/service/types/fair_queue.h"

namespace vow::http {

class ExpensiveCalls;

struct Exchange : std::enable_shared_from_this<Exchange> {
  // The next two functions run on the loop.
  void execute_locally(services::Coordinator& coordinator);
  void respond(Response final_response) {
    response = std::move(final_response);
    done();
  }

  std::shared_ptr<api::Call> call;
  std::weak_ptr<ExpensiveCalls> expensive_calls;
  std::function<void()> done;        // called once, on the loop
  std::optional<Response> response;  // replaces the response of `call`
  std::stop_source ended;            // requested when the server thread has responded or given up
};

// Executes `expensive` calls one at a time, for each client in turn. Used on the loop.
class ExpensiveCalls {
 public:
  void add(services::Coordinator& coordinator, std::shared_ptr<Exchange> exchange);
  // Executes the next call if the previous one has ended.
  void resume(services::Coordinator& coordinator);

 private:
  services::FairQueue<std::string, std::shared_ptr<Exchange>> queue_;
  std::optional<std::stop_token> previous_;
};

// Returns true if a call may take one of `max` connections, of which `used` are taken. Long polls may have
// three quarters, and the rest is kept for other calls, then for calls that finish work, and then for health
// checks. A principal gets its share of each part.
[[nodiscard]] bool has_connection_for(const api::Call& call, std::size_t used, std::size_t max);

}  // namespace vow::http
