// The remote end of a connection.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

namespace vow::net {

struct Peer {
  std::string address;  // "10.0.0.7:51234"

  // These fields describe the verified certificate. The name is empty if the peer presented none.
  std::string certificate_name{};
  std::uint64_t certificate_expiry_ms = 0;  // since the Unix epoch
  bool is_node = false;                     // the certificate is valid for a member of the cluster
  std::function<bool(const std::string& host)> certificate_covers{};  // set if `is_node`
};

}  // namespace vow::net
