#include "participant-sdk/databases/sqlite/xa/row_images.h"

#include <map>
#include <set>
#include <stdexcept>

#include "participant-sdk/databases/sqlite/encoding.h"
#include "participant-sdk/databases/sqlite/xa/foreign_keys.h"

namespace vow::sqlite {

std::string kept_rows::encode() const {
  encoder to;
  to.number(version);
  to.number(before);
  to.number(dangling);
  to.number(tables.size());
  for (const of_table& each : tables) {
    to.string(each.name);
    to.string(each.sql);
    to.number(each.keys.size());
    for (const std::string& key : each.keys) to.string(key);
    to.number(each.rows.size());
    for (const row& kept : each.rows) to.add(kept);
  }
  to.number(sequences.size());
  for (const sequence& each : sequences) {
    to.number(static_cast<std::uint64_t>(each.rowid));
    to.string(each.name);
    to.add(each.last);
  }
  return to.take();
}

kept_rows kept_rows::decode(std::string_view payload) {
  decoder from(payload);
  if (from.number() != version) throw std::runtime_error("it was written by a newer version of Vow");
  kept_rows is;
  is.before = from.number();
  is.dangling = from.number();
  for (auto left = from.number(); left > 0; --left) {
    of_table& each = is.tables.emplace_back();
    each.name = from.string();
    each.sql = from.string();
    for (auto keys = from.number(); keys > 0; --keys) each.keys.push_back(from.string());
    for (auto rows = from.number(); rows > 0; --rows) each.rows.push_back(from.whole_row());
  }
  for (auto left = from.number(); left > 0; --left) {
    sequence& each = is.sequences.emplace_back();
    each.rowid = static_cast<std::int64_t>(from.number());
    each.name = from.string();
    each.last = from.one();
  }
  if (!from.at_end()) throw std::runtime_error("the payload has trailing bytes");
  return is;
}

namespace {

// Returns each row once, although several keys may match it if the primary key has a collation.
template <class Keys>
std::vector<row> rows_of(engine& database, const table& of, const Keys& keys) {
  std::vector<row> found;
  std::set<std::string> seen;
  statement asked(database, of.select());
  for (const std::string& key : keys) {
    asked.bind_all(decoded_row(key));
    while (asked.step()) {
      row is = asked.whole();
      const row by(is.begin(), is.begin() + static_cast<std::ptrdiff_t>(of.key.size()));
      if (seen.insert(encoded(by)).second) found.push_back(std::move(is));
    }
    asked.reset();
  }
  return found;
}

// Not cryptographic: detects accidental changes only.
std::uint64_t digest(engine& database, const tables& now, const std::vector<kept_rows::of_table>& of) {
  std::uint64_t is = sql::hash_of({});
  for (const kept_rows::of_table& each : of) {
    is = sql::hash_of(each.name, is);
    const table* found = now.find(each.name);
    if (found == nullptr) continue;
    for (const row& was : rows_of(database, *found, each.keys)) is = sql::hash_of(encoded(was), is);
  }
  return is;
}

using sequences = std::map<std::string, kept_rows::sequence>;
sequences sequences_of(engine& database) {
  sequences all;
  const bool has_any =
      integer_of(database, "SELECT count(*) FROM main.sqlite_schema WHERE name = 'sqlite_sequence'") > 0;
  if (!has_any) return all;
  statement asked(database, "SELECT rowid, name, seq FROM main.sqlite_sequence");
  while (asked.step()) {
    const row is = asked.whole();
    all[is[1].bytes] = {is[0].integer, is[1].bytes, is[2]};
  }
  return all;
}

// Also sets the rowids, to preserve the order of sqlite_sequence.
void set_sequences(engine& database, const sequences& to) {
  if (to.empty()) return;
  execute(database, "DELETE FROM main.sqlite_sequence");
  statement insert(database, "INSERT INTO main.sqlite_sequence(rowid, name, seq) VALUES (?1, ?2, ?3)");
  for (const auto& [name, is] : to) {
    insert.bind(1, is.rowid).bind(2, name).bind(3, is.last).run();
  }
}

}  // namespace

namespace keeping {

kept_rows take(engine& database, const tables& now, const touched::keys& keys) {
  kept_rows is;
  for (const auto& [name, of_it] : keys) {
    const table* of = now.find(name);
    if (of == nullptr) throw std::runtime_error("the table " + name + " no longer exists");
    is.tables.push_back({name, of->sql, {of_it.begin(), of_it.end()}, rows_of(database, *of, of_it)});
    is.dangling += dangling_references(database, *of, is.tables.back().rows);
  }
  for (const auto& [name, one] : sequences_of(database)) is.sequences.push_back(one);
  return is;
}

void compare_with_before(engine& database, const tables& now, kept_rows& is) {
  is.before = digest(database, now, is.tables);
  const sequences before = sequences_of(database);
  std::erase_if(is.sequences, [&](const kept_rows::sequence& each) {
    const auto at = before.find(each.name);
    return at != before.end() && encoded({at->second.last}) == encoded({each.last});
  });
}

std::string changed_since(engine& database, const tables& now, const kept_rows& since) {
  for (const kept_rows::of_table& each : since.tables) {
    const table* of = now.find(each.name);
    if (of == nullptr || of->sql != each.sql) return "the table " + each.name;
  }
  return digest(database, now, since.tables) == since.before ? "" : "modified rows";
}

// Restores the sequences last, because these inserts can advance them where the original UPDATE did not.
void put_in_place(engine& database, const tables& now, const kept_rows& kept) {
  sequences last = sequences_of(database);
  for (const kept_rows::sequence& each : kept.sequences) last[each.name] = each;
  for (const kept_rows::of_table& each : kept.tables) {
    statement erase(database, now.find(each.name)->erase());
    for (const std::string& key : each.keys) erase.bind_all(decoded_row(key)).run();
  }
  for (const kept_rows::of_table& each : kept.tables) {
    statement insert(database, now.find(each.name)->insert());
    for (const row& one : each.rows) insert.bind_all(one).run();
  }
  if (!(sequences_of(database) == last)) set_sequences(database, last);
}

}  // namespace keeping

}  // namespace vow::sqlite
