#include "bench/xa/floor.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "bench/options.h"

namespace vow::bench {

constexpr std::size_t floor_log_bytes = 1 << 20;

// Fills the file, so that later syncs write no file system metadata.
FloorLog::FloorLog(const std::string& path)
    : file_(::open(path.c_str(), O_CREAT | O_WRONLY | O_CLOEXEC, 0600)) {
  if (file_ < 0) fatal("cannot create " + path);
  // Page by page, because one large write can make the kernel cache and flush the file in larger units.
  const std::string page(4'096, '\0');
  for (std::size_t size = 0; size < floor_log_bytes; size += page.size())
    if (::write(file_, page.data(), page.size()) != std::ssize(page)) fatal("cannot write " + path);
  if (::fsync(file_) != 0) fatal("cannot sync " + path);
}

FloorLog::~FloorLog() { ::close(file_); }

void FloorLog::append(const std::string& record) {
  std::unique_lock lock(mutex_);
  batch_ += record;
  const std::uint64_t position = ++appended_;
  synced_.wait(lock, [&] { return durable_ >= position || !is_writing_; });
  if (durable_ >= position) return;
  is_writing_ = true;
  const std::uint64_t last = appended_;
  const std::string bytes = std::exchange(batch_, {});
  lock.unlock();
  write_and_sync(bytes);
  lock.lock();
  durable_ = last;
  is_writing_ = false;
  lock.unlock();
  synced_.notify_all();
}

void FloorLog::write_and_sync(const std::string& bytes) {
  if (offset_ + bytes.size() > floor_log_bytes) offset_ = 0;
  if (::pwrite(file_, bytes.data(), bytes.size(), static_cast<off_t>(offset_)) != std::ssize(bytes) ||
      ::fdatasync(file_) != 0)
    fatal("cannot write the floor's decision log");
  offset_ += bytes.size();
}

Floor::Floor(Accounts& from, Accounts& to, std::size_t threads, const std::string& dir, bool is_parallel)
    : is_parallel_(is_parallel), logs_decisions_(!from.is_embedded()), log_(dir + "/decisions") {
  for (std::size_t i = 0; i < threads; ++i) branches_.emplace_back(from.connect(), to.connect());
}

void Floor::transfer_non_atomically(std::size_t thread, const Work& first, const Work& second) {
  branches_[thread].first->commit_alone(first);
  branches_[thread].second->commit_alone(second);
}

void Floor::transfer(std::size_t thread, const Work& first, const Work& second) {
  BareBranch& debit = *branches_[thread].first;
  BareBranch& credit = *branches_[thread].second;
  const auto in_both = [&](void (BareBranch::*request)()) {
    (debit.*request)();
    if (!is_parallel_) debit.wait();
    (credit.*request)();
    debit.wait();
    credit.wait();
  };
  debit.work(first);
  credit.work(second);
  in_both(&BareBranch::send_prepare);
  if (logs_decisions_) log_.append(fmt::format("commit {:>24}\n", thread));
  in_both(&BareBranch::send_commit);
}

}  // namespace vow::bench
