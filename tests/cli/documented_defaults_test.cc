// Compares the defaults that the documentation states with the code. A page states a default as
// "`name` (2 s)" or, in a table, as "| `name` | 2 s |". The name is a setting or a qualified SDK option.
#include <filesystem>
#include <fstream>
#include <map>
#include <regex>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "common/base/units.h"
#include "coordinator/server/config/config_keys.h"

#include "vow/client.h"
#include "vow/mysql.h"
#include "vow/postgres/options.h"
#include "vow/service.h"
#include "vow/sqlite/options.h"

namespace vow::cli {
namespace {

// Values by name, as counts, milliseconds or bytes.
using DefaultValues = std::map<std::string, std::optional<std::uint64_t>>;

std::optional<std::uint64_t> parse_quantity(std::string text) {
  std::erase_if(text, [](char c) { return c == ' ' || c == ','; });
  if (const auto count = parse_number(text)) return count;
  if (const auto duration = parse_duration_ms(text)) return duration;
  return parse_size_bytes(text);
}

DefaultValues sdk_defaults() {
  const auto ms = [](std::chrono::milliseconds value) { return static_cast<std::uint64_t>(value.count()); };
  return {
      {"client_options::workers", vow::client_options().workers},
      {"client_options::call_timeout", ms(vow::client_options().call_timeout)},
      {"client_options::coordinator_timeout", ms(vow::client_options().coordinator_timeout)},
      {"client_options::recovery_interval", ms(vow::client_options().recovery_interval)},
      {"client_options::recovery_age", ms(vow::client_options().recovery_age)},
      {"client_options::lease_ttl", ms(vow::client_options().lease_ttl)},
      {"run_options::timeout", ms(vow::run_options().timeout)},
      {"run_options::outcome_timeout", ms(vow::run_options().outcome_timeout)},
      {"run_options::completion_timeout", ms(vow::run_options().completion_timeout)},
      {"run_options::retry.max_attempts", vow::run_options().retry.max_attempts},
      {"retry::initial_backoff", ms(vow::run_options().retry.initial_backoff)},
      {"retry::max_backoff", ms(vow::run_options().retry.max_backoff)},
      {"lock_options::wait", ms(vow::lock_options().wait)},
      {"service::default_retry.max_attempts", vow::service::default_retry.max_attempts},
      {"service::default_retry.initial_backoff", ms(vow::service::default_retry.initial_backoff)},
      {"service::default_retry.max_backoff", ms(vow::service::default_retry.max_backoff)},
      {"postgres::options::max_connections", vow::postgres::options().max_connections},
      {"postgres::options::lock_timeout", ms(vow::postgres::options().lock_timeout)},
      {"postgres::options::pool_timeout", ms(vow::postgres::options().pool_timeout)},
      {"postgres::options::in_doubt_timeout", ms(vow::postgres::options().in_doubt_timeout)},
      {"postgres::options::retention", ms(vow::postgres::options().retention)},
      {"mysql::options::max_connections", vow::mysql::options().max_connections},
      {"mysql::options::lock_timeout", ms(vow::mysql::options().lock_timeout)},
      {"mysql::options::pool_timeout", ms(vow::mysql::options().pool_timeout)},
      {"mysql::options::release_timeout", ms(vow::mysql::options().release_timeout)},
      {"mysql::options::idle_timeout", ms(vow::mysql::options().idle_timeout)},
      {"mysql::options::retention", ms(vow::mysql::options().retention)},
      {"mysql::parameters::connect_timeout", ms(vow::mysql::parameters().connect_timeout)},
      {"mysql::parameters::statement_timeout", ms(vow::mysql::parameters().statement_timeout)},
      {"sqlite::options::lock_timeout", ms(vow::sqlite::options().lock_timeout)},
      {"sqlite::options::retention", ms(vow::sqlite::options().retention)},
  };
}

TEST(Docs, StatedDefaultsMatchCode) {
  DefaultValues actual = sdk_defaults();
  DefaultValues undocumented = actual;
  for (const config::Key& key : config::config_keys())
    actual[std::string(key.name)] = parse_quantity(std::string(key.default_value));

  const std::regex statement(R"(`(\w+[.:][\w.:]+)` (?:\(|\| )(\d[\d,]*(?: \w+)?)(?:\)| \|))");
  for (const auto& page : std::filesystem::recursive_directory_iterator("docs")) {
    if (page.path().extension() != ".md") continue;
    std::ifstream file(page.path());
    for (std::string line; std::getline(file, line);) {
      for (std::sregex_iterator it(line.begin(), line.end(), statement), end; it != end; ++it) {
        SCOPED_TRACE(page.path().string() + ": " + it->str());
        const std::string name = it->str(1);
        EXPECT_TRUE(actual[name].has_value()) << "not a numeric setting, and not listed in sdk_defaults()";
        EXPECT_EQ(parse_quantity(it->str(2)), actual[name]);
        undocumented.erase(name);
      }
    }
  }
  // Also fails if the pattern no longer matches the pages.
  EXPECT_EQ(undocumented, DefaultValues());
}

}  // namespace
}  // namespace vow::cli
