// Calls a function on scope exit. The function must not throw.
#pragma once

#include <utility>

namespace vow::sdk {

template <class Function>
class AtExit {
 public:
  explicit AtExit(Function function) : function_(std::move(function)) {}
  AtExit(const AtExit&) = delete;
  ~AtExit() { function_(); }

 private:
  Function function_;
};

}  // namespace vow::sdk
