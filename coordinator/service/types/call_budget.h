// The memory of all calls on a node, from the decoding of a request to the encoding of its response.
//
//    usage            calls admitted now
//    up to 1/2        are served normally
//    up to 3/4        are executed, but wait no longer than the next tick
//    up to the limit  are rejected unless they finish work (`reserved` in thrift/client.thrift)
//
// Waiting calls therefore hold at most half of the budget for long, and cannot lock out other calls. One
// principal may use two fifths of each level, so that even its reserved calls leave capacity for the waiting
// calls of others.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

#include "coordinator/service/types/request_context.h"

namespace vow::services {

// Thread-safe.
class CallBudget {
 public:
  static constexpr std::string_view setting = "budget.calls";
  static constexpr std::size_t default_bytes = 128u << 20;
  static constexpr std::size_t max_methods = 128;
  // The usage up to which a charge succeeds.
  enum class Share : std::uint8_t { waiting, ordinary, reserved, unlimited };

  explicit CallBudget(std::size_t max_bytes = default_bytes) : max_bytes_(max_bytes) {}

  // Charges the method with this index, whose name is a literal. Returns false, and charges nothing, if the
  // usage would exceed the share.
  [[nodiscard]] bool try_charge(std::size_t method, std::string_view name, std::size_t bytes, Share share,
                                PrincipalUsage* principal = nullptr);
  void release(std::size_t method, std::size_t bytes, PrincipalUsage* principal = nullptr);
  [[nodiscard]] std::size_t used_bytes() const { return used_bytes_.load(std::memory_order_relaxed); }

  // Counts a call that was rejected, or that may not wait, because of this budget.
  void count_overload(const Caller* caller = nullptr);
  // Counts a call that was rejected because of another limit.
  void count_overload(std::string_view limit, std::string cause);
  struct Overloads {
    std::map<std::string, std::uint64_t, std::less<>> counts;  // by setting
    std::uint64_t total = 0;
    std::string last_cause;
  };
  [[nodiscard]] Overloads overloads() const;

 private:
  struct MethodUsage {
    std::atomic<std::size_t> bytes{0};
    std::atomic<const char*> method{""};
  };

  const std::size_t max_bytes_;
  std::atomic<std::size_t> used_bytes_{0};
  std::array<MethodUsage, max_methods> methods_;
  mutable std::mutex mutex_;  // guards overloads_
  Overloads overloads_{.counts = {{std::string(setting), 0}}, .total = 0, .last_cause = {}};
};

}  // namespace vow::services
