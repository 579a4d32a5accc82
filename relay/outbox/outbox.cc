#include "relay/outbox/outbox.h"

#include <algorithm>
#include <stdexcept>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/types/xid.h"
#include "participant-sdk/cpp/databases/sql/values.h"
#include "participant-sdk/cpp/support/errors.h"
#include "relay/outbox/adapters.h"

namespace vow::sql {
namespace {

// One byte more than the longest valid key, which is longer than a valid topic, ID or xid.
constexpr std::size_t outbox_prefix_bytes = 256;
// The driver holds several copies of a result, in hexadecimal.
constexpr std::size_t max_fetch_bytes = std::size_t{512} * 1024;
constexpr std::size_t max_examined_xids = 1'000;
constexpr std::size_t max_errors_per_update = 500;
constexpr std::size_t max_outbox_error_bytes = 500;
constexpr std::chrono::seconds outbox_scan_timeout{60};

[[noreturn]] void throw_claim_ended() {
  throw std::runtime_error("another relay has taken over, or the connection leads to another server now");
}

OutboxRow parse_outbox_row(const std::vector<std::optional<std::string>>& fields) {
  return {.seq = number(fields.at(0)),
          .id = from_hex(text(fields.at(1))),
          .topic = from_hex(text(fields.at(2))),
          .key = from_hex(text(fields.at(3))),
          .xid = from_hex(text(fields.at(4))),
          .payload_bytes = static_cast<std::size_t>(number(fields.at(5))),
          .header_bytes = static_cast<std::size_t>(number(fields.at(6))),
          .created_at = std::chrono::milliseconds(number(fields.at(7))),
          .age = std::chrono::milliseconds(std::max<std::int64_t>(0, number(fields.at(8)))),
          .has_error = is_true(fields.at(9))};
}

std::vector<std::int64_t> seqs_of(const Outbox::Rows& rows) {
  std::vector<std::int64_t> seqs;
  for (const OutboxRow* row : rows) seqs.push_back(row->seq);
  return seqs;
}

// Returns the condition that tells the rows from later ones with the same seq, as after a TRUNCATE.
std::string has_same_ids(const Outbox::Rows& rows) {
  std::vector<std::string_view> ids;
  for (const OutboxRow* row : rows) ids.emplace_back(row->id);
  return fmt::format("id in ('{}')", fmt::join(ids, "','"));
}

// Returns the error in printable ASCII, which a database in any encoding can store.
std::string storable_error(std::string_view reason) {
  std::string stored(reason.substr(0, max_outbox_error_bytes));
  for (char& c : stored) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < ' ') c = ' ';
    if (byte > '~') c = '?';
  }
  return stored;
}

}  // namespace

bool Outbox::has_tables() { return is_true(read(std::string(syntax_.has_tables)).rows.at(0).at(0)); }

BindingRows Outbox::binding() {
  return {[this](const std::string& statement) { return read(statement); },
          [this](const std::string& statement) { return write(statement); },
          std::string(syntax_.dialect.now)};
}

std::set<std::uint32_t> Outbox::find_clusters() {
  std::set<std::uint32_t> clusters;

  const std::string xid_in_hex =
      substitute(syntax_.dialect.bytes_to_hex, prefix_of("xid", outbox_prefix_bytes));
  const query_result messages =
      read(fmt::format("select {} from vow_outbox order by seq limit {}", xid_in_hex, max_examined_xids));
  for (const auto& fields : messages.rows) {
    const std::optional<txn::Xid> xid = txn::parse_xid(from_hex(text(fields.at(0))));
    if (xid && xid->cluster_id != 0) clusters.insert(xid->cluster_id);
  }

  const query_result registrations = read_if_permitted("select cluster_id from vow_resource");
  for (const std::int64_t id : numbers(registrations)) clusters.insert(static_cast<std::uint32_t>(id));
  return clusters;
}

void Outbox::require_usable(const std::string& lock) {
  require_ordered_seq();
  (void)require_only_relay(lock);

  // Try the privileges, because a relay that cannot delete would send the same messages forever.
  write(delete_statement({0}) + " and 1 = 0");
  write(update_statement({0}, "error = null") + " and 1 = 0");
}

// Returns the stored token, or 0 if there is none.
std::int64_t Outbox::require_only_relay(const std::string& lock) {
  const std::string name_in_hex =
      substitute(syntax_.dialect.bytes_to_hex, prefix_of("name", outbox_prefix_bytes));
  const query_result relays = read(fmt::format("select {}, token from vow_fence where {} = {}", name_in_hex,
                                               prefix_of("name", 6), bytes_literal("relay/")));

  std::int64_t token = 0;
  for (const auto& fields : relays.rows) {
    const std::int64_t stored = number(fields.at(1));
    if (stored == 0) continue;  // The outbox has been taken from that relay's cluster.

    const std::string name = from_hex(text(fields.at(0)));
    if (name != lock) throw sdk::relay_shares_outbox(lock, name, name);
    token = stored;
  }
  return token;
}

OutboxClaim Outbox::claim(const std::string& lock, std::uint64_t token, std::uint32_t cluster_id) {
  const std::int64_t server = number(read(fmt::format("select {}", syntax_.server)).rows.at(0).at(0));

  // `vow outbox bind` changes the binding, and then resets the tokens. A token that arrived after that would obstruct
  // the new cluster's relay. So this statement requires the binding, and locks it. SQLite's parser needs the `where`.
  write(fmt::format("insert into vow_fence (name, token) select {}, {} from ({}{}) as bound where 1 = 1 {}",
                    text_literal(lock), token, BindingRows::select_if_bound_to(cluster_id),
                    syntax_.share_lock, syntax_.dialect.fence_upsert));
  if (binding().read().cluster_id != cluster_id) throw_claim_ended();

  // Look for another relay again, because both may have passed require_usable() at the same time.
  const auto stored = static_cast<std::uint64_t>(require_only_relay(lock));
  if (stored > token) throw sdk::relay_token_too_low(lock, token, stored, lock);

  claim_ = {lock, token, server};
  check();
  return claim_;
}

void Outbox::check() {
  if (read("select 1 from vow_fence where " + own_fence()).rows.empty()) throw_claim_ended();
}

void Outbox::confirm() {
  if (!touch_fence(own_fence())) throw_claim_ended();
}

std::vector<OutboxRow> Outbox::poll(const TopicFilter& topics, const Exclusions& excluded,
                                    std::size_t limit) {
  const query_result result = select({.columns = columns(),
                                      .routed = on_same_server() + " and " + routed(topics),
                                      .eligible = eligible(excluded),
                                      .limit = limit});

  std::vector<OutboxRow> rows;
  rows.reserve(result.rows.size());
  for (const auto& fields : result.rows) rows.push_back(parse_outbox_row(fields));

  if (!std::ranges::is_sorted(rows, {}, &OutboxRow::seq)) std::ranges::sort(rows, {}, &OutboxRow::seq);
  return rows;
}

std::map<std::int64_t, OutboxContent> Outbox::fetch(const Rows& rows) {
  std::map<std::int64_t, OutboxContent> contents;
  Rows chunk;
  std::size_t chunk_bytes = 0;
  for (const OutboxRow* row : rows) {
    chunk.push_back(row);
    chunk_bytes += row->payload_bytes + row->header_bytes;
    if (chunk_bytes < max_fetch_bytes && row != rows.back()) continue;

    fetch_chunk(chunk, contents);
    chunk.clear();
    chunk_bytes = 0;
  }
  return contents;
}

void Outbox::fetch_chunk(const Rows& rows, std::map<std::int64_t, OutboxContent>& contents) {
  const std::string payload = substitute(syntax_.dialect.bytes_to_hex, "payload");
  const std::string headers =
      substitute(syntax_.dialect.bytes_to_hex, substitute(syntax_.as_bytes, "headers"));
  const query_result result =
      read(fmt::format("select seq, {}, {} from vow_outbox where seq in ({}) and {} and {}", payload, headers,
                       fmt::join(seqs_of(rows), ","), has_same_ids(rows), on_same_server()));

  for (const auto& fields : result.rows) {
    contents[number(fields.at(0))] = {from_hex(text(fields.at(1))), from_hex(text(fields.at(2)))};
  }
}

std::set<std::int64_t> Outbox::find(const std::vector<std::int64_t>& seqs) {
  if (seqs.empty()) return {};
  const std::vector<std::int64_t> found =
      numbers(read(fmt::format("select seq from vow_outbox where seq in ({})", fmt::join(seqs, ","))));
  return {found.begin(), found.end()};
}

void Outbox::remove(const Rows& rows) {
  if (rows.empty()) return;
  const query_result result = write(
      fmt::format("{} and {} and {}", delete_statement(seqs_of(rows)), has_same_ids(rows), while_claimed()));

  if (result.affected_rows == rows.size()) return;

  // An operator may have dropped a row meanwhile. One that is still there would be sent again and again.
  check();
  if (!fetch(rows).empty()) {
    throw std::runtime_error(
        "delivered rows were not deleted; check the policies and triggers of vow_outbox");
  }
}

void Outbox::set_errors(const std::map<std::int64_t, std::string>& errors) {
  auto next = errors.begin();
  while (next != errors.end()) {
    std::vector<std::int64_t> seqs;
    std::string assignment = "error = case seq";
    for (; next != errors.end() && seqs.size() < max_errors_per_update; ++next) {
      const auto& [seq, reason] = *next;
      const std::string value = reason.empty() ? "null" : text_literal(storable_error(reason));
      seqs.push_back(seq);
      assignment += fmt::format(" when {} then {}", seq, value);
    }

    write(update_statement(seqs, assignment + " end") + " and " + while_claimed());
  }
}

std::string Outbox::delete_statement(const std::vector<std::int64_t>& seqs) const {
  return fmt::format("delete from vow_outbox where seq in ({})", fmt::join(seqs, ","));
}

std::string Outbox::update_statement(const std::vector<std::int64_t>& seqs,
                                     const std::string& assignment) const {
  return fmt::format("update vow_outbox set {} where seq in ({})", assignment, fmt::join(seqs, ","));
}

// The result is never null, although SQLite's substr() is for an empty string.
std::string Outbox::prefix_of(std::string_view column, std::size_t size) const {
  return fmt::format("coalesce(substr({}, 1, {}), {})", substitute(syntax_.as_bytes, column), size,
                     bytes_literal(""));
}

std::string Outbox::bytes_literal(std::string_view value) const {
  return substitute(syntax_.dialect.bytes, to_hex(value));
}

std::string Outbox::text_literal(std::string_view value) const {
  return substitute(syntax_.dialect.text, to_hex(value));
}

// The order is that of parse_outbox_row(). The age is clamped, since an overflow would fail the whole poll.
std::string Outbox::columns() const {
  std::string list = "seq";
  for (const char* column : {"id", "topic", "message_key", "xid"}) {
    list += ", " + substitute(syntax_.dialect.bytes_to_hex, prefix_of(column, outbox_prefix_bytes));
  }
  for (const char* column : {"payload", "headers"}) list += ", " + substitute(syntax_.length, column);
  return list +
         fmt::format(", created_at, case when created_at > 0 then {} - created_at end, error is not null",
                     syntax_.dialect.now);
}

std::string Outbox::routed(const TopicFilter& topics) const {
  std::string cases;
  bool includes_others = topics.includes_others;
  for (const auto& [pattern, is_included] : topics.patterns) {
    if (pattern == "*") {
      includes_others = is_included;
      break;
    }

    const bool is_prefix = pattern.ends_with('*');
    const std::string name = is_prefix ? pattern.substr(0, pattern.size() - 1) : pattern;
    const std::string column = prefix_of("topic", is_prefix ? name.size() : outbox_prefix_bytes);
    cases += fmt::format(" when {} = {} then {}", column, bytes_literal(name), is_included);
  }

  if (cases.empty()) return fmt::to_string(includes_others);
  return fmt::format("case{} else {} end", cases, includes_others);
}

// Uses one CASE instead of a chain of ANDs, whose length SQLite limits.
std::string Outbox::eligible(const Exclusions& excluded) const {
  std::string cases;
  for (const std::string& topic : excluded.topics) {
    cases += fmt::format(" when {} then false", bytes_literal(topic));
  }
  for (const auto& [topic, keys] : excluded.keys) {
    std::vector<std::string> literals;
    for (const std::string& key : keys) literals.push_back(bytes_literal(key));
    cases += fmt::format(" when {} then {} not in ({})", bytes_literal(topic),
                         prefix_of("message_key", outbox_prefix_bytes), fmt::join(literals, ","));
  }

  if (cases.empty()) return "true";
  return fmt::format("case {}{} else true end", prefix_of("topic", outbox_prefix_bytes), cases);
}

// A pooler can hide a failover, after which deleted rows may be back and seq may be reused.
std::string Outbox::on_same_server() const { return fmt::format("{} = {}", syntax_.server, claim_.server); }

std::string Outbox::own_fence() const {
  return fmt::format("name = {} and token = {} and {}", text_literal(claim_.lock), claim_.token,
                     on_same_server());
}

// Locks the token until the statement has committed. A successor could otherwise raise it and begin to replay
// rows that are about to be deleted.
std::string Outbox::while_claimed() const {
  return fmt::format("exists (select 1 from vow_fence where {}{})", own_fence(), syntax_.share_lock);
}

Session& ServerOutbox::session() {
  if (!session_->is_current()) throw std::runtime_error("the primary has failed or changed");
  return *session_;
}

query_result ServerOutbox::read_if_permitted(const std::string& statement) {
  try {
    return read(statement);
  } catch (const failure& cause) {
    // This class of SQLSTATE has the missing tables and the missing privileges.
    if (!cause.info().sqlstate.starts_with("42")) throw;
    return {};
  }
}

query_result ServerOutbox::scan(const std::string& statement) {
  Session& conn = session();
  const std::stop_callback interrupt(stop_, [&conn] { conn.shut_down(); });

  conn.set_deadline(std::chrono::steady_clock::now() + outbox_scan_timeout);
  query_result result = conn.run(statement);
  conn.clear_deadline();
  return result;
}

std::shared_ptr<Outbox> open_outbox(database& db, const std::stop_token& stop) {
  if (auto outbox = postgres::open_outbox(db, stop)) return outbox;
  if (auto outbox = mysql::open_outbox(db, stop)) return outbox;
  return sqlite::open_outbox(db, stop);
}

}  // namespace vow::sql
