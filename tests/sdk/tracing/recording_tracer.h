// A tracer that keeps its spans in memory. The clients of a test share one.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "vow/client.h"

namespace vow::sdk {

class RecordingTracer final : public tracer {
 public:
  struct Record {
    // The names of the ancestors and the span, without "vow.": "transaction/attempt". A path starts with the
    // traceparent of a parent that this tracer did not create.
    std::string path;
    std::string traceparent;
    std::map<std::string, std::string> attributes{};
    int finishes = 0;
    bool failed = false;
  };

  std::unique_ptr<trace_span> start_span(std::string_view name, std::string_view parent) override {
    const std::lock_guard lock(mutex_);
    std::string path(parent);
    for (const Record& record : records_) {
      if (record.traceparent == parent) path = record.path;
    }
    if (!path.empty()) path += '/';
    path += name.substr(name.find('.') + 1);
    const std::size_t id = records_.size() + 1;
    const std::string trace = parent.empty() ? fmt::format("{:032x}", id) : std::string(parent.substr(3, 32));
    records_.push_back({path, fmt::format("00-{}-{:016x}-01", trace, id)});
    return std::make_unique<Span>(mutex_, records_.back());
  }
  std::string current_traceparent() override { return current_; }

  [[nodiscard]] std::vector<Record> records() const {
    const std::lock_guard lock(mutex_);
    return {records_.begin(), records_.end()};
  }
  // Returns a line for each time that a span was finished: "transaction/attempt/prepare orders-db: failed (error)".
  [[nodiscard]] std::vector<std::string> finished() const {
    std::vector<std::string> lines;
    for (Record& record : records()) {
      const std::string& resource = record.attributes["vow.resource"];
      lines.insert(lines.end(), static_cast<std::size_t>(record.finishes),
                   fmt::format("{}{}{}: {}{}", record.path, resource.empty() ? "" : " ", resource,
                               record.attributes["vow.outcome"], record.failed ? " (error)" : ""));
    }
    return lines;
  }

 private:
  class Span final : public trace_span {
   public:
    Span(std::mutex& mutex, Record& record) : mutex_(mutex), record_(record) {}
    [[nodiscard]] std::string traceparent() const override { return record_.traceparent; }
    void set_attribute(std::string_view key, std::string_view value) override {
      const std::lock_guard lock(mutex_);
      record_.attributes[std::string(key)] = value;
    }
    std::shared_ptr<void> activate() override {
      return {nullptr,
              [previous = std::exchange(current_, record_.traceparent)](void*) { current_ = previous; }};
    }
    void finish(bool failed) override {
      const std::lock_guard lock(mutex_);
      ++record_.finishes;
      record_.failed = failed;
    }

   private:
    std::mutex& mutex_;
    Record& record_;
  };

  static inline thread_local std::string current_;
  mutable std::mutex mutex_;  // guards records_
  std::deque<Record> records_;
};

inline client_options traced(client_options options, std::shared_ptr<tracer> target) {
  options.tracer = std::move(target);
  return options;
}

}  // namespace vow::sdk
