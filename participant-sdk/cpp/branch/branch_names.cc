// Formats and parses the names under which branches are prepared in databases.
#include <array>

#include "common/types/prepared_name.h"

#include "vow/branch.h"
#include "vow/client.h"
#include "vow/error.h"
#include "vow/testing/step.h"

namespace vow {

std::string preparation::name() const { return txn::format_prepared_name(xid, branch, nonce); }

bool preparation::parse(std::string_view name, preparation& out) {
  const auto parsed = txn::parse_prepared_name(name);
  if (!parsed) return false;
  out = {to_string(parsed->xid), std::string(parsed->preparation.branch.view()),
         parsed->preparation.nonce.value()};
  return true;
}

std::string_view name(outcome value) {
  if (value == outcome::committed) return "committed";
  if (value == outcome::rolled_back) return "rolled back";
  return "unknown";
}

std::string_view name(step value) {
  return std::array{"enlist", "prepare", "vote", "commit", "decide", "finish", "acknowledge", "saga_step"}.at(
      static_cast<std::size_t>(value));
}

std::string_view name(log_level level) {
  return std::array{"debug", "info", "warning", "error"}.at(static_cast<std::size_t>(level));
}

}  // namespace vow
