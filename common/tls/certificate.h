// Issues X.509 certificates with ECDSA P-256 keys.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/tls/openssl.h"

namespace vow::tls {

// In PEM format. An authority's first certificate is the one that belongs to the key.
struct KeyPair {
  std::string certificate;
  std::string key;
};

struct CertificateRequest {
  enum class Kind : std::uint8_t { authority, node, client };

  Kind kind = Kind::client;
  std::string name;                  // the common name, at most 64 characters
  std::vector<std::string> hosts{};  // DNS names and IP addresses
  std::chrono::seconds lifetime = std::chrono::hours(24);
};

// Creates a key and a certificate for it. An authority signs its own certificate, and needs no `issuer`.
[[nodiscard]] Result<KeyPair, std::string> issue(const CertificateRequest& request,
                                                 const KeyPair& issuer = {});

[[nodiscard]] std::string to_pem(const X509& certificate);

}  // namespace vow::tls
