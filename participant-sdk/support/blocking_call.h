// Waits for a call that ends by its timeout.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <utility>

#include "coordinator/common/rpc/client.h"

namespace vow::sdk {

template <class T>
class Awaited {
 public:
  rpc::Done<T> done() {
    return [state = state_](rpc::CallResult<T> result) {
      const std::lock_guard lock(state->mutex);
      state->result.emplace(std::move(result));
      state->is_there.notify_all();
    };
  }
  // Null: it was stopped first.
  rpc::CallResult<T>* wait(const std::stop_token& stop) {
    std::unique_lock lock(state_->mutex);
    state_->is_there.wait(lock, stop, [&] { return state_->result.has_value(); });
    return state_->result ? &*state_->result : nullptr;
  }

 private:
  struct State {
    std::mutex mutex;
    std::condition_variable_any is_there;
    std::optional<rpc::CallResult<T>> result;
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace vow::sdk
