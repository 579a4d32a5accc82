// vow outbox list|drop|bind
#include <algorithm>
#include <memory>
#include <optional>

#include <fmt/format.h>

#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/databases/database_flags.h"
#include "cli/databases/outbox_binding.h"
#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "common/types/outbox_error.h"
#include "database-tools/participant_database.h"
#include "relay/outbox/binding.h"

namespace vow::cli {
namespace {

struct OutboxFlags {
  DatabaseFlags databases;
  std::string id;
  std::size_t limit = 100;
};

// A row of vow_outbox without its payload and headers.
struct OutboxEntry {
  std::int64_t seq = 0;
  std::string id;
  std::string topic;
  std::string key;
  std::int64_t payload_bytes = 0;
  std::string xid;
  std::int64_t age_ms = 0;
  std::optional<std::string> problem;  // the column `error`
};

struct OutboxContents {
  bool has_table = false;
  std::int64_t total = 0;
  std::int64_t blocked = 0;
  std::int64_t oldest_ms = 0;
  sql::OutboxBinding binding{};
  std::vector<OutboxEntry> entries{};  // the blocked ones first
};

std::int64_t age_of_row(const std::optional<std::string>& created_at) {
  return created_at ? std::max<std::int64_t>(now_ms() - sql::number(created_at), 0) : 0;
}

// Returns the oldest rows that satisfy the condition. Plain SQL can insert any bytes, so the strings are cleaned.
std::vector<OutboxEntry> read_outbox_rows(ParticipantDatabase& target, const std::string& condition,
                                          std::size_t limit) {
  const sql::query_result found =
      target.query(fmt::format("select seq, id, topic, message_key, length(payload), xid, created_at, error "
                               "from vow_outbox where {} order by seq limit {}",
                               condition, limit));
  const auto to_printable = [](const std::optional<std::string>& field) {
    return sanitize_utf8(sql::text(field).substr(0, 1'000));
  };

  std::vector<OutboxEntry> entries;
  for (const auto& fields : found.rows) {
    entries.push_back({.seq = sql::number(fields.at(0)),
                       .id = to_printable(fields.at(1)),
                       .topic = to_printable(fields.at(2)),
                       .key = to_printable(fields.at(3)),
                       .payload_bytes = sql::number(fields.at(4)),
                       .xid = to_printable(fields.at(5)),
                       .age_ms = age_of_row(fields.at(6)),
                       .problem = fields.at(7) ? std::optional(to_printable(fields.at(7))) : std::nullopt});
  }
  return entries;
}

// A user who may only inspect the messages need not have access to vow_fence.
sql::OutboxBinding read_binding_if_permitted(ParticipantDatabase& target) {
  try {
    return binding_rows(target).read();
  } catch (const sql::failure& cause) {
    if (!cause.info().sqlstate.starts_with("42")) throw;
    return {};
  }
}

OutboxContents read_outbox(ParticipantDatabase& target, std::size_t limit) {
  const sql::query_result summary =
      target.query("select count(*), count(error), min(created_at) from vow_outbox limit 1");
  if (summary.rows.empty()) return {};

  const auto& fields = summary.rows.front();
  OutboxContents contents{.has_table = true,
                          .total = sql::number(fields.at(0)),
                          .blocked = sql::number(fields.at(1)),
                          .oldest_ms = age_of_row(fields.at(2)),
                          .binding = read_binding_if_permitted(target)};
  if (contents.blocked > 0) contents.entries = read_outbox_rows(target, "error is not null", limit);
  for (OutboxEntry& entry : read_outbox_rows(target, "error is null", limit - contents.entries.size())) {
    contents.entries.push_back(std::move(entry));
  }
  return contents;
}

JsonObject outbox_entry_json(const OutboxEntry& entry) {
  return json_object({{"id", entry.id},
                      {"topic", entry.topic},
                      {"key", entry.key},
                      {"age_ms", entry.age_ms},
                      {"payload_bytes", entry.payload_bytes},
                      {"xid", entry.xid.empty() ? json::Value() : json::Value(entry.xid)},
                      {"error", entry.problem ? json::Value(*entry.problem) : json::Value()}});
}

json::Value cluster_id_json(std::uint32_t id) {
  return id == 0 ? json::Value() : json::Value(std::int64_t{id});
}

JsonObject outbox_json(const ParticipantDatabase& target, const OutboxContents& contents) {
  Poco::JSON::Array resources, messages;
  for (const std::string& resource_name : target.resources()) resources.add(resource_name);
  for (const OutboxEntry& entry : contents.entries) messages.add(outbox_entry_json(entry));
  return json_object({{"database", target.redacted_url()},
                      {"resources", resources},
                      {"total", contents.total},
                      {"blocked", contents.blocked},
                      {"oldest_ms", contents.oldest_ms},
                      {"cluster_id", cluster_id_json(contents.binding.cluster_id)},
                      {"rejected_cluster_id", cluster_id_json(contents.binding.rejected_cluster_id)},
                      {"messages", messages}});
}

std::string outbox_table(const std::vector<OutboxEntry>& entries, bool color) {
  Table table({"ID", "AGE", "TOPIC", "KEY", "ERROR"});
  for (const OutboxEntry& entry : entries) {
    table.row({entry.id, humanize_duration(static_cast<std::uint64_t>(entry.age_ms)), entry.topic, entry.key,
               entry.problem.value_or("")});
  }
  return table.text(color);
}

std::string binding_text(const sql::OutboxBinding& binding) {
  std::string text;
  if (binding.cluster_id != 0) text = fmt::format("Its outbox is bound to cluster {}.\n", binding.cluster_id);
  if (binding.rejected_cluster_id != 0) {
    text += fmt::format("A relay of cluster {} is trying to use it, and is rejected.\n",
                        binding.rejected_cluster_id);
  }
  return text;
}

std::string outbox_text(const ParticipantDatabase& target, const OutboxContents& contents, bool color) {
  const std::string url = sanitize(target.redacted_url());
  if (!contents.has_table) return url + " has no table vow_outbox.\n";
  if (contents.total == 0) return url + " has no undelivered messages.\n" + binding_text(contents.binding);

  std::string text =
      fmt::format("{} has {} undelivered {}, {} blocked. The oldest has waited for {}.\n", url,
                  contents.total, contents.total == 1 ? "message" : "messages", contents.blocked,
                  humanize_duration(static_cast<std::uint64_t>(contents.oldest_ms)));
  text += binding_text(contents.binding);
  text += outbox_table(contents.entries, color);
  if (contents.total > std::ssize(contents.entries))
    text += "The list is truncated. Raise --limit to see more.\n";
  return text;
}

Exit list_outbox(const Context& context, const OutboxFlags& flags) {
  Poco::JSON::Array list;
  std::string text;
  for (const auto& target : open_databases(context, flags.databases)) {
    const OutboxContents contents =
        with_database("read the outbox", *target, [&] { return read_outbox(*target, flags.limit); });
    list.add(outbox_json(*target, contents));
    text += (text.empty() ? "" : "\n") + outbox_text(*target, contents, context.color);
  }

  context.print(json_object({{"databases", list}}), text);
  return Exit::ok;
}

// Returns a condition that compares bytes, and needs no quoting.
std::string message_id_condition(const ParticipantDatabase& target, const std::string& id) {
  const std::string digits = sql::to_hex(id);
  if (target.kind() == DatabaseUrl::Kind::postgres)
    return fmt::format("convert_to(id, 'UTF8') = decode('{}', 'hex')", digits);
  if (target.kind() == DatabaseUrl::Kind::sqlite) return fmt::format("cast(id as blob) = x'{}'", digits);
  return fmt::format("id = x'{}'", digits);
}

// Throws if the relay blocks the message only until its transaction has finished. That transaction has committed,
// so dropping the message would discard a part of it.
void reject_if_awaiting_branches(const OutboxEntry& entry) {
  if (!entry.problem || !entry.problem->starts_with(outbox_error::awaits_branches)) return;
  throw CommandFailed({fmt::format("cannot drop message {}", vow::quoted(entry.id)), "",
                       "it is valid, and only waits for the other branches of its transaction",
                       fmt::format("Find the unfinished branch with `vow tx show {}`.", sanitize(entry.xid)),
                       codes::message_not_dropped});
}

// Returns the deleted row, or nothing if the outbox does not have the message.
std::optional<OutboxEntry> delete_outbox_row(ParticipantDatabase& target, const std::string& id) {
  const std::string has_id = message_id_condition(target, id);
  const std::vector<OutboxEntry> found = read_outbox_rows(target, has_id, 1);
  if (found.empty()) return std::nullopt;
  reject_if_awaiting_branches(found.front());

  // Delete by the primary key: on InnoDB, a scan would wait for the rows of prepared branches. The ID stays in the
  // condition, because a failover can reuse the number.
  try {
    const auto deleted = target.execute(
        fmt::format("delete from vow_outbox where seq = {} and {}", found.front().seq, has_id));
    if (deleted == 0) return std::nullopt;
  } catch (const sql::failure& cause) {
    if (!cause.info().connection_lost) throw;
    throw CommandFailed({"the message may have been dropped", target.redacted_url(), error_message(cause),
                         "See `vow outbox list`."},
                        Exit::unknown);
  }
  return found.front();
}

Exit drop_message(const Context& context, const OutboxFlags& flags) {
  context.require_reason("drop a message");

  for (const auto& target : open_databases(context, flags.databases)) {
    const auto dropped =
        with_database("drop the message", *target, [&] { return delete_outbox_row(*target, flags.id); });
    if (!dropped) continue;

    context.print(
        json_object({{"database", target->redacted_url()}, {"dropped", outbox_entry_json(*dropped)}}),
        fmt::format("Dropped this message, with a payload of {} bytes, from {}:\n{}", dropped->payload_bytes,
                    sanitize(target->redacted_url()), outbox_table({*dropped}, context.color)));
    context.report({fmt::format("message {} dropped by {}: {}", sanitize(dropped->id), operator_identity(),
                                context.reason)});
    return Exit::ok;
  }

  throw CommandFailed({fmt::format("cannot drop message {}", vow::quoted(flags.id)), "",
                       "it is not in the outbox", "It may have been delivered. See `vow outbox list`.",
                       codes::message_not_dropped});
}

Exit bind_outbox(const Context& context, const OutboxFlags& flags) {
  context.require_reason("bind an outbox");
  const Databases databases = open_databases(context, flags.databases);
  const std::uint32_t cluster_id = home_cluster_id(context);

  Poco::JSON::Array list;
  std::string text;
  for (const auto& target : databases) {
    const std::string url = sanitize(target->redacted_url());
    const OutboxContents before =
        with_database("read the outbox", *target, [&] { return read_outbox(*target, 0); });
    if (!before.has_table) {
      throw CommandFailed({"cannot bind the outbox", url, "the database has no table vow_outbox",
                           "Check the URL, or create the table with `vow doctor --fix`.",
                           codes::message_not_dropped});
    }
    with_database("bind the outbox", *target,
                  [&] { binding_rows(*target).bind(cluster_id, /*is_development=*/false); });

    const std::uint32_t previous_id = before.binding.cluster_id;
    const std::string previously =
        previous_id == 0 ? "unbound" : fmt::format("bound to cluster {}", previous_id);
    text +=
        fmt::format("The outbox of {} was {}, and is now bound to cluster {}. It has {} undelivered {}.\n",
                    url, previously, cluster_id, before.total, before.total == 1 ? "message" : "messages");
    list.add(json_object({{"database", target->redacted_url()},
                          {"cluster_id", cluster_id_json(cluster_id)},
                          {"previous_cluster_id", cluster_id_json(previous_id)},
                          {"total", before.total}}));
    context.report({fmt::format("outbox of {} bound by {}: {}", url, operator_identity(), context.reason)});
  }

  context.print(json_object({{"databases", list}}), text);
  return Exit::ok;
}

}  // namespace

void add_outbox(CLI::App& app, Context& context) {
  CLI::App* group = add_group(app, "outbox", "Inspect and discard undelivered messages, or bind an outbox");
  const auto flags = std::make_shared<OutboxFlags>();
  const auto add_command = subcommand_adder(*group, context, flags);

  CLI::App* list_command = add_command("list", "List undelivered messages, beginning with the blocked ones",
                                       "vow outbox list --db postgresql://relay@db/orders", list_outbox);
  add_database_flags(*list_command, flags->databases);
  list_command
      ->add_option("--limit", flags->limit, "Maximum number of messages for each database (default: 100)")
      ->check(CLI::Range(1, 10'000))
      ->option_text("COUNT");

  CLI::App* drop_command = add_command(
      "drop", "Discard a message, so that the later ones of its key are delivered",
      "vow outbox drop ID --db postgresql://relay@db/orders --reason 'malformed payload'", drop_message);
  drop_command->add_option("id", flags->id, "Message ID, as shown by `vow outbox list`")
      ->required()
      ->option_text("ID");
  add_database_flags(*drop_command, flags->databases);
  as_admin_action(drop_command, context);

  CLI::App* bind_command = add_command(
      "bind", "Let only the relays of this cluster deliver a database's messages",
      "vow outbox bind --db postgresql://relay@db/orders --reason 'refreshed from production'", bind_outbox);
  add_database_flags(*bind_command, flags->databases);
  as_admin_action(bind_command, context);
}

}  // namespace vow::cli
