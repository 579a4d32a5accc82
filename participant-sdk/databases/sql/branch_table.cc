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

std::string is(const preparation& which) {
  return fmt::format("xid = '{}' and branch = '{}'", which.xid, which.branch);
}

constexpr std::string_view open_states = "('attempting', 'prepared')";
constexpr std::string_view ended_states = "('committed', 'cancelled')";

// Returns an SQL condition that matches the steps of sagas not yet known to be finished.
std::string saga_runs() { return fmt::format("kind = 'step' and deadline = {}", record::saga_runs); }

}  // namespace

void must_be_sound(const preparation& which) {
  preparation parsed;
  if (!preparation::parse(which.name(), parsed)) throw sdk::unsound_name(which);
}

bool record_rows::add(const record::row& one) {
  must_be_sound(one.which);
  const std::int64_t deadline_ms = record::deadline_ms_of(one.which);
  const answer added = run_(fmt::format(
      "insert into {} (xid, branch, nonce, kind, action, state, payload, created_at, deadline) "
      "select '{}', '{}', {}, '{}', {}, '{}', {}, {}, {}{} where {} < {} {}",
      table_, one.which.xid, one.which.branch, one.which.nonce, record::name(one.kind),
      with(in_.text, in_hex(one.action)), record::name(one.state), with(in_.bytes, in_hex(one.payload)),
      in_.now, deadline_ms, in_.from_no_table, one.although_late ? "0" : in_.now,
      one.although_late ? 1 : deadline_ms, with(in_.unless_there, table_)));
  return added.changed > 0 && added.inserted_id == 0;
}

std::optional<record::row> record_rows::find(const preparation& which) {
  must_be_sound(which);
  const answer found =
      run_(fmt::format("select nonce, kind, state, {}, {} from {} where {} for update",
                       with(in_.text_of, "action"), with(in_.bytes_of, "payload"), table_, is(which)));
  if (found.rows.empty()) return std::nullopt;
  const auto& cells = found.rows[0];
  return record::row{{which.xid, which.branch, static_cast<std::uint64_t>(number(cells[0]))},
                     record::kind_of(text(cells[1])),
                     from_hex(text(cells[3])),
                     record::state_of(text(cells[2])),
                     from_hex(text(cells[4]))};
}

void record_rows::change(const preparation& which, record::state to, std::string_view payload) {
  must_be_sound(which);
  run_(fmt::format("update {} set state = '{}', payload = {}, created_at = {} where {}", table_,
                   record::name(to), payload.empty() ? "null" : with(in_.bytes, in_hex(payload)), in_.now,
                   is(which)));
}

std::vector<record::book::listed> list_records(const run_function& run, const dialect& in,
                                               std::string_view condition, bool have_ended,
                                               std::size_t at_most) {
  const answer found = run(fmt::format(
      "select xid, branch, nonce, kind, state, {} - created_at from vow_branch "
      "where state in {} and {} order by created_at {} limit {}",
      in.now, have_ended ? ended_states : open_states, condition, have_ended ? "desc" : "", at_most));
  std::vector<record::book::listed> all;
  for (const auto& row : found.rows) {
    all.push_back({{text(row[0]), text(row[1]), static_cast<std::uint64_t>(number(row[2]))},
                   text(row[3]),
                   record::state_of(text(row[4])),
                   std::chrono::milliseconds(std::max<std::int64_t>(0, number(row[5])))});
  }
  return all;
}

std::int64_t book::retained_since(const run_function& run) const {
  return number(run(fmt::format("select {}", dialect_.now)).rows.at(0).at(0)) - retention_.count();
}

std::string book::literal(std::string_view text) const { return with(dialect_.text, in_hex(text)); }

std::vector<record::book::listed> book::list(bool have_ended, std::size_t at_most) {
  std::vector<listed> all;
  with_table("listing the rows of vow_branch", [&](const run_function& run) {
    all = list_records(run, dialect_, "kind not in ('step', 'xa')", have_ended, at_most);
  });
  return all;
}

bool book::says_committed(const std::string& xid) {
  bool is_there = false;
  if (!txn::parse_xid(xid)) return false;  // one that parses needs no quoting
  with_table("looking up " + xid, [&](const run_function& run) {
    is_there = !run("select 1 from vow_branch where state = 'committed' and xid = '" + xid + "' limit 1")
                    .rows.empty();
  });
  return is_there;
}

std::vector<std::string> book::old_sagas(const std::string& after, std::size_t at_most) {
  std::vector<std::string> all;
  with_table("listing old saga steps", [&](const run_function& run) {
    const answer found = run(
        fmt::format("select distinct xid from vow_branch where state in {} and created_at < {} and {} and "
                    "xid > {} order by xid limit {}",
                    ended_states, retained_since(run), saga_runs(), literal(after), at_most));
    for (const auto& row : found.rows) all.push_back(text(row.at(0)));
  });
  return all;
}

void book::sagas_have_ended(const std::vector<std::string>& xids) {
  with_table("marking sagas as finished", [&](const run_function& run) {
    for (const std::string& xid : xids)
      run(fmt::format("update vow_branch set deadline = {0}, created_at = {0} where xid = {1} and {2}",
                      dialect_.now, literal(xid), saga_runs()));
  });
}

void book::clean() {
  with_table("removing expired rows from vow_branch", [&](const run_function& run) {
    constexpr std::size_t batch = 500;
    const std::int64_t last = retained_since(run);
    for (int left = 20; left > 0; --left) {
      const answer old =
          run(fmt::format("select xid, branch from vow_branch where state in {} and created_at < {} and "
                          "deadline < {} limit {}",
                          ended_states, last, last, batch));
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
                        ended_states, keys));
      if (old.rows.size() < batch) return;
    }
  });
}

}  // namespace vow::sql
