#include "coordinator/server/logging/audit_writer.h"

#include <chrono>
#include <system_error>
#include <utility>

#include <fmt/format.h>
#include <pthread.h>

#include "common/process/log_lines.h"

namespace vow::server {
namespace {

// Returns an error message, or an empty string on success.
std::string append_to_file(const std::string& path, std::string_view text) {
  const int error = append_to_log_file(path, text);
  if (error == 0) return {};
  return fmt::format("cannot write the audit log {}: {}; check audit.file", path,
                     std::generic_category().message(error));
}

}  // namespace

Result<std::unique_ptr<AuditWriter>, std::string> AuditWriter::start(std::string path, Log log) {
  if (!path.empty()) {
    const std::string error = append_to_file(path, "");
    if (!error.empty()) return Failure{error};
  }
  return std::unique_ptr<AuditWriter>(new AuditWriter(std::move(path), std::move(log)));
}

AuditWriter::AuditWriter(std::string path, Log log)
    : path_(std::move(path)),
      log_(std::move(log)),
      audit_log_(std::make_shared<api::AuditLog>(
          api::AuditLogOptions{.write = [this](const std::string& line) { enqueue(line); }})),
      thread_([this] { run(); }) {
  pthread_setname_np(thread_.native_handle(), "vow-audit");
}

AuditWriter::~AuditWriter() {
  audit_log_->flush(true);
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void AuditWriter::enqueue(const std::string& line) {
  constexpr std::size_t max_queued_bytes = 2u << 20;
  const std::lock_guard lock(mutex_);
  if (queued_bytes_ >= max_queued_bytes) {
    ++dropped_;
    return;
  }

  queued_bytes_ += line.size();
  lines_.push_back(line);
  changed_.notify_one();
}

void AuditWriter::run() {
  for (bool is_last = false; !is_last;) {
    audit_log_->flush();

    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, std::chrono::seconds(1), [this] { return stopping_ || !lines_.empty(); });
    is_last = stopping_;
    const std::vector<std::string> lines = std::exchange(lines_, {});
    const std::size_t dropped = std::exchange(dropped_, 0);
    queued_bytes_ = 0;
    lock.unlock();

    if (!lines.empty()) write(lines);
    if (dropped > 0)
      log_(LogLevel::error, fmt::format("the audit log lost {} lines because its disk is too slow", dropped));
  }
}

void AuditWriter::write(const std::vector<std::string>& lines) const {
  if (!path_.empty()) {
    std::string text;
    for (const std::string& line : lines) text += line + '\n';
    const std::string error = append_to_file(path_, text);
    if (error.empty()) return;
    log_(LogLevel::error, error);
  }

  const LogLevel level = path_.empty() ? LogLevel::info : LogLevel::warning;
  for (const std::string& line : lines) log_(level, std::string(audit_prefix) + line);
}

}  // namespace vow::server
