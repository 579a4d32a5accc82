// Closed-loop RPC clients. The benchmarks share them, so that the compared loads differ only in the call.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include "bench/measure.h"
#include "common/rpc/channel.h"
#include "common/rpc/client.h"

namespace vow::bench {

inline constexpr std::chrono::milliseconds call_timeout{30'000};

// The certificate with which the load generators connect, or null. It must be set before they are created.
inline std::shared_ptr<const tls::Context> client_tls;

[[nodiscard]] inline rpc::ChannelOptions channel_to(std::uint16_t port) {
  return {.port = port, .tls = client_tls};
}

// A counter with one cache line per thread.
class ShardedCounter {
 public:
  explicit ShardedCounter(std::size_t threads) : counters_(threads) {}
  // Must be called only by the thread with this index.
  void increment(std::size_t thread) {
    std::atomic<std::uint64_t>& value = counters_[thread].value;
    value.store(value.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  }
  [[nodiscard]] std::uint64_t sum() const {
    std::uint64_t sum = 0;
    for (const Counter& counter : counters_) sum += counter.value.load(std::memory_order_relaxed);
    return sum;
  }

 private:
  struct alignas(64) Counter {
    std::atomic<std::uint64_t> value{0};
  };
  std::vector<Counter> counters_;
};

// Keeps many unbatched calls in flight on each of a few connections. Each response triggers the next call.
class PipelinedCalls {
 public:
  struct Lane;
  // Starts one call, which must invoke Lane::on_response() when it completes.
  using StartCall = std::function<void(Lane&)>;
  PipelinedCalls(std::uint16_t port, std::size_t connections, std::size_t in_flight, StartCall start_call);
  ~PipelinedCalls();
  // Returns a StartCall that sends no-op requests.
  static StartCall ping();
  [[nodiscard]] Load load();

 private:
  const std::size_t in_flight_;
  const StartCall start_call_;
  ShardedCounter done_;
  std::atomic<bool> stopping_{false};
  std::vector<std::unique_ptr<Lane>> lanes_;
};

struct PipelinedCalls::Lane {
  Lane(PipelinedCalls& calls_, std::size_t number_, std::uint16_t port)
      : calls(calls_), number(number_), channel(io_loop, channel_to(port)), client(channel) {}
  void on_response(bool ok);

  PipelinedCalls& calls;
  const std::size_t number;
  net::EventLoop io_loop;
  rpc::Channel channel;
  rpc::Client client;
  std::atomic<std::size_t> outstanding{0};
};

// Runs each operation in a loop on its own thread.
class SynchronousLoad {
 public:
  explicit SynchronousLoad(std::vector<std::function<void()>> operations)
      : operations_(std::move(operations)), done_(operations_.size()) {}
  [[nodiscard]] Load load();

 private:
  const std::vector<std::function<void()>> operations_;
  ShardedCounter done_;
  std::atomic<bool> stopping_{false};
  std::vector<std::thread> threads_;
};

}  // namespace vow::bench
