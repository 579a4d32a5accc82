#include "participant-sdk/databases/sql/branch_table.h"

#include <algorithm>

#include <fmt/format.h>

#include "coordinator/common/types/xid.h"
#include "participant-sdk/databases/sql/values.h"
#include "participant-sdk/support/errors.h"

namespace vow::sql {
namespace {

std::string from_hex(const std::string& text) {
  const auto digit = [](char c) { return c <= '9' ? c - '0' : (c | ' ') - 'a' + 10; };
  std::string bytes;
  for (std::size_t i = 0; i + 1 < text.size(); i += 2)
    bytes += static_cast<char>(digit(text[i]) << 4 | digit(text[i + 1]));
  return bytes;
}

std::string key_condition(const preparation& id) {
  return fmt::format("xid = '{}' and branch = '{}'", id.xid, id.branch);
}

constexpr std::string_view open_states = "('attempting', 'prepared')";
constexpr std::string_view final_states = "('committed', 'cancelled')";

// Returns an SQL condition that matches the steps of sagas not yet known to be finished.
std::string running_saga_condition() {
  return fmt::format("kind = 'step' and deadline = {}", record::running_saga_deadline);
}

}  // namespace

void validate_name(const preparation& id) {
  preparation parsed;
  if (!preparation::parse(id.name(), parsed)) throw sdk::invalid_branch_name(id);
}

bool record_rows::add(const record::row& entry) {
  validate_name(entry.id);
  const std::int64_t deadline_ms = record::row_deadline_ms(entry.id);
  const query_result added = run_(
      fmt::format("insert into {} (xid, branch, nonce, kind, action, state, payload, created_at, deadline) "
                  "select '{}', '{}', {}, '{}', {}, '{}', {}, {}, {}{} where {} < {} {}",
                  table_, entry.id.xid, entry.id.branch, entry.id.nonce, record::name(entry.kind),
                  substitute(dialect_.text, to_hex(entry.action)), record::name(entry.state),
                  substitute(dialect_.bytes, to_hex(entry.payload)), dialect_.now, deadline_ms,
                  dialect_.from_dual, entry.ignore_deadline ? "0" : dialect_.now,
                  entry.ignore_deadline ? 1 : deadline_ms, substitute(dialect_.on_conflict_ignore, table_)));
  return added.affected_rows > 0 && added.last_insert_id == 0;
}

std::optional<record::row> record_rows::find(const preparation& id) {
  validate_name(id);
  const query_result found =
      run_(fmt::format("select nonce, kind, state, {}, {} from {} where {} for update",
                       substitute(dialect_.text_to_hex, "action"),
                       substitute(dialect_.bytes_to_hex, "payload"), table_, key_condition(id)));
  if (found.rows.empty()) return std::nullopt;
  const auto& cells = found.rows[0];
  return record::row{{id.xid, id.branch, static_cast<std::uint64_t>(number(cells[0]))},
                     record::parse_kind(text(cells[1])),
                     from_hex(text(cells[3])),
                     record::parse_state(text(cells[2])),
                     from_hex(text(cells[4]))};
}

void record_rows::update(const preparation& id, record::state new_state, std::string_view payload) {
  validate_name(id);
  run_(fmt::format("update {} set state = '{}', payload = {}, created_at = {} where {}", table_,
                   record::name(new_state),
                   payload.empty() ? "null" : substitute(dialect_.bytes, to_hex(payload)), dialect_.now,
                   key_condition(id)));
}

std::vector<record::store::row_summary> list_records(const run_function& run, const dialect& syntax,
                                                     std::string_view condition, bool finished,
                                                     std::size_t limit) {
  const query_result found = run(fmt::format(
      "select xid, branch, nonce, kind, state, {} - created_at from vow_branch "
      "where state in {} and {} order by created_at {} limit {}",
      syntax.now, finished ? final_states : open_states, condition, finished ? "desc" : "", limit));
  std::vector<record::store::row_summary> result;
  for (const auto& row : found.rows) {
    result.push_back({{text(row[0]), text(row[1]), static_cast<std::uint64_t>(number(row[2]))},
                      text(row[3]),
                      record::parse_state(text(row[4])),
                      std::chrono::milliseconds(std::max<std::int64_t>(0, number(row[5])))});
  }
  return result;
}

std::int64_t store::retention_cutoff(const run_function& run) const {
  return number(run(fmt::format("select {}", dialect_.now)).rows.at(0).at(0)) - retention_.count();
}

std::string store::literal(std::string_view text) const { return substitute(dialect_.text, to_hex(text)); }

std::vector<record::store::row_summary> store::list(bool finished, std::size_t limit) {
  std::vector<row_summary> result;
  with_table("listing the rows of vow_branch", [&](const run_function& run) {
    result = list_records(run, dialect_, "kind not in ('step', 'xa')", finished, limit);
  });
  return result;
}

std::vector<record::store::row_summary> store::list_steps(std::size_t limit) {
  std::vector<row_summary> result;
  with_table("listing saga steps", [&](const run_function& run) {
    result = list_records(run, dialect_, "kind = 'step'", true, limit);
  });
  return result;
}

bool store::has_committed_branch(const std::string& xid) {
  bool exists = false;
  if (!txn::parse_xid(xid)) return false;  // one that parses needs no quoting
  with_table("looking up " + xid, [&](const run_function& run) {
    exists = !run("select 1 from vow_branch where state = 'committed' and xid = '" + xid + "' limit 1")
                  .rows.empty();
  });
  return exists;
}

std::vector<std::string> store::list_old_sagas(const std::string& after, std::size_t limit) {
  std::vector<std::string> result;
  with_table("listing old saga steps", [&](const run_function& run) {
    const query_result found = run(
        fmt::format("select distinct xid from vow_branch where state in {} and created_at < {} and {} and "
                    "xid > {} order by xid limit {}",
                    final_states, retention_cutoff(run), running_saga_condition(), literal(after), limit));
    for (const auto& row : found.rows) result.push_back(text(row.at(0)));
  });
  return result;
}

void store::mark_sagas_finished(const std::vector<std::string>& xids) {
  with_table("marking sagas as finished", [&](const run_function& run) {
    for (const std::string& xid : xids)
      run(fmt::format("update vow_branch set deadline = {0}, created_at = {0} where xid = {1} and {2}",
                      dialect_.now, literal(xid), running_saga_condition()));
  });
}

void store::remove_expired() {
  with_table("removing expired rows from vow_branch", [&](const run_function& run) {
    constexpr std::size_t batch = 500;
    const std::int64_t cutoff = retention_cutoff(run);
    for (int batches_left = 20; batches_left > 0; --batches_left) {
      const query_result old =
          run(fmt::format("select xid, branch from vow_branch where state in {} and created_at < {} and "
                          "deadline < {} limit {}",
                          final_states, cutoff, cutoff, batch));
      std::string keys;
      for (const auto& row : old.rows)
        keys += fmt::format("{}(xid = {} and branch = {})", keys.empty() ? "" : " or ", literal(text(row[0])),
                            literal(text(row[1])));
      // coalesce() prevents the use of the state index. MySQL also needs the hint, or it may scan the whole
      // table and block on rows locked by other transactions.
      if (!keys.empty())
        run(
            fmt::format("delete /*+ INDEX(vow_branch PRIMARY) */ from vow_branch where coalesce(state, '') "
                        "in {} and ({})",
                        final_states, keys));
      if (old.rows.size() < batch) return;
    }
  });
}

}  // namespace vow::sql
