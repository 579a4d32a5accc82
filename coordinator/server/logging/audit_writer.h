// Writes the audit log on the thread `vow-audit`, so that neither the loop nor an I/O thread waits for a
// disk.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "common/base/result.h"
#include "common/process/log.h"
#include "coordinator/api/calls/audit_log.h"

namespace vow::server {

class AuditWriter {
 public:
  // Appends to the file at `path`, which is opened for each batch so that it can be rotated. The server log
  // receives the lines if `path` is empty or a write fails. Returns an error if the file cannot be opened
  // now.
  [[nodiscard]] static Result<std::unique_ptr<AuditWriter>, std::string> start(std::string path, Log log);
  // Writes the remaining lines. audit_log() must not be used afterwards.
  ~AuditWriter();

  [[nodiscard]] const std::shared_ptr<api::AuditLog>& audit_log() const { return audit_log_; }

 private:
  AuditWriter(std::string path, Log log);
  void enqueue(const std::string& line);
  void run();
  void write(const std::vector<std::string>& lines) const;

  const std::string path_;
  const Log log_;
  const std::shared_ptr<api::AuditLog> audit_log_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  std::vector<std::string> lines_;
  std::size_t queued_bytes_ = 0;
  std::size_t dropped_ = 0;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace vow::server
