// The certificates of one node or client, loaded from PEM files. Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/tls/openssl.h"

namespace vow::tls {

// The name that `vow cert create-node` puts in every node certificate.
inline constexpr const char* default_node_name = "vow-node";

struct Options {
  std::string ca_file{};    // the trusted authorities; empty selects those of the system
  std::string cert_file{};  // may be empty for a client; intermediate certificates follow the first
  std::string key_file{};
  // Set for a node. A certificate belongs to a node if it is valid for servers and one of its names matches
  // one of these patterns, in which `*` stands for any characters except `.` and `/`.
  std::vector<std::string> node_names{};
};

// The contents of the files.
struct Pem {
  std::string ca, certificate, key;

  bool operator==(const Pem&) const = default;
};

// The owner of a verified certificate.
struct Identity {
  std::string name;  // the common name, or else the first alternative name; empty without a certificate
  std::uint64_t expiry_ms = 0;
  bool is_node = false;
  // Returns true if the certificate is valid for a host name or an IP address. Set only for a node.
  std::function<bool(const std::string& host)> covers{};
};

class Context {
 public:
  // One version of the files.
  struct Loaded {
    Pem pem;
    Validity certificate{};
    Validity authority{};  // nodes only: the issuer in the certificate's chain that expires first
    std::shared_ptr<SSL_CTX> settings{};
  };

  // Returns an error that names the file and the remedy. Other nodes must accept a node's certificate.
  [[nodiscard]] static Result<std::shared_ptr<Context>, std::string> load(Options options);
  // Reads the files again, and returns true if they have changed. Open connections are not affected. After an
  // error, the previous certificates stay in use.
  Result<bool, std::string> reload();
  [[nodiscard]] std::shared_ptr<const Loaded> current() const;

  // Create the state of a connection, before its handshake. Both return null if memory is exhausted.
  [[nodiscard]] Owned<SSL> accept(int socket, bool requires_certificate) const;
  [[nodiscard]] Owned<SSL> connect(int socket, const std::string& host, bool is_ip_address) const;
  // Returns the identity of the peer after a successful handshake.
  [[nodiscard]] Identity identify(const SSL& connection) const;

 private:
  explicit Context(Options options) : options_(std::move(options)) {}

  [[nodiscard]] Result<Loaded, std::string> build(Pem pem) const;
  [[nodiscard]] Result<void, std::string> add_certificate(Loaded& loaded) const;
  [[nodiscard]] Result<void, std::string> check_node_certificate(Loaded& loaded) const;
  [[nodiscard]] bool is_node(X509& certificate) const;

  const Options options_;
  mutable std::mutex mutex_;  // guards current_
  std::shared_ptr<const Loaded> current_;
};

}  // namespace vow::tls
