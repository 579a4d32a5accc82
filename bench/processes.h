// Runs a cluster of `vow serve` processes.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <sys/mman.h>
#include <sys/types.h>

#include "bench/credentials.h"

namespace vow::bench {

// Runs `body` in a child process that is killed when the calling thread exits.
[[nodiscard]] pid_t fork_process(const std::function<void()>& body);
// Returns an object that is shared with the processes forked later, and never destroyed.
template <class T>
[[nodiscard]] T& make_process_shared() {
  void* const memory = ::mmap(nullptr, sizeof(T), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) fatal("mmap failed");
  return *new (memory) T;
}
// Starts a process that is killed when the calling thread exits. Its output is appended to the file `log`.
[[nodiscard]] pid_t spawn(const std::vector<std::string>& args, const std::string& log);
// Polls `condition`, and exits the benchmark if it is still false after two minutes.
void wait_until(const std::string& description, const std::function<bool()>& condition);

class ProcessCluster {
 public:
  // Returns further flags for the node with this index.
  using NodeFlags = std::function<std::vector<std::string>(std::size_t)>;

  // Starts the nodes, with their data in a temporary subdirectory of `dir`. If `relays` is given, it holds
  // one port per node, which that node advertises to its peers. With `credentials`, the nodes use TLS. Each node also gets `flags`.
  ProcessCluster(const std::string& dir, std::size_t nodes, std::vector<std::uint16_t> relays = {},
                 Credentials* credentials = nullptr, std::vector<std::string> flags = {},
                 NodeFlags node_flags = {});
  ~ProcessCluster();
  ProcessCluster(const ProcessCluster&) = delete;
  ProcessCluster& operator=(const ProcessCluster&) = delete;

  [[nodiscard]] pid_t pid(std::size_t index) const { return pids_[index]; }
  [[nodiscard]] std::uint16_t client_port(std::size_t index) const { return ports_[index]; }
  [[nodiscard]] std::uint16_t peer_port(std::size_t index) const { return ports_[pids_.size() + index]; }
  [[nodiscard]] std::uint16_t http_port(std::size_t index) const { return ports_[2 * pids_.size() + index]; }
  // Returns the client addresses of all nodes.
  [[nodiscard]] std::vector<std::string> endpoints() const;
  [[nodiscard]] std::string data_dir(std::size_t index) const { return dir_ + "/" + std::to_string(index); }
  [[nodiscard]] std::string log_file(std::size_t index) const { return data_dir(index) + ".log"; }

  void start(std::size_t index);
  void kill(std::size_t index);
  void signal(std::size_t index, int number) const;
  // Sends SIGSTOP and waits until all threads of the node have stopped.
  void suspend(std::size_t index) const;
  // Waits up to a minute for all decisions to finish. Returns the number left, or -1 if there is no leader.
  [[nodiscard]] double count_unfinished() const;
  // Waits for a leader and returns its index.
  [[nodiscard]] std::size_t leader() const;
  // Returns the node that owns the connection with this local port, if any. Thread-safe.
  [[nodiscard]] std::optional<std::size_t> node_by_local_port(std::uint16_t port) const;
  // Returns a value from the node's /metrics, or nullopt if it is unavailable.
  [[nodiscard]] std::optional<double> metric(std::size_t index, const std::string& name) const;
  [[nodiscard]] std::size_t resident_bytes(std::size_t index) const { return memory_bytes(index, "VmRSS:"); }
  [[nodiscard]] std::size_t peak_resident_bytes(std::size_t index) const {
    return memory_bytes(index, "VmHWM:");
  }
  // Returns the CPU time of all threads of the node.
  [[nodiscard]] double cpu_seconds(std::size_t index) const;

 private:
  [[nodiscard]] std::size_t memory_bytes(std::size_t index, const std::string& field) const;

  std::string dir_;
  std::vector<std::atomic<pid_t>> pids_;  // 0 if not running
  std::vector<std::uint16_t> ports_;
  std::vector<std::uint16_t> relays_;
  std::vector<std::string> flags_;
  NodeFlags node_flags_;
  std::shared_ptr<tls::Context> admin_;  // null without TLS
};

}  // namespace vow::bench
