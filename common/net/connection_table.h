// Divides the connections and buffer memory of one listener among its clients. Thread-safe.
//
//    a connection is   while                                 and is limited by
//    a stranger        it has not proven a principal         a small pool, and an allowance of input
//    assigned          its last request had a principal      the principal's share of each limit
//    trusted           authentication is off, or it is a     the limits alone
//                      member's
//
// Strangers use none of the capacity of the others. When their pool is full, a new one displaces the oldest
// connection of the largest group. A group has one source host, and holds either silent connections or those
// that have begun a handshake. A flood therefore displaces its own connections first.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

namespace vow::net {

enum class Buffer : std::uint8_t {
  partial,
  unsent
};  // incomplete requests; responses that the client has not read

class ConnectionTable {
 public:
  struct Limits {
    std::size_t connections = 0;  // shared by the principals
    std::size_t strangers = 0;
    std::array<std::size_t, 2> bytes{};  // by Buffer
  };
  struct Usage {
    std::size_t connections = 0;
    std::array<std::size_t, 2> bytes{};
  };
  struct Stats {
    Usage admitted;  // of all connections except strangers
    std::size_t strangers = 0;
    std::uint64_t displaced = 0;
  };

  explicit ConnectionTable(const Limits& limits) : limits_(limits) {}
  [[nodiscard]] Stats stats() const;

 private:
  friend class ConnectionSlot;
  using Group = std::pair<std::string, bool>;  // the host, and whether the connections are silent

  void displace_stranger();

  const Limits limits_;
  mutable std::mutex mutex_;  // guards the members below
  Stats stats_;
  std::map<std::string, Usage, std::less<>> principals_;
  std::map<Group, std::map<std::uint64_t, int>> strangers_;  // the sockets of each group, oldest first
  std::uint64_t last_arrival_ = 0;
};

// The entry of one connection. One thread uses it at a time. It must be destroyed before the socket closes.
class ConnectionSlot {
 public:
  // Each connection may always buffer this much, so that small calls succeed while others exhaust a limit.
  static constexpr std::size_t guaranteed_bytes = 4'096;
  // The input that a stranger may send, in total. Each request counts as at least `min_request_bytes`.
  static constexpr std::size_t stranger_bytes = 64u << 10, min_request_bytes = 512;

  // Adds a silent stranger, or else a trusted connection.
  ConnectionSlot(std::shared_ptr<ConnectionTable> table, int socket, std::string_view address,
                 bool is_stranger);
  ~ConnectionSlot();
  ConnectionSlot(const ConnectionSlot&) = delete;
  ConnectionSlot& operator=(const ConnectionSlot&) = delete;

  [[nodiscard]] bool is_stranger() const { return !is_trusted_ && principal_ == nullptr; }
  // Records that a stranger has begun its handshake.
  void end_silence();
  void trust();
  // Assigns the connection to a principal, or makes it a stranger if the name is empty. Returns false, and
  // makes it a stranger, if the principal has its share of the connections. A trusted connection stays
  // trusted.
  [[nodiscard]] bool assign(std::string_view principal);
  // Counts a request. Returns false if a stranger has used its allowance, and must be disconnected.
  [[nodiscard]] bool count_request(std::size_t bytes);
  // Records the size of a buffer. Returns false if it has grown beyond a limit.
  [[nodiscard]] bool charge(Buffer buffer, std::size_t bytes);

 private:
  // These functions require the table's mutex.
  void enter();
  void leave();

  const std::shared_ptr<ConnectionTable> table_;
  const int socket_;
  ConnectionTable::Group group_;
  std::uint64_t arrival_ = 0;
  bool is_trusted_;
  std::pair<const std::string, ConnectionTable::Usage>* principal_ = nullptr;
  std::array<std::size_t, 2> bytes_{};
  std::size_t received_bytes_ = 0;  // as a stranger
};

}  // namespace vow::net
