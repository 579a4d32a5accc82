#include "storage/log/commit_witness.h"

#include <fmt/format.h>

#include "common/base/bytes.h"
#include "common/base/checksum.h"

namespace vow::storage {

namespace {

constexpr std::uint32_t witness_version = 1;
constexpr std::size_t sector_bytes = 512;
constexpr std::size_t checksum_bytes = sizeof(std::uint64_t);
constexpr std::size_t witness_bytes = 2 * sizeof(std::uint32_t) + 7 * sizeof(std::uint64_t) + checksum_bytes;
static_assert(witness_bytes <= sector_bytes);

std::string encode(const WitnessRecord& witness) {
  ByteWriter out;
  out.u32(witness_version);
  out.u32(witness.geometry.page_bytes);
  out.u64(witness.geometry.wal_bytes);
  out.u64(witness.identity.cluster.value());
  out.u64(witness.identity.node.value());
  out.u64(witness.commits);
  out.u64(witness.last.index.value());
  out.u64(witness.last.term.value());
  out.u64(witness.chain);

  out.u64(checksum(out.view()));
  VOW_CHECK(out.view().size() == witness_bytes, "unexpected witness size: {} bytes", out.view().size());
  return out.take();
}

Failure<Error> corrupt_witness(const std::string& name) {
  return corruption(
      fmt::format("the commit witness {} is corrupt, so lost commits cannot be detected", name));
}

Result<WitnessRecord> decode(std::string_view bytes, const std::string& name) {
  if (bytes.size() < witness_bytes) return corrupt_witness(name);
  const std::string_view body = bytes.substr(0, witness_bytes - checksum_bytes);
  const std::uint64_t stored_checksum = ByteReader(bytes.substr(body.size())).u64();
  if (stored_checksum != checksum(body)) return corrupt_witness(name);

  ByteReader in(body);
  const std::uint32_t version = in.u32();
  if (version != witness_version) {
    return failure(Fault::wrong_version,
                   fmt::format("the commit witness {} has format version {}, but this version of Vow "
                               "supports {}; run the version that wrote it",
                               name, version, witness_version));
  }

  WitnessRecord witness;
  witness.geometry.page_bytes = in.u32();
  witness.geometry.wal_bytes = in.u64();
  witness.identity.cluster = ClusterId(in.u64());
  witness.identity.node = NodeId(in.u64());
  witness.commits = in.u64();
  witness.last.index = Index(in.u64());
  witness.last.term = Term(in.u64());
  witness.chain = in.u64();
  return witness;
}

WitnessRecord make_witness_record(const LogGeometry& geometry, const LogState& state) {
  return {geometry, state.identity, state.commits, state.last, state.chain};
}

}  // namespace

Result<CommitWitness> CommitWitness::create(Disk& disk, const std::string& name, const LogGeometry& geometry,
                                            const LogState& state) {
  Result<std::unique_ptr<File>> file = disk.open(name, Disk::OpenMode::create);
  if (!file) return Failure{file.error()};

  const WitnessRecord first = make_witness_record(geometry, state);
  if (auto status = (*file)->truncate(0); !status) return Failure{status.error()};
  for (const unsigned sector : {0u, 1u}) {
    if (auto status = (*file)->write(sector * sector_bytes, encode(first)); !status) {
      return Failure{status.error()};
    }
  }
  if (auto status = (*file)->sync(); !status) return Failure{status.error()};

  return CommitWitness(std::move(*file), first, /*sector=*/0);
}

Result<CommitWitness> CommitWitness::open(Disk& disk, const std::string& name) {
  Result<std::unique_ptr<File>> file = disk.open(name, Disk::OpenMode::existing);
  if (!file) return Failure{file.error()};

  // One valid sector is enough: a crash may have torn the other.
  std::optional<CommitWitness> newest;
  Error error;
  for (const unsigned sector : {0u, 1u}) {
    const Result<std::string> bytes = (*file)->read(sector * sector_bytes, witness_bytes);
    if (!bytes) return Failure{bytes.error()};
    const Result<WitnessRecord> witness = decode(*bytes, name);
    if (!witness) {
      error = witness.error();
    } else if (!newest || newest->last_.commits < witness->commits) {
      newest.emplace(CommitWitness(nullptr, *witness, sector));
    }
  }
  if (!newest) return Failure{error};

  newest->file_ = std::move(*file);
  return std::move(*newest);
}

Result<void> CommitWitness::record(const LogState& state) {
  VOW_CHECK(state.commits >= last_.commits, "commit {} after {}", state.commits, last_.commits);
  last_ = make_witness_record(last_.geometry, state);
  sector_ ^= 1;
  return file_->write(sector_ * sector_bytes, encode(last_));
}

Result<void> check_against_witness(const WitnessRecord& witness, const LogState& recovered,
                                   std::uint64_t wal_bytes) {
  if (wal_bytes < witness.geometry.wal_bytes) {
    return corruption(fmt::format("the write-ahead log is truncated: it has {} bytes but was created with {}",
                                  wal_bytes, witness.geometry.wal_bytes));
  }

  // The witness may lag behind the log, but is never ahead of an intact one.
  if (recovered.commits > witness.commits) return {};
  const WitnessRecord found = make_witness_record(witness.geometry, recovered);
  if (found == witness) return {};

  return corruption(fmt::format(
      "the log has lost acknowledged commits: {} commits up to index {} were acknowledged, "
      "but the files contain {} up to index {}",
      witness.commits, witness.last.index.value(), recovered.commits, recovered.last.index.value()));
}

}  // namespace vow::storage
