#include "participant-sdk/cpp/databases/sql/seata.h"

#include <chrono>
#include <cstdint>
#include <string>

#include "common/types/xid.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::sql {
namespace {

// Returns an empty string if `encoded` is not Base64.
std::string from_base64(std::string_view encoded) {
  constexpr std::string_view alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  while (encoded.ends_with('=')) encoded.remove_suffix(1);

  std::string bytes;
  std::uint32_t bits = 0;
  int unread_bits = 0;
  for (const char digit : encoded) {
    const std::size_t value = alphabet.find(digit);
    if (value == std::string_view::npos) return {};

    bits = bits << 6 | static_cast<std::uint32_t>(value);
    unread_bits += 6;
    if (unread_bits >= 8) {
      unread_bits -= 8;
      bytes += static_cast<char>(bits >> unread_bits & 0xff);
    }
  }
  return bytes;
}

// Parses the global part of an XA ID, followed by its qualifier.
std::optional<preparation> parse_seata_xa_data(std::string_view data) {
  constexpr std::size_t size = txn::Xid::text_size;
  if (data.size() <= size || data[size] != '-') return std::nullopt;
  return make_seata_id(data.substr(0, size), data.substr(size + 1));
}

}  // namespace

std::optional<preparation> make_seata_id(std::string_view xid, std::string_view branch_id) {
  const bool is_decimal = !branch_id.empty() && branch_id.find_first_not_of("0123456789") == branch_id.npos;
  if (!is_decimal || !txn::parse_xid(xid)) return std::nullopt;
  return preparation{std::string(xid), std::string(branch_id), 0};
}

// The driver joins the format id, the global part and the qualifier with "_", the last two in Base64.
std::optional<preparation> parse_seata_gid(std::string_view gid) {
  const std::size_t first = gid.find('_');
  const std::size_t last = gid.rfind('_');
  if (first == last || gid.substr(0, first) != seata_format_id) return std::nullopt;
  return parse_seata_xa_data(from_base64(gid.substr(first + 1, last - first - 1)) +
                             from_base64(gid.substr(last + 1)));
}

std::vector<database::prepared_branch> list_seata_xa_in_postgres(connection& conn) {
  const query_result listed = conn.run(R"(
      select gid, greatest(0, extract(epoch from statement_timestamp() - prepared) * 1000)::bigint
        from pg_catalog.pg_prepared_xacts where database = current_database() order by prepared)");

  std::vector<database::prepared_branch> branches;
  for (const auto& row : listed.rows) {
    const auto id = parse_seata_gid(text(row.at(0)));
    if (id) branches.push_back({.id = *id, .age = std::chrono::milliseconds(number(row.at(1)))});
  }
  return branches;
}

std::vector<database::prepared_branch> list_seata_xa_in_mysql(connection& conn) {
  const query_result listed = conn.run("XA RECOVER");

  std::vector<database::prepared_branch> branches;
  for (const auto& row : listed.rows) {
    const auto id = parse_seata_xa_data(text(row.at(3)));
    if (id && text(row.at(0)) == seata_format_id) branches.push_back({.id = *id});
  }
  return branches;
}

}  // namespace vow::sql
