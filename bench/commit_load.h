// Closed-loop initiators and participants without databases.
//
// A transaction sends the votes of all branches concurrently and then its commit, each as a separate call.
// Participants fetch commands by long polling and report the results in the same batches.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "bench/calls.h"
#include "bench/measure.h"
#include "common/rpc/channel.h"
#include "common/rpc/client.h"
#include "common/types/xid.h"

namespace vow::bench {

struct Shape {
  std::size_t branches = 2;
  std::uint32_t abort_percent = 0;    // share of transactions to roll back
  std::int32_t wait_finished_ms = 0;  // 0 to respond as soon as the decision is durable
  std::int32_t timeout_s = 10;
  std::size_t first_resource = 0;  // branch n uses resource "r<first_resource + n>"
};

// A participant that serves the resources "r0" to "r<branches - 1>" and the given saga steps.
class Participant {
 public:
  Participant(std::uint16_t port, std::size_t branches, std::vector<std::string> steps = {});
  // Waits until all polled commands have been reported.
  ~Participant();
  [[nodiscard]] std::int64_t session() const { return opened_.session; }
  [[nodiscard]] std::uint64_t confirmed() const { return confirmed_.load(std::memory_order_relaxed); }

 private:
  void poll();
  void report(const wire::PollResponse& polled);

  net::EventLoop io_loop_;
  rpc::Channel channel_;
  rpc::Client client_;
  wire::OpenSessionResponse opened_;
  std::atomic<std::uint64_t> confirmed_{0};
  std::atomic<std::size_t> reports_in_flight_{0};
  std::atomic<bool> stopping_{false};
  std::atomic<bool> idle_{false};
};

// Returns a session that only provides xids. It is closed, because its expiry would roll back its transactions.
[[nodiscard]] wire::OpenSessionResponse open_session(rpc::Client& client);

// Generates xids for one session.
class XidGenerator {
 public:
  explicit XidGenerator(wire::OpenSessionResponse opened);
  [[nodiscard]] std::string next(std::int32_t timeout_s);
  [[nodiscard]] const wire::OpenSessionResponse& opened() const { return opened_; }

 private:
  wire::OpenSessionResponse opened_;
  std::chrono::steady_clock::time_point opened_at_;
  std::uint32_t sequence_ = 0;
};

// Latency samples, in microseconds.
class Latencies {
 public:
  void add(double us) { samples_.push_back(static_cast<float>(us)); }
  void merge(const Latencies& other) {
    samples_.insert(samples_.end(), other.samples_.begin(), other.samples_.end());
  }
  // Returns the quantile `q` (0.99 for p99), or 0 if there are no samples.
  [[nodiscard]] double quantile(double q);
  [[nodiscard]] std::size_t size() const { return samples_.size(); }

 private:
  std::vector<float> samples_;
};

struct OutcomeCounts {
  std::uint64_t committed = 0;
  std::uint64_t rolled_back = 0;
  [[nodiscard]] std::uint64_t total() const { return committed + rolled_back; }
};

// Keeps many transactions in flight on each of a few connections.
class PipelinedCommits {
 public:
  PipelinedCommits(std::uint16_t port, const Shape& shape, std::size_t connections, std::size_t in_flight,
                   std::int64_t voter);
  ~PipelinedCommits();

  void start();
  // Waits until no transactions are in flight.
  void stop();
  [[nodiscard]] OutcomeCounts outcomes() const;
  [[nodiscard]] Load load();
  // Runs an open loop at a fixed rate. Latency is measured from each transaction's scheduled start.
  [[nodiscard]] Latencies at_rate(double per_second, std::chrono::milliseconds length);

 private:
  struct Lane;
  struct InFlight;
  void begin(Lane& lane, std::chrono::steady_clock::time_point due);
  void on_voted(Lane& lane, const std::shared_ptr<InFlight>& flight);
  void end(Lane& lane, const InFlight& flight, const wire::TransactionResponse& response);

  const Shape shape_;
  const std::size_t in_flight_;
  const std::int64_t voter_;
  std::atomic<bool> stopping_{false};
  std::atomic<bool> closed_loop_{false};
  std::vector<std::unique_ptr<Lane>> lanes_;
};

// A blocking client that runs one transaction at a time. Not thread-safe.
class SynchronousCommit {
 public:
  SynchronousCommit(std::uint16_t port, const Shape& shape, std::int64_t voter);
  ~SynchronousCommit();
  void ping();
  // Runs a transaction and returns the latency of its commit call, in microseconds.
  double commit();

 private:
  struct Impl;
  const Shape shape_;
  const std::int64_t voter_;
  std::unique_ptr<Impl> impl_;
};

}  // namespace vow::bench
