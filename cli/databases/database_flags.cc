#include "cli/databases/database_flags.h"

#include <algorithm>
#include <map>
#include <sstream>
#include <utility>

#include <fmt/format.h>

#include "cli/format/table.h"
#include "common/base/strings.h"
#include "common/base/units.h"
#include "common/errors/codes.h"
#include "common/types/xid.h"

namespace vow::cli {
namespace {

// Splits "[RESOURCE=]URL". Both parts may contain equals signs, because Seata's resources are JDBC URLs.
std::pair<std::string, std::string> split_resource(const std::string& argument) {
  if (database_kind(argument)) return {"", argument};

  for (std::size_t at = argument.find('='); at != std::string::npos; at = argument.find('=', at + 1)) {
    const std::string url = argument.substr(at + 1);
    if (database_kind(url)) return {argument.substr(0, at), url};
  }
  return {"", argument};
}

}  // namespace

void add_database_flags(CLI::App& app, DatabaseFlags& flags) {
  app.add_option(
         "--db", flags.urls,
         "postgresql://user@host/database, mysql://user@host/database or sqlite:PATH, optionally after "
         "RESOURCE=; repeatable (default: VOW_DB, space-separated). Passwords are read from PGPASSWORD "
         "or .pgpass, and from VOW_DB_PASSWORD for MySQL")
      ->allow_extra_args(false)
      ->option_text("URL");
}

std::vector<NamedDatabase> parse_databases(const Context& context, const DatabaseFlags& flags) {
  const bool from_flag = !flags.urls.empty();
  std::vector<std::string> urls = flags.urls;
  std::istringstream words(from_flag ? std::string() : context.variable("VOW_DB"));
  for (std::string word; words >> word;) urls.push_back(word);
  if (urls.empty()) {
    throw CommandFailed({"no database specified", "--db", "",
                         "For example: --db postgresql://vow@db.example/shop --db sqlite:/var/lib/shop.db",
                         codes::invalid_arguments});
  }

  std::vector<NamedDatabase> databases;
  std::map<std::string, std::size_t> positions;  // by URL, which several resources may share
  for (const std::string& argument : urls) {
    const auto [resource, url] = split_resource(argument);
    auto parsed = parse_database_url(url);
    // The URL is not printed because it may contain a password anywhere.
    if (!parsed) {
      throw CommandFailed({"invalid database URL", from_flag ? "--db" : "VOW_DB", parsed.error(), "",
                           codes::invalid_arguments});
    }

    const auto [position, is_new] = positions.try_emplace(url, databases.size());
    if (is_new) databases.push_back({.url = *std::move(parsed)});

    NamedDatabase& named = databases[position->second];
    if (named.url.password.empty()) named.url.password = context.variable("VOW_DB_PASSWORD");
    if (!resource.empty() && std::ranges::count(named.resources, resource) == 0)
      named.resources.push_back(resource);
  }
  return databases;
}

void limit_connect_time(const Context& context, DatabaseUrl& url) {
  if (url.kind != DatabaseUrl::Kind::postgres) return;

  const bool has_timeout = url.connection_uri.find("connect_timeout=") != std::string::npos ||
                           !context.variable("PGCONNECT_TIMEOUT").empty();
  if (!has_timeout) url.connection_uri = with_uri_parameter(url.connection_uri, "connect_timeout=5");
}

Databases open_databases(const Context& context, const DatabaseFlags& flags) {
  Databases databases;
  for (NamedDatabase& named : parse_databases(context, flags)) {
    limit_connect_time(context, named.url);
    databases.push_back(participant_database(named.url));
    for (const std::string& resource_name : named.resources) databases.back()->add_resource(resource_name);
  }
  return databases;
}

bool report_truncated_tables(const Context& context, const Databases& databases) {
  bool has_gap = false;
  for (const auto& participant : databases) {
    for (const std::string& table_name : participant->truncated_tables()) {
      has_gap = true;
      context.report({"the list of prepared branches is incomplete", participant->redacted_url(),
                      fmt::format("only {} prepared rows of {} were read", max_listed_branches, table_name),
                      "Query the table for the other rows."});
    }
  }
  return has_gap;
}

std::string format_age(const PreparedBranch& branch, std::uint64_t now_ms) {
  if (branch.age) return humanize_duration(static_cast<std::uint64_t>(branch.age->count()));
  const auto xid = txn::parse_xid(branch.id.xid);
  const bool is_known = xid && xid->begin_ms < now_ms;
  return is_known ? "at most " + humanize_duration(now_ms - xid->begin_ms) : "unknown";
}

std::string error_message(const std::exception& exception) {
  const auto* vow_error = dynamic_cast<const error*>(&exception);
  if (vow_error == nullptr) return sanitize(exception.what());
  return sanitize(vow_error->info().message +
                  (vow_error->xid().empty() ? "" : " [" + vow_error->xid() + "]"));
}

Diagnostic database_error(const std::string& action, const ParticipantDatabase& target,
                          const std::exception& exception) {
  const auto* vow_error = dynamic_cast<const error*>(&exception);
  return {"cannot " + action, target.redacted_url(), error_message(exception),
          vow_error != nullptr ? vow_error->remedy() : std::string(),
          vow_error != nullptr ? vow_error->code() : std::string()};
}

}  // namespace vow::cli
