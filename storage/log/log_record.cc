#include "storage/log/log_record.h"

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/bytes.h"
#include "common/base/checksum.h"

namespace vow::storage {

namespace {

constexpr std::size_t chain_bytes = sizeof(std::uint64_t);
constexpr std::size_t entry_overhead_bytes = 13;

bool is_known(std::uint8_t kind) {
  return kind >= static_cast<std::uint8_t>(EntryKind::empty) &&
         kind <= static_cast<std::uint8_t>(EntryKind::configuration);
}

Failure<Error> corrupt_run(std::uint64_t key, std::string_view reason) {
  return corruption(fmt::format("the log entries up to index {} are corrupt: {}", key, reason));
}

}  // namespace

std::size_t run_length(std::span<const Entry> entries) {
  VOW_CHECK(!entries.empty(), "a run must have at least one entry");

  std::size_t bytes = 0;
  std::size_t count = 0;
  for (const Entry& entry : entries) {
    bytes += entry.payload.size() + entry_overhead_bytes;
    if (count > 0 && bytes > max_run_bytes) break;
    ++count;
  }
  return count;
}

EncodedRun encode_run(std::span<const Entry> entries, std::uint64_t previous) {
  ByteWriter out;
  out.u64(previous);
  out.u64(entries.front().index.value());
  out.u32(static_cast<std::uint32_t>(entries.size()));

  for (const Entry& entry : entries) {
    out.u64(entry.term.value());
    out.u8(static_cast<std::uint8_t>(entry.kind));
    out.bytes(entry.payload.view());
  }

  // The checksum covers `previous`, which chains the run to the one before it.
  const std::uint64_t chain = checksum(out.view());
  out.u64(chain);
  return {out.take(), chain};
}

Result<StoredRun> parse_run(std::uint64_t key, std::string_view record) {
  if (record.size() < chain_bytes) return corrupt_run(key, "the row is too short");
  const std::string_view body = record.substr(0, record.size() - chain_bytes);
  StoredRun run;
  run.chain = ByteReader(record.substr(body.size())).u64();
  if (run.chain != checksum(body) && !VOW_INJECTED_BUG(checksum_ignored)) {
    return corrupt_run(key, "checksum mismatch");
  }

  ByteReader in(body);
  run.previous = in.u64();
  run.first = Index(in.u64());
  const std::uint32_t count = in.u32();
  if (!in.ok() || count == 0 || run.first.value() + count - 1 != key) {
    return corrupt_run(key, fmt::format("the key does not match a row of {} entries from index {}", count,
                                        run.first.value()));
  }

  run.last = Index(key);
  run.entries = body.substr(body.size() - in.remaining());
  return run;
}

std::vector<Entry> decode_entries(const StoredRun& run) {
  std::vector<Entry> entries;
  entries.reserve(run.last - run.first + 1);

  ByteReader in(run.entries);
  for (Index index = run.first; index <= run.last; index = index.next()) {
    Entry entry;
    entry.index = index;
    entry.term = Term(in.u64());
    const std::uint8_t kind = in.u8();
    entry.payload = Payload(std::string(in.bytes()));
    VOW_CHECK(in.ok() && is_known(kind), "cannot decode entry {} although its checksum is valid",
              index.value());
    entry.kind = static_cast<EntryKind>(kind);
    entries.push_back(std::move(entry));
  }

  VOW_CHECK(in.at_end(), "trailing bytes after the run that ends at {}", run.last.value());
  return entries;
}

std::string encode_state(const LogState& state) {
  ByteWriter out;
  out.u32(log_format_version);
  out.u64(state.identity.cluster.value());
  out.u64(state.identity.node.value());
  out.u64(state.hard_state.term.value());
  out.u64(state.hard_state.vote.value());
  out.u64(state.base.index.value());
  out.u64(state.base.term.value());
  out.u64(state.last.index.value());
  out.u64(state.last.term.value());
  out.u64(state.chain);
  out.u64(state.commits);
  out.u64(state.committed.value());

  out.u64(checksum(out.view()));
  return out.take();
}

Result<LogState> decode_state(std::string_view record) {
  const auto corrupt_state = [] { return corruption("the log state record is corrupt: checksum mismatch"); };

  // Verify the checksum first. Every version stores it at the end of the record, so a flipped bit in the
  // version number is reported as corruption rather than as a newer version.
  if (record.size() < sizeof(std::uint64_t)) return corrupt_state();
  const std::string_view body = record.substr(0, record.size() - sizeof(std::uint64_t));
  const std::uint64_t stored_checksum = ByteReader(record.substr(body.size())).u64();
  if (stored_checksum != checksum(body)) return corrupt_state();

  ByteReader in(body);
  const std::uint32_t version = in.u32();
  if (version != log_format_version) {
    return failure(Fault::wrong_version,
                   fmt::format("the log has format version {}, but this version of Vow supports {}; run the "
                               "version that wrote it",
                               version, log_format_version));
  }

  LogState state;
  state.identity.cluster = ClusterId(in.u64());
  state.identity.node = NodeId(in.u64());
  state.hard_state.term = Term(in.u64());
  state.hard_state.vote = NodeId(in.u64());
  state.base.index = Index(in.u64());
  state.base.term = Term(in.u64());
  state.last.index = Index(in.u64());
  state.last.term = Term(in.u64());
  state.chain = in.u64();
  state.commits = in.u64();
  state.committed = Index(in.u64());
  if (!in.at_end()) return corrupt_state();

  VOW_CHECK(state.base.index <= state.last.index, "base {} beyond last {}", state.base.index.value(),
            state.last.index.value());
  return state;
}

}  // namespace vow::storage
