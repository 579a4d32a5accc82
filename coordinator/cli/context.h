// What a verb works with: its output streams, its environment, and the flags that verbs share.
#pragma once

#include <cstdint>
#include <functional>
#include <ostream>
#include <string>
#include <vector>

#include "coordinator/cli/api_client.h"
#include "coordinator/cli/config/config.h"
#include "coordinator/cli/error.h"

namespace vow::cli {

enum class Format : std::uint8_t { table, json };

struct Context {
  std::ostream& out;
  std::ostream& err;
  Environment environment{};
  bool colour = false;

  // Given by flags.
  Format format = Format::table;
  std::string at{};
  std::string reason{};
  std::vector<std::string> command{};  // of `vow lock run`: what follows `--`

  // The verb that was chosen: run once the whole line is understood.
  std::function<Exit()> chosen{};

  // At --at, else VOW_AT, else this machine's default address.
  [[nodiscard]] Client client() const;
  // {"who":..., "why":...}; refused without a reason. `what` is the change: "resolve a branch".
  [[nodiscard]] JsonObject word(const std::string& what) const;
  [[nodiscard]] bool as_json() const { return format == Format::json; }
};

// Since 1970, by this machine's clock.
[[nodiscard]] std::uint64_t now_ms();
// "2h 5m ago", of such a moment.
[[nodiscard]] std::string ago(std::int64_t at_ms);
// user@host.
[[nodiscard]] std::string who_am_i();

}  // namespace vow::cli
