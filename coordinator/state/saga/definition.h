// What a saga consists of, as its caller gives it, and what is wrong with that.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace vow::sagas {

// How an attempt at a step is repeated that ended in an error.
struct Retry {
  std::uint32_t attempts = 10;  // in all. From the pivot on, and for compensations, they are not limited
  std::uint64_t first_pause_ms = 100;
  std::uint64_t longest_pause_ms = 60'000;

  bool operator==(const Retry&) const = default;
};

struct Step {
  std::string name;
  std::string call;                       // who does it: "hotels/book", or "POST http://flights/book"
  std::optional<std::string> compensate;  // who undoes it; empty: it has no effect. None: it is never undone
  std::string input;                      // JSON
  std::vector<std::size_t> after;         // which steps must be done before it, by their places in the list
  bool is_pivot = false;                  // once it is done, nothing is undone any more
  Retry retry;

  bool operator==(const Step&) const = default;
};

// Whether the call is a request by HTTP. Else it is a step that a service has registered with the SDK, which undoes it too.
[[nodiscard]] bool is_by_http(std::string_view call);

struct Definition {
  std::string name;
  std::string input;  // JSON
  std::vector<Step> steps;
  std::uint64_t timeout_ms = 24ull * 3'600 * 1'000;  // then it turns back, if it still may
  // The process whose program adds the steps, one after the other. If it is gone before it has said that the saga is complete,
  // the saga turns back. 0: all steps are here.
  std::uint64_t owner = 0;

  [[nodiscard]] std::size_t bytes() const;  // as it is written
  bool operator==(const Definition&) const = default;
};

// Puts each step behind those that it waits for, and leaves their order as it is otherwise. Returns false, and changes
// nothing, if some wait for each other in a circle. All places in `after` exist.
[[nodiscard]] bool put_in_order(std::vector<Step>& steps);

// For each step, whether it must be done before `one`, also by way of others. The steps are in order.
[[nodiscard]] std::vector<bool> steps_before(const std::vector<Step>& steps, std::size_t one);

inline constexpr std::size_t steps_max = 200;
// More are not looked for in what refers to others.
inline constexpr std::size_t mistakes_max = 20;

// What keeps the saga from being started: a sentence for each mistake, which names the step. If there is none, the steps
// have been put in order, and each says who undoes it.
[[nodiscard]] std::vector<std::string> check(Definition& definition);

}  // namespace vow::sagas
