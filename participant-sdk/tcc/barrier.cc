#include <algorithm>
#include <array>
#include <thread>

#include "coordinator/common/types/xid.h"

#include "vow/record.h"

namespace vow::record {
namespace {

constexpr std::array<std::string_view, 5> kinds{"tcc", "hooks", "onephase", "step", "xa"};
constexpr std::array<std::string_view, 4> states{"attempting", "prepared", "committed", "cancelled"};

template <class Value>
Value value_of(const auto& names, std::string_view text, Value otherwise) {
  const auto at = std::ranges::find(names, text);
  return at == names.end() ? otherwise : static_cast<Value>(at - names.begin());
}

}  // namespace

std::string_view name(kind of) { return kinds.at(static_cast<std::size_t>(of)); }
std::string_view name(state of) { return states.at(static_cast<std::size_t>(of)); }
kind kind_of(std::string_view text) { return value_of(kinds, text, kind::hooks); }
state state_of(std::string_view text) { return value_of(states, text, state::cancelled); }

std::int64_t deadline_ms_of(const preparation& which) {
  return which.is_saga_step() ? saga_runs : deadline_ms_of(which.xid);
}

std::int64_t deadline_ms_of(std::string_view xid) {
  const auto parsed = txn::parse_xid(xid);
  return parsed ? static_cast<std::int64_t>(parsed->deadline_ms()) : 0;
}

outcome settle_alone(book& in, const preparation& as) {
  auto came_to = outcome::unknown;
  in.transact(as, [&](void*, rows& table) {
    row mark{as, kind::alone, {}, state::cancelled, {}};
    mark.although_late = true;  // conflicts with a commit that is still in flight
    const auto found = table.add(mark) ? std::nullopt : table.find(as);
    const bool is_committed = found && found->which == as && found->state == state::committed;
    came_to = is_committed ? outcome::committed : outcome::rolled_back;
  });
  return came_to;
}

outcome settle_alone(book& in, const preparation& as, std::chrono::steady_clock::time_point until) {
  constexpr std::chrono::milliseconds pause(20);
  for (;;) {
    try {
      return settle_alone(in, as);
    } catch (const std::exception&) {
      if (std::chrono::steady_clock::now() >= until) return outcome::unknown;
      std::this_thread::sleep_for(pause);
    }
  }
}

}  // namespace vow::record
