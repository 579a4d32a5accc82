#include "coordinator/cli/inspect/database_flags.h"

#include <algorithm>
#include <sstream>

#include <fmt/format.h>

#include "coordinator/cli/format/table.h"
#include "coordinator/common/base/units.h"
#include "coordinator/common/types/xid.h"

namespace vow::cli {
namespace {

std::vector<std::string> words_in(const std::string& text) {
  std::istringstream in(text);
  std::vector<std::string> words;
  for (std::string word; in >> word;) words.push_back(word);
  return words;
}

}  // namespace

void add_database_flags(CLI::App& verb, DatabaseFlags& flags) {
  verb.add_option(
          "--db", flags.urls,
          "postgresql://user@host/database, mysql://user@host/database or sqlite:PATH; repeatable "
          "(default: VOW_DB, space-separated). Passwords are read from PGPASSWORD or .pgpass, and from "
          "VOW_DB_PASSWORD for MySQL")
      ->allow_extra_args(false)
      ->option_text("URL");
}

Databases databases_of(const Context& context, const DatabaseFlags& flags) {
  const bool by_flag = !flags.urls.empty();
  const std::vector<std::string> urls = by_flag ? flags.urls : words_in(context.variable("VOW_DB"));
  if (urls.empty()) {
    throw CommandFailed({"no database specified", "--db", "",
                         "For example: --db postgresql://vow@db.example/shop --db sqlite:/var/lib/shop.db",
                         "VOW-4005"});
  }
  Databases all;
  for (const std::string& url : urls) {
    auto parsed = parse_database_url(url);
    // The URL is not printed because it may contain a password anywhere.
    if (!parsed)
      throw CommandFailed(
          {"invalid database URL", by_flag ? "--db" : "VOW_DB", parsed.error(), "", "VOW-4005"});
    all.push_back(participant_database(*std::move(parsed), context.variable("VOW_DB_PASSWORD")));
  }
  return all;
}

std::string age_of(const PreparedBranch& branch, std::uint64_t now_ms) {
  if (branch.age) return about(static_cast<std::uint64_t>(branch.age->count()));
  const auto xid = txn::parse_xid(branch.which.xid);
  const bool is_known = xid && xid->begin_ms < now_ms;
  return is_known ? "at most " + about(now_ms - xid->begin_ms) : "unknown";
}

std::string words_of(const std::exception& why) {
  const auto* known = dynamic_cast<const error*>(&why);
  if (known == nullptr) return cleaned(why.what());
  return cleaned(known->about().what + (known->xid().empty() ? "" : " [" + known->xid() + "]"));
}

Complaint complaint_of(const std::string& what, const ParticipantDatabase& in, const std::exception& why) {
  const auto* known = dynamic_cast<const error*>(&why);
  return {"cannot " + what, in.shown(), words_of(why), known != nullptr ? known->hint() : std::string(),
          known != nullptr ? known->code() : std::string()};
}

}  // namespace vow::cli
