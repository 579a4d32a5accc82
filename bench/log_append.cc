// Compares the append throughput of the log with the lower bound for any durable log.
//
// Alternates between SqliteLogStore, with checkpoints and compaction running, and a preallocated plain file
// that takes one pwrite and one fdatasync per batch of the same encoded entries. Reports the median of the
// ratios.
#include <algorithm>
#include <chrono>
#include <filesystem>
#include <string>
#include <vector>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "bench/counting_vfs.h"
#include "bench/measure.h"
#include "bench/options.h"
#include "storage/disk/posix_disk.h"
#include "storage/log/sqlite_log_store.h"

namespace vow::bench {

namespace {

using Clock = std::chrono::steady_clock;
using storage::Entry;
using storage::EntryKind;

constexpr std::uint64_t trailing_entries = 100'000;
constexpr std::uint64_t compaction_step = 10'000;
constexpr std::uint64_t plain_file_bytes = 256u << 20;
constexpr std::chrono::milliseconds interval_length(500);

struct Options {
  double seconds;
  std::size_t batch;
  std::size_t bytes;
  std::string dir;
  std::string json;
};

template <class T>
T value_or_exit(storage::Result<T> result) {
  if (!result) fatal(result.error().message);
  if constexpr (!std::is_void_v<T>) return std::move(*result);
}

Options parse(int argc, char** argv) {
  const Flags flags(argc, argv, {{"seconds", "30"}, {"batch", "64"}, {"bytes", "200"}, {"dir", "."}});
  Options options{flags.seconds(), flags.count("batch"), flags.count("bytes"), flags.text("dir"),
                  flags.text("json")};
  if (options.batch > 100'000 || options.bytes > 1u << 20)
    fatal("--batch must be at most 100000, and --bytes at most 1048576");
  return options;
}

// A generator of entry batches. Both sides pay its cost.
class Source {
 public:
  Source(const Options& options) : batch_(options.batch), payload_(std::string(options.bytes, 'v')) {}
  std::vector<Entry> next() {
    std::vector<Entry> entries;
    entries.reserve(batch_);
    for (std::size_t i = 0; i < batch_; ++i)
      entries.push_back({Index(++index_), Term(1), EntryKind::command, payload_});
    return entries;
  }

 private:
  std::size_t batch_;
  Payload payload_;
  std::uint64_t index_ = 0;
};

class PlainLog {
 public:
  explicit PlainLog(const std::string& path)
      : path_(path), descriptor_(::open(path.c_str(), O_RDWR | O_CREAT, 0600)) {
    if (descriptor_ < 0) fatal("cannot create " + path);
    const std::string zeros(1u << 20, '\0');
    for (std::uint64_t offset = 0; offset < plain_file_bytes; offset += zeros.size()) write(zeros);
    if (::fsync(descriptor_) != 0) fatal("cannot sync " + path);
    offset_ = 0;
  }
  ~PlainLog() {
    ::close(descriptor_);
    std::filesystem::remove(path_);
  }
  PlainLog(const PlainLog&) = delete;
  PlainLog& operator=(const PlainLog&) = delete;

  void append(const std::vector<Entry>& entries) {
    const auto run = storage::encode_run(entries, chain_);
    chain_ = run.chain;
    if (offset_ + run.record.size() > plain_file_bytes) offset_ = 0;
    write(run.record);
    if (::fdatasync(descriptor_) != 0) fatal("cannot sync " + path_);
  }

 private:
  void write(const std::string& bytes) {
    const auto written = ::pwrite(descriptor_, bytes.data(), bytes.size(), static_cast<off_t>(offset_));
    if (written != static_cast<ssize_t>(bytes.size())) fatal("cannot write " + path_);
    offset_ += bytes.size();
  }

  std::string path_;
  int descriptor_;
  std::uint64_t offset_ = 0;
  std::uint64_t chain_ = 0;
};

class StoredLog {
 public:
  explicit StoredLog(const std::string& directory)
      : disk_(value_or_exit(storage::PosixDisk::open_directory(directory))) {
    const storage::LogLocation location{*disk_, directory + "/", counting_vfs_name};
    const storage::Identity identity{ClusterId(1), NodeId(1)};
    value_or_exit(storage::SqliteLogStore::create(location, identity));
    store_ = value_or_exit(storage::SqliteLogStore::open(location, identity));
  }

  void append(std::vector<Entry> entries) {
    storage::LogWrite write;
    const Index last = entries.back().index;
    write.entries = std::move(entries);
    if (last - store_->base().index > trailing_entries + compaction_step)
      write.compact_to = {Index(last.value() - trailing_entries), Term(1)};
    const auto start = Clock::now();
    value_or_exit(store_->write({&write, 1}));
    latencies_us_.push_back(std::chrono::duration<double, std::micro>(Clock::now() - start).count());
  }

  // Returns the quantile over all writes so far.
  [[nodiscard]] double latency_us(double quantile) {
    const auto index = static_cast<std::size_t>(quantile * static_cast<double>(latencies_us_.size() - 1));
    const auto position = latencies_us_.begin() + static_cast<std::ptrdiff_t>(index);
    std::nth_element(latencies_us_.begin(), position, latencies_us_.end());
    return *position;
  }
  [[nodiscard]] std::size_t batches() const { return latencies_us_.size(); }
  [[nodiscard]] const storage::SqliteLogStats& stats() const { return store_->stats(); }

 private:
  std::unique_ptr<storage::PosixDisk> disk_;
  std::unique_ptr<storage::SqliteLogStore> store_;
  std::vector<double> latencies_us_;
};

// Returns batches per second over one interval.
template <class Append>
double measure_interval(Append append) {
  const auto start = Clock::now();
  std::uint64_t batches = 0;
  std::chrono::duration<double> elapsed{};
  do {
    append();
    ++batches;
    elapsed = Clock::now() - start;
  } while (elapsed < interval_length);
  return static_cast<double>(batches) / elapsed.count();
}

void run(const Options& options) {
  const std::string directory = options.dir + fmt::format("/bench_log_append.{}", ::getpid());
  std::filesystem::create_directories(directory);
  register_counting_vfs();
  std::vector<double> stored_rates;
  std::vector<double> plain_rates;
  std::vector<double> ratios;
  {
    PlainLog plain(directory + "/plain");
    StoredLog stored(directory);
    Source stored_source(options);
    Source plain_source(options);
    const SyncCounts before = sync_counts();
    const auto start = Clock::now();
    std::chrono::duration<double> elapsed{};
    do {
      stored_rates.push_back(measure_interval([&] { stored.append(stored_source.next()); }) *
                             static_cast<double>(options.batch));
      plain_rates.push_back(measure_interval([&] { plain.append(plain_source.next()); }) *
                            static_cast<double>(options.batch));
      ratios.push_back(stored_rates.back() / plain_rates.back());
      elapsed = Clock::now() - start;
    } while (elapsed.count() < options.seconds);

    const SyncCounts syncs = sync_counts() - before;
    const auto per_batch = [&](std::uint64_t count) {
      return static_cast<double>(count) / static_cast<double>(stored.batches());
    };
    fmt::print("{:<28}{:>12}{:>12}\n", "", "log store", "plain file");
    fmt::print("{:<28}{:>12.0f}{:>12.0f}\n", "entries/s (median)", median(stored_rates), median(plain_rates));
    fmt::print("{:<28}{:>12.4f}{:>12.4f}\n", "syncs per batch", per_batch(syncs.total()), 1.0);
    fmt::print("{:<28}{:>12.4f}\n", "  for commits", per_batch(syncs.commits));
    fmt::print("{:<28}{:>12.4f}\n", "  for checkpoints", per_batch(syncs.checkpoints + syncs.headers));
    fmt::print("{:<28}{:>12}\n", "checkpoints", stored.stats().checkpoints);
    fmt::print("{:<28}{:>12.3f}  ({:.3f} to {:.3f} over {} pairs)\n", "ratio", median(ratios),
               *std::min_element(ratios.begin(), ratios.end()),
               *std::max_element(ratios.begin(), ratios.end()), ratios.size());
    const std::string json = fmt::format(
        R"({{"bench":"log_append","batch":{},"bytes":{},"entries_per_s":{:.0f},"plain_entries_per_s":{:.0f},)"
        R"("ratio":{:.4f},"fsyncs_per_batch":{:.4f},"commit_fsyncs_per_batch":{:.4f},)"
        R"("checkpoint_fsyncs_per_batch":{:.4f},"p50_us":{:.1f},"p99_us":{:.1f},"p999_us":{:.1f},"seconds":{:.1f}}})",
        options.batch, options.bytes, median(stored_rates), median(plain_rates), median(ratios),
        per_batch(syncs.total()), per_batch(syncs.commits), per_batch(syncs.checkpoints + syncs.headers),
        stored.latency_us(0.5), stored.latency_us(0.99), stored.latency_us(0.999), elapsed.count());
    print_result(json, options.json);
  }
  std::filesystem::remove_all(directory);
}

}  // namespace

}  // namespace vow::bench

int main(int argc, char** argv) { vow::bench::run(vow::bench::parse(argc, argv)); }
