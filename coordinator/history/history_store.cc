#include "coordinator/history/history_store.h"

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include <fmt/format.h>
#include <pthread.h>

#include "coordinator/history/entries.h"
#include "coordinator/history/files.h"
#include "coordinator/history/search.h"
#include "coordinator/service/types/fair_queue.h"

namespace vow::history {
namespace {

using Clock = std::chrono::steady_clock;

// Buffer size at which entries are flushed early.
constexpr std::size_t flush_threshold_bytes = 256u << 10;
// An idle node records its applied index at this interval, so that a restart can verify that nothing is
// missing.
constexpr std::uint64_t progress_interval_ms = 60'000;

// Buffered entries for one file series.
struct Buffer {
  std::string entries;
  std::uint64_t first_ms = 0;
  std::uint64_t last_ms = 0;

  void add(const Entry& entry) {
    first_ms = entries.empty() ? entry.timestamp_ms : std::min(first_ms, entry.timestamp_ms);
    last_ms = entries.empty() ? entry.timestamp_ms : std::max(last_ms, entry.timestamp_ms);
    append(entries, entry);
  }
};

struct Batch {
  Buffer commits;
  Buffer others;
  Index applied;
  std::uint64_t applied_ms = 0;

  [[nodiscard]] std::size_t bytes() const { return commits.entries.size() + others.entries.size(); }
};

struct PendingSearch {
  wire::SearchHistoryRequest request;
  services::HistoryCallback done;
};
// Searches can be slow, so a client's further ones are rejected.
constexpr std::size_t max_searches_per_client = 32;

class HistoryStore final : public services::HistorySink {
 public:
  HistoryStore(StoreOptions options, std::unique_ptr<storage::Disk> disk, services::Loop& loop)
      : options_(std::move(options)), disk_(std::move(disk)), loop_(loop) {
    commits_ = open("commits", options_.max_bytes / 2);
    others_ = open("others", options_.max_bytes / 2);

    if (commits_) commits_stored_ = commits_->applied();
    if (others_) others_stored_ = others_->applied();
    batch_.applied = std::max(commits_stored_, others_stored_);
    for (const auto* series : {&commits_, &others_}) {
      if (*series) batch_.applied_ms = std::max(batch_.applied_ms, (*series)->last_ms());
    }

    thread_ = std::thread([this] { run(); });
    pthread_setname_np(thread_.native_handle(), "vow-history");
  }

  ~HistoryStore() override {
    {
      const std::lock_guard lock(mutex_);
      stopping_ = true;
    }
    wake_.notify_one();
    thread_.join();
  }

  void applied(Index entry, std::uint64_t at_ms, const machine::Command& command,
               std::string_view bytes) override {
    const auto* const decide = std::get_if<machine::Decide>(&command);
    if (decide != nullptr && (decide->step || !decide->sagas.empty())) {
      // Omit the sagas, which get their own entries when they finish.
      const txn::Decide& core = *decide;
      const machine::Decide stored{core, decide->name, {}, {}, decide->labels};
      add_commit(entry, {Kind::command, at_ms, machine::encode(stored)});
    } else if (decide != nullptr) {
      add_commit(entry, {Kind::command, at_ms, bytes});
    } else if (std::holds_alternative<txn::ForceBranch>(command) ||
               std::holds_alternative<txn::ForceOutcome>(command)) {
      add_applied(entry, {Kind::command, at_ms, bytes});
    } else {
      const std::lock_guard lock(mutex_);
      advance_to(entry, at_ms);
    }
  }

  void ended(Index entry, const services::RecentSagas::Finished& saga) override {
    add_applied(entry, {Kind::saga, saga.at_ms, encode_entry(saga)});
  }

  void finished(Index entry, std::uint64_t at_ms, const registered::Transaction& transaction) override {
    const std::string bytes = encode_entry(transaction);
    // A search for an xid reads the commits only up to its deadline.
    if (transaction.state == registered::State::committing && at_ms <= transaction.xid.deadline_ms()) {
      add_commit(entry, {Kind::registered, at_ms, bytes});
    } else {
      add_applied(entry, {Kind::registered, at_ms, bytes});
    }
  }

  void rolled_back(const services::RecentTransactions::Entry& transaction) override {
    add_local({Kind::rollback, transaction.at_ms, encode_entry(transaction)});
  }

  void attempted(const sagas::SagaId& saga, const std::string& name,
                 const wire::AttemptInfo& attempt) override {
    add_local({Kind::attempt, static_cast<std::uint64_t>(attempt.at_ms), encode_entry(saga, name, attempt)});
  }

  void skipped_to(Index entry, std::uint64_t at_ms) override {
    const std::lock_guard lock(mutex_);
    if (entry <= batch_.applied.next()) return;
    if (!batch_.applied.is_zero()) add_gap(batch_.applied_ms, at_ms, /*is_lost=*/false);
    advance_to(entry, at_ms);
  }

  void search(const wire::SearchHistoryRequest& request, services::HistoryCallback done) override {
    const std::string client = done.context() != nullptr ? done.context()->client() : "";
    {
      const std::lock_guard lock(mutex_);
      if (searches_.count(client) < max_searches_per_client) {
        searches_.push(client, {request, std::move(done)});
        wake_.notify_one();
        return;
      }
    }

    done(services::reject(services::Code::overloaded,
                          "too many concurrent history searches from this client; retry later"));
  }

 private:
  std::optional<FileSeries> open(const char* name, std::uint64_t max_bytes) {
    FileSeries::Options series{.name = name, .max_bytes = max_bytes};
    // Only whole files are removed, so a small quota needs small files.
    series.file_bytes = std::min(series.file_bytes, max_bytes / 8);

    auto opened = FileSeries::open(*disk_, std::move(series));
    if (opened) return *std::move(opened);
    options_.warn(
        fmt::format("history is disabled: {}. Transactions are not affected. To reset the history, "
                    "stop this node and empty the history directory",
                    opened.error().message));
    return std::nullopt;
  }

  void add_commit(Index entry, const Entry& record) {
    if (entry > commits_stored_) add_entry(entry, record, &Batch::commits);
  }
  void add_applied(Index entry, const Entry& record) {
    if (entry > others_stored_) add_entry(entry, record, &Batch::others);
  }
  // Adds an entry that has no log index.
  void add_local(const Entry& record) { add_entry(Index(), record, &Batch::others); }

  void add_entry(Index entry, const Entry& record, Buffer Batch::* series) {
    const std::lock_guard lock(mutex_);
    if (!entry.is_zero()) advance_to(entry, record.timestamp_ms);
    if (!has_capacity(record.timestamp_ms)) return;
    (batch_.*series).add(record);
    wake_if_needed();
  }

  // The next four functions require mutex_.

  void advance_to(Index entry, std::uint64_t at_ms) {
    batch_.applied = std::max(batch_.applied, entry);
    batch_.applied_ms = at_ms;

    if (at_ms < last_progress_ms_ + progress_interval_ms) return;
    last_progress_ms_ = at_ms;
    wake_if_needed();
  }

  [[nodiscard]] bool has_capacity(std::uint64_t at_ms) {
    if (batch_.bytes() < options_.max_buffered_bytes) return true;
    if (!dropping_since_ms_) dropping_since_ms_ = at_ms;
    return false;
  }

  // Extends the block's time range to the start of the gap, so that searches find it.
  void add_gap(std::uint64_t from_ms, std::uint64_t to_ms, bool is_lost) {
    batch_.others.add({Kind::gap, to_ms, encode_gap(from_ms, is_lost)});
    batch_.others.first_ms = std::min(batch_.others.first_ms, from_ms);
  }

  void wake_if_needed() {
    // The worker sleeps until the first entry arrives, and then until the flush is due.
    const bool is_first = !dirty_;
    const bool needs_flush = batch_.bytes() >= flush_threshold_bytes && !needs_flush_;
    dirty_ = true;
    if (needs_flush) needs_flush_ = true;
    if (is_first || needs_flush) wake_.notify_one();
  }

  // The remaining functions run on the worker thread.

  void run() {
    std::unique_lock lock(mutex_);
    while (true) {
      const auto has_request = [this] { return stopping_ || !searches_.empty(); };
      wake_.wait(lock, [&] { return has_request() || dirty_; });
      wake_.wait_for(lock, options_.flush_interval, [&] { return has_request() || needs_flush_; });

      const bool stopping = stopping_;
      Batch batch = take_batch();

      // Run one search per iteration, so that searches cannot starve writes. The queued searches share the
      // time budget, so that the last one starts soon.
      const Clock::duration timeout =
          Clock::duration(options_.search_timeout) / std::max(static_cast<int>(searches_.size()), 1);
      std::optional<PendingSearch> pending;
      if (!stopping && !searches_.empty()) pending = searches_.pop();
      lock.unlock();

      // The last log entry may have more commands. At worst it is stored again after a restart, which is
      // harmless.
      if (!stopping) batch.applied = batch.applied.prev();
      write(batch, stopping);
      if (pending) run_search(*pending, timeout);

      lock.lock();
      if (stopping) return;
    }
  }

  // Removes and returns the buffered entries, with a gap for any that were dropped. Requires mutex_.
  Batch take_batch() {
    if (dropping_since_ms_) {
      add_gap(*dropping_since_ms_, batch_.applied_ms, /*is_lost=*/true);
      dropping_since_ms_.reset();
    }

    Batch batch = std::exchange(batch_, {});
    batch_.applied = batch.applied;
    batch_.applied_ms = batch.applied_ms;
    dirty_ = false;
    needs_flush_ = false;
    return batch;
  }

  void write(Batch& batch, bool stopping) {
    const bool has_commits = !batch.commits.entries.empty();
    if (has_commits && commits_) append_to(*commits_, batch.applied, std::move(batch.commits));

    // Without entries, an empty block records the applied index from time to time.
    if (!others_) return;
    const bool has_others = !batch.others.entries.empty();
    const bool has_progress = batch.applied > others_->applied() &&
                              (stopping || batch.applied_ms >= others_->last_ms() + progress_interval_ms);
    if (!has_others && !has_progress) return;

    if (!has_others) {
      batch.others.first_ms = batch.applied_ms;
      batch.others.last_ms = batch.applied_ms;
    }
    append_to(*others_, batch.applied, std::move(batch.others));
  }

  void append_to(FileSeries& files, Index applied, Buffer series) {
    const Block block{applied, series.first_ms, series.last_ms, std::move(series.entries)};
    auto result = files.append(block);
    if (result) result = files.remove_before(block.last_ms - std::min(block.last_ms, options_.retention_ms));

    // Warn only about the first of consecutive failures, but record a gap for each.
    const bool was_healthy = std::exchange(healthy_, result.ok());
    if (healthy_) return;
    if (was_healthy) {
      options_.warn(
          fmt::format("cannot write the history, so entries will be missing: {}", result.error().message));
    }
    const std::lock_guard lock(mutex_);
    add_gap(block.first_ms, block.last_ms, /*is_lost=*/true);
  }

  void run_search(const PendingSearch& pending, Clock::duration timeout) {
    if (pending.done.is_cancelled()) {
      post_result(pending.done, services::reject(services::Code::overloaded,
                                                 "the search was cancelled before it started; retry later"));
      return;
    }

    Search search(pending.request);
    wire::SearchHistoryResponse result;
    const auto scan_series = [&](Search::Series series, const FileSeries& files) {
      const Search::Span span = search.begin(series);
      if (span.since_ms > span.until_ms) return;
      if (files.is_trimmed()) search.note_trimmed(static_cast<std::int64_t>(files.first_ms()));
      const std::uint64_t stopped_ms = scan_files(files, span, search, pending, timeout);
      result.scanned_to_ms = std::max(result.scanned_to_ms, static_cast<std::int64_t>(stopped_ms));
    };

    if (others_) {
      result.since_ms = static_cast<std::int64_t>(others_->first_ms());
      scan_series(Search::Series::others, *others_);
    }
    if (commits_) {
      result.commits_since_ms = static_cast<std::int64_t>(commits_->first_ms());
      scan_series(Search::Series::commits, *commits_);
    }

    search.move_to(result);
    post_result(pending.done, std::move(result));
  }

  // Scans a span, newest first. Returns the time at which the scan stopped early, or 0 if it did not.
  std::uint64_t scan_files(const FileSeries& files, Search::Span span, Search& search,
                           const PendingSearch& pending, Clock::duration timeout) {
    const Clock::time_point deadline = Clock::now() + timeout;
    std::uint64_t stopped_ms = 0;
    const auto visit = [&](std::uint64_t first_ms, std::string_view entries) {
      const bool needs_more = search.scan(entries);
      if (needs_more && Clock::now() < deadline && !pending.done.is_cancelled()) return true;
      stopped_ms = needs_more ? first_ms : search.reached_ms();
      return false;
    };

    const auto read = files.read_reverse(span.since_ms, span.until_ms, visit);
    if (!read) options_.warn(fmt::format("cannot read the history: {}", read.error().message));
    return stopped_ms;
  }

  void post_result(const services::HistoryCallback& done,
                   vow::Result<wire::SearchHistoryResponse, services::Error> result) {
    const auto shared_result = std::make_shared<decltype(result)>(std::move(result));
    const auto respond = [done, shared_result](services::Coordinator&) { done(std::move(*shared_result)); };

    // Retry until the loop accepts the task.
    while (!loop_.post(respond)) {
      {
        const std::lock_guard lock(mutex_);
        if (stopping_) return;
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
  }

  const StoreOptions options_;
  const std::unique_ptr<storage::Disk> disk_;
  services::Loop& loop_;
  // The log indexes stored before this process started. Replayed entries up to them are skipped.
  Index commits_stored_;
  Index others_stored_;
  // Used only by the worker thread.
  std::optional<FileSeries> commits_;
  std::optional<FileSeries> others_;
  bool healthy_ = true;

  std::mutex mutex_;  // guards the members below
  std::condition_variable wake_;
  Batch batch_;
  services::FairQueue<std::string, PendingSearch> searches_;
  std::optional<std::uint64_t> dropping_since_ms_;
  std::uint64_t last_progress_ms_ = 0;
  bool dirty_ = false;
  bool needs_flush_ = false;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace

std::unique_ptr<services::HistorySink> open_store(StoreOptions options, std::unique_ptr<storage::Disk> disk,
                                                  services::Loop& loop) {
  return std::make_unique<HistoryStore>(std::move(options), std::move(disk), loop);
}

}  // namespace vow::history
