// A saga that a function of this process runs. The coordinator keeps it, and asks the services.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "participant-sdk/core/client_core.h"

#include "vow/saga.h"

namespace vow::sdk {

class SagaRun {
 public:
  // `id`: of a saga that has begun, with this process as its owner.
  SagaRun(client_core& core, std::string name, std::string id, const saga_options& options);

  std::string step(const std::string& name, const saga_call& by, std::string input);
  // The function has returned. Throws if the saga has turned back.
  void complete();
  // The function has thrown. If no coordinator answers, one is told later, as long as this process lives.
  void undo(const std::string& why);

  [[nodiscard]] const std::string& id() const { return id_; }

 private:
  void check_goes_on(const wire::SagaStands& stands);

  client_core& core_;
  const std::string name_;
  const std::string id_;
  const saga_options options_;
  const Instant deadline_;
  std::int32_t steps_ = 0;
  std::map<std::string, int> names_;  // how often each was used
  bool is_complete_ = false;          // with its pivot
};

// Asks the coordinator about a saga until it answers. Throws outcome_unknown if none does until then, and misuse if the request
// is refused.
using SagaQuestion =
    std::function<void(Connection& connection, rpc::CallTimeout timeout, rpc::Done<wire::SagaStands> done)>;
[[nodiscard]] wire::SagaStands ask_about_saga(client_core& core, const std::string& id,
                                              const SagaQuestion& question, Instant until,
                                              const std::stop_token& stop);

// How long one question may wait for an answer. It is asked again afterwards.
inline constexpr std::chrono::milliseconds saga_wait{10'000};

}  // namespace vow::sdk
