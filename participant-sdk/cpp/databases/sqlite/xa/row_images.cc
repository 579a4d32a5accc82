#include "participant-sdk/cpp/databases/sqlite/xa/row_images.h"

#include <map>
#include <set>
#include <stdexcept>

#include "participant-sdk/cpp/databases/sqlite/encoding.h"
#include "participant-sdk/cpp/databases/sqlite/xa/foreign_keys.h"

namespace vow::sqlite {

std::string RowImages::encode() const {
  Encoder out;
  out.number(version);
  out.number(before_digest);
  out.number(dangling);

  out.number(tables.size());
  for (const TableImages& item : tables) {
    out.string(item.name);
    out.string(item.sql);
    out.number(item.keys.size());
    for (const std::string& key : item.keys) out.string(key);
    out.number(item.rows.size());
    for (const Row& image : item.rows) out.add(image);
  }

  out.number(sequences.size());
  for (const Sequence& item : sequences) {
    out.number(static_cast<std::uint64_t>(item.rowid));
    out.string(item.name);
    out.add(item.last);
  }
  return out.take();
}

RowImages RowImages::decode(std::string_view payload) {
  Decoder input(payload);
  if (input.number() != version) throw std::runtime_error("it was written by a newer version of Vow");

  RowImages images;
  images.before_digest = input.number();
  images.dangling = input.number();

  for (auto remaining = input.number(); remaining > 0; --remaining) {
    TableImages& item = images.tables.emplace_back();
    item.name = input.string();
    item.sql = input.string();
    for (auto keys = input.number(); keys > 0; --keys) item.keys.push_back(input.string());
    for (auto rows = input.number(); rows > 0; --rows) item.rows.push_back(input.read_row());
  }

  for (auto remaining = input.number(); remaining > 0; --remaining) {
    Sequence& item = images.sequences.emplace_back();
    item.rowid = static_cast<std::int64_t>(input.number());
    item.name = input.string();
    item.last = input.read_value();
  }

  if (!input.at_end()) throw std::runtime_error("the payload has trailing bytes");
  return images;
}

namespace {

// Returns each row once, although several keys may match it if the primary key has a collation.
template <class Keys>
std::vector<Row> rows_of(Engine& database, const Table& target, const Keys& keys) {
  std::vector<Row> found;
  std::set<std::string> seen;
  Statement stmt(database, target.select());
  for (const std::string& key : keys) {
    stmt.bind_all(decoded_row(key));
    while (stmt.step()) {
      Row cells = stmt.current_row();
      const Row key_cells(cells.begin(), cells.begin() + static_cast<std::ptrdiff_t>(target.key.size()));
      const bool is_new = seen.insert(encoded(key_cells)).second;
      if (is_new) found.push_back(std::move(cells));
    }
    stmt.reset();
  }
  return found;
}

// Not cryptographic: detects accidental changes only.
std::uint64_t digest(Engine& database, const Tables& schema,
                     const std::vector<RowImages::TableImages>& images) {
  std::uint64_t hash = sql::fnv1a({});
  for (const RowImages::TableImages& item : images) {
    hash = sql::fnv1a(item.name, hash);
    const Table* found = schema.find(item.name);
    if (found == nullptr) continue;
    for (const Row& before_image : rows_of(database, *found, item.keys)) {
      hash = sql::fnv1a(encoded(before_image), hash);
    }
  }
  return hash;
}

using Sequences = std::map<std::string, RowImages::Sequence>;
Sequences sequences_of(Engine& database) {
  Sequences result;
  const bool has_any =
      query_integer(database, "SELECT count(*) FROM main.sqlite_schema WHERE name = 'sqlite_sequence'") > 0;
  if (!has_any) return result;

  Statement stmt(database, "SELECT rowid, name, seq FROM main.sqlite_sequence");
  while (stmt.step()) {
    const Row cells = stmt.current_row();
    result[cells[1].bytes] = {cells[0].integer, cells[1].bytes, cells[2]};
  }
  return result;
}

// Also sets the rowids, to preserve the order of sqlite_sequence.
void set_sequences(Engine& database, const Sequences& wanted) {
  if (wanted.empty()) return;
  run_script(database, "DELETE FROM main.sqlite_sequence");
  Statement insert(database, "INSERT INTO main.sqlite_sequence(rowid, name, seq) VALUES (?1, ?2, ?3)");
  for (const auto& [name, entry] : wanted) {
    insert.bind(1, entry.rowid).bind(2, name).bind(3, entry.last).run();
  }
}

}  // namespace

namespace keeping {

RowImages capture(Engine& database, const Tables& schema, const WriteSet::Keys& keys) {
  RowImages images;
  for (const auto& [name, table_keys] : keys) {
    const Table* target = schema.find(name);
    if (target == nullptr) throw std::runtime_error("the table " + name + " no longer exists");
    images.tables.push_back(
        {name, target->sql, {table_keys.begin(), table_keys.end()}, rows_of(database, *target, table_keys)});
    images.dangling += dangling_references(database, *target, images.tables.back().rows);
  }

  for (const auto& [name, entry] : sequences_of(database)) images.sequences.push_back(entry);
  return images;
}

void record_before_state(Engine& database, const Tables& schema, RowImages& images) {
  images.before_digest = digest(database, schema, images.tables);
  const Sequences before = sequences_of(database);
  std::erase_if(images.sequences, [&](const RowImages::Sequence& item) {
    const auto it = before.find(item.name);
    return it != before.end() && encoded({it->second.last}) == encoded({item.last});
  });
}

std::string describe_changes(Engine& database, const Tables& schema, const RowImages& images) {
  for (const RowImages::TableImages& item : images.tables) {
    const Table* target = schema.find(item.name);
    if (target == nullptr || target->sql != item.sql) return "the table " + item.name;
  }
  return digest(database, schema, images.tables) == images.before_digest ? "" : "modified rows";
}

// Restores the sequences last, because these inserts can advance them where the original UPDATE did not.
void apply(Engine& database, const Tables& schema, const RowImages& images) {
  Sequences last = sequences_of(database);
  for (const RowImages::Sequence& item : images.sequences) last[item.name] = item;

  // Delete all old rows before any insert, which could otherwise violate a unique index.
  for (const RowImages::TableImages& item : images.tables) {
    Statement erase(database, schema.find(item.name)->erase());
    for (const std::string& key : item.keys) erase.bind_all(decoded_row(key)).run();
  }
  for (const RowImages::TableImages& item : images.tables) {
    Statement insert(database, schema.find(item.name)->insert());
    for (const Row& entry : item.rows) insert.bind_all(entry).run();
  }

  if (!(sequences_of(database) == last)) set_sequences(database, last);
}

}  // namespace keeping

}  // namespace vow::sqlite
