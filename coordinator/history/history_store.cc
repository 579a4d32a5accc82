#include "coordinator/history/history_store.h"

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <pthread.h>

#include "coordinator/history/entries.h"
#include "coordinator/history/files.h"
#include "coordinator/history/search.h"

namespace vow::history {
namespace {

using Clock = std::chrono::steady_clock;

// Buffer sizes at which entries are flushed early, and at which new entries are dropped.
constexpr std::size_t much_bytes = 256u << 10;
constexpr std::size_t most_bytes = 64u << 20;
// An idle node records its applied index at this interval, so that a restart can verify that nothing is
// missing.
constexpr std::uint64_t progress_ms = 60'000;

// Buffered entries for one file series.
struct Series {
  std::string entries;
  std::uint64_t first_ms = 0;
  std::uint64_t last_ms = 0;

  void add(const Entry& entry) {
    first_ms = entries.empty() ? entry.at_ms : std::min(first_ms, entry.at_ms);
    last_ms = entries.empty() ? entry.at_ms : std::max(last_ms, entry.at_ms);
    append(entries, entry);
  }
};

struct Waiting {
  Series commits;
  Series others;
  Index applied;
  std::uint64_t applied_ms = 0;

  [[nodiscard]] std::size_t bytes() const { return commits.entries.size() + others.entries.size(); }
};

struct Question {
  wire::SearchHistory about;
  services::HistoryDone done;
};
// Searches can be slow, so further ones are rejected.
constexpr std::size_t questions_max = 8;

}  // namespace

class Keeper::Worker {
 public:
  Worker(Options options, std::unique_ptr<storage::Disk> disk, services::Loop& loop)
      : options_(std::move(options)), disk_(std::move(disk)), loop_(loop) {
    commits_ = open("commits", options_.bytes_max / 2);
    others_ = open("others", options_.bytes_max / 2);
    if (commits_) commits_kept_ = commits_->applied();
    if (others_) others_kept_ = others_->applied();
    waiting_.applied = std::max(commits_kept_, others_kept_);
    for (const auto* series : {&commits_, &others_})
      if (*series) waiting_.applied_ms = std::max(waiting_.applied_ms, (*series)->last_ms());
    thread_ = std::thread([this] { run(); });
    pthread_setname_np(thread_.native_handle(), "vow-history");
  }
  ~Worker() {
    {
      const std::lock_guard lock(mutex_);
      stopping_ = true;
    }
    wake_.notify_one();
    thread_.join();
  }
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  void applied(Index entry, std::uint64_t at_ms) {
    const std::lock_guard lock(mutex_);
    has_come_to(entry, at_ms);
  }
  void committed(Index entry, const Entry& about) {
    if (entry > commits_kept_) tell(entry, about, &Waiting::commits);
  }
  void happened(Index entry, const Entry& about) {
    if (entry > others_kept_) tell(entry, about, &Waiting::others);
  }
  // Adds an entry that has no log index.
  void known(const Entry& about) { tell({}, about, &Waiting::others); }
  void skipped_to(Index entry, std::uint64_t at_ms) {
    const std::lock_guard lock(mutex_);
    if (entry <= waiting_.applied.next()) return;
    if (!waiting_.applied.is_zero()) add_gap(waiting_.applied_ms, at_ms, false);
    has_come_to(entry, at_ms);
  }
  // Called on the loop.
  void ask(Question question) {
    {
      const std::lock_guard lock(mutex_);
      if (questions_.size() < questions_max) {
        questions_.push_back(std::move(question));
        wake_.notify_one();
        return;
      }
    }
    question.done(Failure{services::Problem{services::Problem::Code::overloaded,
                                            "too many concurrent history searches on this node; retry later",
                                            {}}});
  }

 private:
  std::optional<Files> open(const char* name, std::uint64_t bytes_max) {
    auto opened = Files::open(*disk_, {.name = name, .bytes_max = bytes_max});
    if (opened) return *std::move(opened);
    options_.warn(
        fmt::format("history is disabled: {}. Transactions are not affected. To reset the history, "
                    "stop this node and empty the history directory",
                    opened.error().what));
    return std::nullopt;
  }

  void tell(Index entry, const Entry& about, Series Waiting::*series) {
    const std::lock_guard lock(mutex_);
    if (!entry.is_zero()) has_come_to(entry, about.at_ms);
    if (!has_room(about.at_ms)) return;
    (waiting_.*series).add(about);
    look_at_size();
  }

  // The next four functions require mutex_.

  void has_come_to(Index entry, std::uint64_t at_ms) {
    waiting_.applied = std::max(waiting_.applied, entry);
    waiting_.applied_ms = at_ms;
    if (at_ms < progress_from_ms_ + progress_ms) return;
    progress_from_ms_ = at_ms;
    look_at_size();
  }
  [[nodiscard]] bool has_room(std::uint64_t at_ms) {
    if (waiting_.bytes() < most_bytes) return true;
    if (!dropping_since_ms_) dropping_since_ms_ = at_ms;
    return false;
  }
  // Extends the block's time range to the start of the gap, so that searches find it.
  void add_gap(std::uint64_t from_ms, std::uint64_t to_ms, bool is_lost) {
    waiting_.others.add({Kind::gap, to_ms, gap_bytes(from_ms, is_lost)});
    waiting_.others.first_ms = std::min(waiting_.others.first_ms, from_ms);
  }
  void look_at_size() {
    // The worker sleeps until the first entry arrives, and then until the flush is due.
    const bool is_first = !std::exchange(has_news_, true);
    const bool is_much = waiting_.bytes() >= much_bytes && !std::exchange(is_much_, true);
    if (is_first || is_much) wake_.notify_one();
  }

  // The remaining functions run on the worker thread.

  void run() {
    std::unique_lock lock(mutex_);
    while (true) {
      const auto is_asked = [this] { return stopping_ || !questions_.empty(); };
      wake_.wait(lock, [&] { return is_asked() || has_news_; });
      wake_.wait_for(lock, options_.write_after, [&] { return is_asked() || is_much_; });
      const bool ends = stopping_;
      if (const auto since = std::exchange(dropping_since_ms_, std::nullopt))
        add_gap(*since, waiting_.applied_ms, true);
      Waiting waiting = std::exchange(waiting_, {});
      waiting_.applied = waiting.applied;
      waiting_.applied_ms = waiting.applied_ms;
      // Run one search per iteration, so that searches cannot starve writes.
      std::optional<Question> question;
      if (!ends && !questions_.empty()) {
        question = std::move(questions_.front());
        questions_.pop_front();
      }
      has_news_ = is_much_ = false;
      lock.unlock();
      // The last log entry may have more commands. At worst it is stored again after a restart, which is
      // harmless.
      if (!ends) waiting.applied = waiting.applied.prev();
      write(waiting, ends);
      if (question) answer(*question);
      lock.lock();
      if (ends) return;
    }
  }

  void write(Waiting& all, bool ends) {
    const bool has_commits = !all.commits.entries.empty();
    if (has_commits && commits_) append_to(*commits_, all.applied, std::move(all.commits));
    if (!others_) return;
    const bool has_others = !all.others.entries.empty();
    const bool has_come_further =
        all.applied > others_->applied() && (ends || all.applied_ms >= others_->last_ms() + progress_ms);
    if (!has_others && !has_come_further) return;
    if (!has_others) all.others.first_ms = all.others.last_ms = all.applied_ms;
    append_to(*others_, all.applied, std::move(all.others));
  }

  void append_to(Files& files, Index applied, Series series) {
    const Block block{applied, series.first_ms, series.last_ms, std::move(series.entries)};
    auto done = files.append(block);
    if (done) done = files.remove_before(block.last_ms - std::min(block.last_ms, options_.keep_ms));
    const bool works = done.ok();
    if (!works && std::exchange(works_, false))
      options_.warn(
          fmt::format("cannot write the history, so entries will be missing: {}", done.error().what));
    if (works) works_ = true;
    if (works) return;
    const std::lock_guard lock(mutex_);
    add_gap(block.first_ms, block.last_ms, true);
  }

  void answer(const Question& question) {
    Search search(question.about);
    wire::History found;
    const auto has_looked_back_to = [&](std::uint64_t ms) {
      found.looked_back_to_ms = std::max(found.looked_back_to_ms, static_cast<std::int64_t>(ms));
    };
    for (const auto series : {Search::Series::others, Search::Series::commits}) {
      const std::optional<Files>& files = series == Search::Series::commits ? commits_ : others_;
      if (!files) continue;
      const auto since_ms = static_cast<std::int64_t>(files->first_ms());
      (series == Search::Series::commits ? found.commits_since_ms : found.since_ms) = since_ms;
      const Search::Span span = search.begin(series);
      if (span.since_ms > span.until_ms) continue;
      const Clock::time_point until = Clock::now() + options_.search_max;
      const auto look = [&](std::uint64_t first_ms, std::string_view entries) {
        const bool goes_on = search.look_at(entries);
        if (goes_on && Clock::now() < until) return true;
        has_looked_back_to(goes_on ? first_ms : search.reached_ms());
        return false;
      };
      const auto read = files->read_back(span.since_ms, span.until_ms, look);
      if (!read) options_.warn(fmt::format("cannot read the history: {}", read.error().what));
    }
    search.move_to(found);
    tell(question.done, std::move(found));
  }

  void tell(const services::HistoryDone& done, wire::History found) {
    const auto all = std::make_shared<wire::History>(std::move(found));
    while (!loop_.post([done, all](services::Coordinator&) { done(std::move(*all)); })) {
      {
        const std::lock_guard lock(mutex_);
        if (stopping_) return;
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
  }

  const Options options_;
  const std::unique_ptr<storage::Disk> disk_;
  services::Loop& loop_;
  // The log indexes stored before this process started. Replayed entries up to them are skipped.
  Index commits_kept_;
  Index others_kept_;
  // Used only by the worker thread.
  std::optional<Files> commits_;
  std::optional<Files> others_;
  bool works_ = true;

  std::mutex mutex_;  // guards the members below
  std::condition_variable wake_;
  Waiting waiting_;
  std::deque<Question> questions_;
  std::optional<std::uint64_t> dropping_since_ms_;
  std::uint64_t progress_from_ms_ = 0;
  bool has_news_ = false;
  bool is_much_ = false;
  bool stopping_ = false;
  std::thread thread_;
};

Keeper::Keeper(Options options, std::unique_ptr<storage::Disk> disk, services::Loop& loop)
    : worker_(std::make_unique<Worker>(std::move(options), std::move(disk), loop)) {}
Keeper::~Keeper() = default;

void Keeper::applied(Index entry, std::uint64_t at_ms, const machine::Command& command,
                     std::string_view bytes) {
  const auto* const decide = std::get_if<machine::Decide>(&command);
  if (decide != nullptr && (decide->step || !decide->sagas.empty())) {
    // Omit the sagas, which get their own entries when they finish.
    const txn::Decide& core = *decide;
    worker_->committed(entry, {Kind::command, at_ms, machine::encode(machine::Decide{core, decide->name})});
  } else if (decide != nullptr) {
    worker_->committed(entry, {Kind::command, at_ms, bytes});
  } else if (std::holds_alternative<txn::Force>(command)) {
    worker_->happened(entry, {Kind::command, at_ms, bytes});
  } else {
    worker_->applied(entry, at_ms);
  }
}

void Keeper::ended(Index entry, const services::RecentSagas::Ended& saga) {
  worker_->happened(entry, {Kind::saga, saga.at_ms, bytes_of(saga)});
}

void Keeper::skipped_to(Index entry, std::uint64_t at_ms) { worker_->skipped_to(entry, at_ms); }

void Keeper::rolled_back(const services::RecentTransactions::Ended& transaction) {
  worker_->known({Kind::rollback, transaction.at_ms, bytes_of(transaction)});
}

void Keeper::attempted(const sagas::SagaId& saga, const std::string& name,
                       const wire::AttemptShown& attempt) {
  worker_->known({Kind::attempt, static_cast<std::uint64_t>(attempt.at_ms), bytes_of(saga, name, attempt)});
}

void Keeper::search(const wire::SearchHistory& about, services::HistoryDone done) {
  worker_->ask({about, std::move(done)});
}

}  // namespace vow::history
