// Runs a cluster of `vow serve` processes.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

namespace vow::bench {

// Starts a process that is killed when the calling thread exits. Its output is appended to the file `log`.
[[nodiscard]] pid_t spawn(const std::vector<std::string>& words, const std::string& log);
// Polls `condition`, and exits the benchmark if it is still false after two minutes.
void wait_until(const std::string& what, const std::function<bool()>& holds);

class Processes {
 public:
  // Starts the nodes, with their data in a temporary subdirectory of `dir`. If `relays` is given, it holds
  // one port per node, which that node advertises to its peers.
  Processes(const std::string& dir, std::size_t nodes, std::vector<std::uint16_t> relays = {});
  ~Processes();
  Processes(const Processes&) = delete;
  Processes& operator=(const Processes&) = delete;

  [[nodiscard]] std::uint16_t client_port(std::size_t nth) const { return ports_[nth]; }
  [[nodiscard]] std::uint16_t peer_port(std::size_t nth) const { return ports_[pids_.size() + nth]; }
  [[nodiscard]] std::uint16_t http_port(std::size_t nth) const { return ports_[2 * pids_.size() + nth]; }
  [[nodiscard]] std::string data_of(std::size_t nth) const { return dir_ + "/" + std::to_string(nth); }

  void start(std::size_t nth);
  void kill(std::size_t nth);
  void signal(std::size_t nth, int number) const;
  // Waits for a leader and returns its index.
  [[nodiscard]] std::size_t leader() const;
  // Returns the node that owns the connection with this local port, if any. Thread-safe.
  [[nodiscard]] std::optional<std::size_t> caller_from(std::uint16_t port) const;
  // Returns a value from the node's /metrics, or nullopt if it is unavailable.
  [[nodiscard]] std::optional<double> metric(std::size_t nth, const std::string& name) const;
  [[nodiscard]] std::size_t resident_bytes(std::size_t nth) const;

 private:
  std::string dir_;
  std::vector<std::atomic<pid_t>> pids_;  // 0 if not running
  std::vector<std::uint16_t> ports_;
  std::vector<std::uint16_t> relays_;
};

}  // namespace vow::bench
