// Nodes as operators run them: `vow serve`, each a process of its own, and one cell together.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

namespace vow::bench {

// Starts a program, which is killed when the calling thread ends. What it prints goes to the file `log`.
[[nodiscard]] pid_t spawn(const std::vector<std::string>& words, const std::string& log);
// Ends the benchmark if `what` does not come true within two minutes.
void wait_until(const std::string& what, const std::function<bool()>& holds);

class Processes {
 public:
  // Starts them; `dir` gets a folder for what they keep, which is removed at the end.
  // With `relays`, they reach each other through these ports, one for each node.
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
  // Waits for one.
  [[nodiscard]] std::size_t leader() const;
  // The node that has a connection from this port. Thread-safe.
  [[nodiscard]] std::optional<std::size_t> caller_from(std::uint16_t port) const;
  // A figure of the node's /metrics; none if it does not answer.
  [[nodiscard]] std::optional<double> metric(std::size_t nth, const std::string& name) const;
  [[nodiscard]] std::size_t resident_bytes(std::size_t nth) const;

 private:
  std::string dir_;
  std::vector<std::atomic<pid_t>> pids_;  // 0: it does not run
  std::vector<std::uint16_t> ports_;
  std::vector<std::uint16_t> relays_;
};

}  // namespace vow::bench
