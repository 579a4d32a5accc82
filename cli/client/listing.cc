#include "cli/client/listing.h"

#include <utility>

#include <Poco/JSON/Array.h>
#include <fmt/format.h>

#include "common/base/strings.h"

namespace vow::cli {
namespace {

std::string listing_text(const Listing& listing, bool color) {
  std::string text;
  for (const Table& table : listing.tables) {
    const std::string part = table.is_empty() ? table.if_empty() : table.text(color);
    if (!part.empty()) text += (text.empty() ? "" : "\n") + part;
  }
  return (text.empty() ? listing.if_empty : text) + listing.notes;
}

// Adds the rows and notes of one cluster. The notes of a listing without tables become a table.
void append_listing(Listing& combined, const std::string& cluster, Listing part) {
  const bool has_tables = !part.tables.empty();
  if (!has_tables) part.tables.push_back(Table({"STATUS"}));
  for (const std::string_view line : split_at(part.notes, '\n')) {
    if (line.empty()) continue;
    if (has_tables) {
      combined.notes += fmt::format("Cluster {}: {}\n", cluster, line);
    } else {
      part.tables.front().row({std::string(line)});
    }
  }

  for (std::size_t i = 0; i < part.tables.size(); ++i) {
    part.tables[i].prepend_column("CLUSTER", cluster);
    if (i < combined.tables.size()) {
      combined.tables[i].append(part.tables[i]);
    } else {
      combined.tables.push_back(std::move(part.tables[i]));
    }
  }

  combined.if_empty = part.if_empty;
  if (part.exit != Exit::ok) combined.exit = part.exit;
}

}  // namespace

Exit print_listing(const Context& context, const std::function<Listing(const Context&)>& query) {
  const std::vector<Context> clusters = context.clusters();
  if (clusters.size() == 1) {
    const Listing listing = query(context);
    context.print(listing.json, listing_text(listing, context.color));
    return listing.exit;
  }

  Listing combined;
  Poco::JSON::Array entries;
  std::size_t failures = 0;
  for (const Context& cluster : clusters) {
    try {
      Listing part = query(cluster);
      entries.add(json_object({{"name", cluster.cluster}, {"result", part.json}}));
      append_listing(combined, cluster.cluster, std::move(part));
    } catch (const CommandFailed& failed) {
      cluster.report(failed.diagnostic());
      entries.add(
          json_object({{"name", cluster.cluster}, {"error", parse_json(to_json_line(failed.diagnostic()))}}));
      ++failures;
    }
  }

  context.print(json_object({{"partial", failures > 0}, {"clusters", entries}}),
                listing_text(combined, context.color));
  if (failures == 0) return combined.exit;
  return failures == clusters.size() ? Exit::error : Exit::degraded;
}

}  // namespace vow::cli
