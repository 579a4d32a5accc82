// Decides which process is accepted as a peer. PURE; times are monotonic milliseconds.
//
// A node's id is stored on its disk. If the disk is copied, two processes share an id and could vote twice in
// one term. Therefore only the process that responds at the peer's address is accepted. Messages from another
// process with the same id are dropped until one of these cases is established:
//
//    restarted   the process now responds at the peer's address                             ──▶ accept
//    moved       the address has been unresponsive for a while, and the process responds
//                at the address that it advertises                                          ──▶ handshake
//                and the new address is replicated, or all other voters accept the process  ──▶ accept
//    a copy      the peer responded to a request sent after the process first appeared,
//                so both are running                                                        ──▶ reject
//
// In the handshake state, empty frames are acknowledged but messages are still dropped. An address that is
// unresponsive from here may hold a process that other members can reach; one candidate could then win an
// election with that process's vote while another counts the new process's vote. The leader replicates the
// new address with a quorum of the other members, because neither process is counted.
//
// The argument assumes that an address reaches one process at a time.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace vow::peers {

struct PeerIdentityOptions {
  // Time without a connection after which the peer may have moved. Longer than a restart.
  std::uint64_t abandoned_ms = 10'000;
  // Time for which a process that accepts connections but does not respond is considered paused.
  std::uint64_t paused_ms = 300'000;
  // Time for which connections must be refused before the node is considered stopped. (A name may resolve to
  // several addresses, of which only one is the node's.)
  std::uint64_t closed_ms = 1'000;
};

// The reason why a probe received no response.
enum class ProbeFailure : std::uint8_t {
  refused,      // nothing listens at the address, or a different node does
  unreachable,  // no connection; other members may still reach the address
  paused,       // connected, but no response
};

// The identity that a process claims in each frame.
struct Claimant {
  std::uint64_t process_id = 0;  // random per start
  std::string address;
  // Whether all other voters accept the process.
  bool confirmed = false;
};

class PeerIdentity {
 public:
  enum class Decision : std::uint8_t {
    accept,
    handshake,
    wait,
    reject,
  };

  explicit PeerIdentity(const PeerIdentityOptions& options) : options_(options) {}

  // Returns the address being probed, or an empty string if it is unknown.
  [[nodiscard]] const std::string& address() const { return address_; }
  // Sets the peer's address according to the cluster membership.
  void set_known_address(const std::string& address);

  // Decides how to handle a frame from a process that uses the peer's id.
  [[nodiscard]] Decision on_frame(const Claimant& claimant, std::uint64_t now_ms);
  // Records that `process_id`, which has the peer's id, responded at `address` to a request sent at
  // `sent_ms`.
  void on_response(const std::string& address, std::uint64_t process_id, std::uint64_t sent_ms);
  void on_probe_failure(const std::string& address, ProbeFailure failure, std::uint64_t now_ms);

  // Returns the process that last responded at the peer's address.
  [[nodiscard]] std::optional<std::uint64_t> process_id() const { return process_id_; }
  // Returns true if the address has been unresponsive for so long that the peer must have left it.
  [[nodiscard]] bool is_abandoned(std::uint64_t now_ms) const;
  // Returns true if the address has refused connections for at least `closed_ms`.
  [[nodiscard]] bool is_closed(std::uint64_t now_ms) const;

 private:
  // Another process with the peer's id.
  struct OtherProcess {
    std::string address;
    std::uint64_t since_ms = 0;
    std::uint64_t last_ms = 0;
  };

  [[nodiscard]] bool is_at_known_address() const { return address_ == known_address_; }
  void move_to(const std::string& address);
  void maybe_follow(const OtherProcess& other, std::uint64_t now_ms);

  PeerIdentityOptions options_;
  std::string known_address_;  // according to the cluster membership
  std::string address_;
  std::optional<std::uint64_t> process_id_;
  std::string process_address_;  // as advertised by the process
  bool confirmed_ = false;
  std::uint64_t last_request_ms_ = 0;  // send time of the last request that the process responded to
  std::optional<std::uint64_t> unresponsive_since_ms_;
  std::optional<std::uint64_t> paused_at_ms_;     // when a connection was last accepted without a response
  bool refused_ = false;                          // whether the last attempt was refused
  std::map<std::uint64_t, OtherProcess> others_;  // by process id
};

}  // namespace vow::peers
