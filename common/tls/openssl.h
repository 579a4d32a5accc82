// Helpers for OpenSSL.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <openssl/types.h>

namespace vow::tls {

struct Free {
  void operator()(BIO* object) const;
  void operator()(EVP_PKEY* object) const;
  void operator()(SSL* object) const;
  void operator()(X509* object) const;
  void operator()(X509_STORE_CTX* object) const;
};
template <class T>
using Owned = std::unique_ptr<T, Free>;

// Returns the cause of this thread's last OpenSSL failure, and clears its errors.
[[nodiscard]] std::string take_error();

// Returns the certificates in a PEM file, or none if one of them is malformed.
[[nodiscard]] std::vector<Owned<X509>> parse_certificates(std::string_view pem);
// Returns null if the key is malformed or encrypted.
[[nodiscard]] Owned<EVP_PKEY> parse_key(std::string_view pem);

// Returns the common name, if there is exactly one, followed by the DNS and URI alternative names. Omits
// names that are too long or not printable.
[[nodiscard]] std::vector<std::string> names_of(const X509& certificate);

// Times are in milliseconds since the Unix epoch.
struct Validity {
  // Renewal is due 30 days before the expiry, or after three quarters of a lifetime that is shorter than 120
  // days.
  std::uint64_t renewal_ms = 0;
  std::uint64_t expiry_ms = 0;
};
[[nodiscard]] Validity validity_of(const X509& certificate);

}  // namespace vow::tls
