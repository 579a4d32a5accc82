// Decides which process is taken for a peer. PURE; times are monotonic, in milliseconds.
//
// A node's id is stored on its disk. If the disk is copied, two processes have one id, and could vote twice
// in one term. So only the process that answers at the peer's address is taken for the peer. If another
// process uses the peer's id, its messages are dropped until it is known which of these cases it is:
//
//   restarted   it answers at the peer's address now                                       ──▶ taken
//   moved       nobody has answered there for a while: the peer is looked for at the
//               address that this process names, and answers there                         ──▶ greeted
//               and the cell has this address on record, or all other voters agree         ──▶ taken
//   a copy      the peer has answered a question that was asked after this process called:
//               both run                                                                   ──▶ refused
//
// A process that is greeted is told so, but its messages are still dropped. Where nobody answers, there may
// be a process that other members can reach: then one candidate could win an election with the vote of that
// process, while another candidate counts the vote of the new one. The leader puts the address on record with
// a quorum of the other members, because neither process is counted.
//
// All this assumes that an address leads to one process at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace vow::peers {

struct PeerIdentityOptions {
  // If nobody accepts connections at a peer's address for this long, it may have moved. A restart is faster.
  std::uint64_t deserted_ms = 10'000;
  // If connections are accepted there but not answered, the process counts as paused for this long.
  std::uint64_t paused_ms = 300'000;
  // If nobody listens there for this long, the node has ended. (A name may lead to several addresses, and
  // only one of them to the node.)
  std::uint64_t closed_ms = 1'000;
};

// Why nobody answered.
enum class Silence : std::uint8_t {
  refused,      // nobody listens there, or another node does
  unreachable,  // no connection; other members may still reach somebody there
  paused,       // a connection, but no answer
};

// What a process says of itself in each frame.
struct Claimant {
  std::uint64_t process = 0;  // drawn at each start; 0: an older program, which has none
  std::string address;
  // All other voters accept it as its node.
  bool confirmed = false;
};

class PeerIdentity {
 public:
  enum class Decision : std::uint8_t {
    take,
    greet,
    wait,
    refuse,
  };

  explicit PeerIdentity(const PeerIdentityOptions& options) : options_(options) {}

  // Where the peer is looked for. Empty: not known.
  [[nodiscard]] const std::string& address() const { return address_; }
  // The cell says that the peer is at this address.
  void look_at(const std::string& address);

  // A process that has the peer's id has sent a frame.
  [[nodiscard]] Decision heard(const Claimant& claimant, std::uint64_t now_ms);
  // `process`, which has the peer's id, has answered at `address` a question that was asked at `asked_ms`.
  void answered(const std::string& address, std::uint64_t process, std::uint64_t asked_ms);
  void unanswered(const std::string& address, Silence silence, std::uint64_t now_ms);

  // Who answered last at the peer's address.
  [[nodiscard]] std::optional<std::uint64_t> process() const { return process_; }
  // Nobody has answered at the address for so long that the peer cannot be there any more.
  [[nodiscard]] bool is_deserted(std::uint64_t now_ms) const;
  // Nobody listens at the address, for more than a moment.
  [[nodiscard]] bool is_closed(std::uint64_t now_ms) const;

 private:
  // Another process with the peer's id.
  struct Other {
    std::string address;
    std::uint64_t since_ms = 0;
    std::uint64_t last_ms = 0;
  };

  [[nodiscard]] bool is_where_known() const { return address_ == known_address_; }
  void move_to(const std::string& address);
  void consider(const Other& other, std::uint64_t now_ms);

  PeerIdentityOptions options_;
  std::string known_address_;  // to the cell
  std::string address_;
  std::optional<std::uint64_t> process_;
  std::string process_address_;  // as it says itself
  bool confirmed_ = false;
  std::uint64_t asked_ms_ = 0;  // when the last question that it has answered was asked
  std::optional<std::uint64_t> silent_since_ms_;
  std::optional<std::uint64_t> paused_at_ms_;  // when a connection was last accepted but not answered
  bool refused_ = false;                       // whether the last attempt was refused
  std::map<std::uint64_t, Other> others_;      // by process
};

}  // namespace vow::peers
