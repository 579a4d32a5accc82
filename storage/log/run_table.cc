#include "storage/log/run_table.h"

#include <vector>

#include <fmt/format.h>

namespace vow::storage {

namespace {
// Fixed cost per row, which limits the number of small rows removed in one call.
constexpr std::uint64_t reclaim_overhead_bytes = 64;
}  // namespace

Failure<Error> missing_entry(Index entry) {
  return corruption(fmt::format("entry {} is missing from the log database", entry.value()));
}

Result<RunTable> RunTable::open(Connection& connection) {
  Result<Statement> insert = connection.prepare("INSERT INTO runs (last, record) VALUES (?1, ?2)");
  if (!insert) return Failure{insert.error()};
  Result<Statement> remove_from = connection.prepare("DELETE FROM runs WHERE last >= ?1");
  if (!remove_from) return Failure{remove_from.error()};
  Result<Statement> remove_range = connection.prepare("DELETE FROM runs WHERE last <= ?1");
  if (!remove_range) return Failure{remove_range.error()};

  Result<Statement> select =
      connection.prepare("SELECT last, record FROM runs WHERE last >= ?1 ORDER BY last");
  if (!select) return Failure{select.error()};
  Result<Statement> sizes =
      connection.prepare("SELECT last, length(record) FROM runs WHERE last <= ?1 ORDER BY last");
  if (!sizes) return Failure{sizes.error()};

  return RunTable(std::move(*insert), std::move(*remove_from), std::move(*remove_range), std::move(*select),
                  std::move(*sizes));
}

Result<void> RunTable::insert(std::uint64_t key, std::string_view record) {
  insert_.bind(1, key);
  insert_.bind(2, record);
  return insert_.run();
}

Result<RunEnd> RunTable::append(std::span<const Entry> entries, std::uint64_t previous) {
  RunEnd end{entries.back().position(), previous};
  while (!entries.empty()) {
    const auto run = entries.first(run_length(entries));
    const EncodedRun encoded = encode_run(run, end.chain);
    if (auto status = insert(run.back().index.value(), encoded.record); !status) {
      return Failure{status.error()};
    }

    end.chain = encoded.chain;
    entries = entries.subspan(run.size());
  }
  return end;
}

Result<StoredRun> RunTable::find(Index index) {
  seek(index);
  const Result<std::optional<StoredRun>> found = next();
  if (!found) return Failure{found.error()};
  if (!*found || (*found)->first > index) return missing_entry(index);
  return **found;
}

Result<Term> RunTable::term_at(Index index) {
  const StatementScope scope(select_);
  const Result<StoredRun> run = find(index);
  if (!run) return Failure{run.error()};
  return decode_entries(*run)[index - run->first].term;
}

Result<RunEnd> RunTable::truncate_after(Index last) {
  std::vector<Entry> retained;
  RunEnd end;
  std::uint64_t previous = 0;
  bool splits_run = false;

  // The run refers to the statement's row, so copy what is needed before the statement is reset.
  {
    const StatementScope scope(select_);
    const Result<StoredRun> run = find(last);
    if (!run) return Failure{run.error()};

    retained = decode_entries(*run);
    retained.resize(last - run->first + 1);
    end = {retained.back().position(), run->chain};
    previous = run->previous;
    splits_run = run->last > last;
  }

  // A run that extends beyond `last` is removed as well, and its first part is appended again.
  if (auto status = remove_from(last.next()); !status) return Failure{status.error()};
  if (splits_run) return append(retained, previous);
  return end;
}

Result<void> RunTable::remove_from(Index first) {
  remove_from_.bind(1, first.value());
  return remove_from_.run();
}

Result<bool> RunTable::reclaim(Index base, std::uint64_t max_bytes) {
  // Find the last run to remove, without reading the records.
  sizes_.bind(1, base.value());
  std::uint64_t bytes = 0;
  std::uint64_t last = 0;
  bool has_more = false;
  {
    const StatementScope scope(sizes_);
    for (;;) {
      const Result<bool> row = sizes_.step();
      if (!row) return Failure{row.error()};
      has_more = *row;
      if (!has_more || (bytes > 0 && bytes >= max_bytes)) break;
      last = sizes_.number(0);
      bytes += sizes_.number(1) + reclaim_overhead_bytes;
    }
  }
  if (bytes == 0) return false;

  remove_range_.bind(1, last);
  if (auto status = remove_range_.run(); !status) return Failure{status.error()};
  return has_more;
}

void RunTable::seek(Index first) { select_.bind(1, first.value()); }

Result<std::optional<StoredRun>> RunTable::next() {
  const Result<bool> row = select_.step();
  if (!row) return Failure{row.error()};
  if (!*row) return std::optional<StoredRun>();

  Result<StoredRun> run = parse_run(select_.number(0), select_.bytes(1));
  if (!run) return Failure{run.error()};
  return std::optional<StoredRun>(*run);
}

}  // namespace vow::storage
