#include "common/tls/context.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "common/base/strings.h"

namespace vow::tls {
namespace {

constexpr unsigned host_check_flags =
    X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;

// Bounds the memory that a stranger's certificate chain occupies during a handshake.
constexpr long max_chain_bytes = 32 << 10;

std::shared_ptr<SSL_CTX> new_settings() {
  // Threads of the SDK may still use OpenSSL while the application exits.
  OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, nullptr);
  std::shared_ptr<SSL_CTX> owned(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  SSL_CTX* const settings = owned.get();
  if (settings == nullptr) return nullptr;

  SSL_CTX_set_min_proto_version(settings, TLS1_2_VERSION);
  SSL_CTX_set_security_level(settings, 2);
  SSL_CTX_set_cipher_list(settings, "ECDHE+AESGCM:ECDHE+CHACHA20");
  SSL_CTX_set_ciphersuites(settings,
                           "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256");

  // Vow's protocols detect truncated messages themselves, so a missing close_notify alert is an ordinary end
  // of input.
  SSL_CTX_set_options(settings, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_CIPHER_SERVER_PREFERENCE |
                                    SSL_OP_IGNORE_UNEXPECTED_EOF);
  SSL_CTX_set_session_cache_mode(settings, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(settings, 0);
  SSL_CTX_set_max_cert_list(settings, max_chain_bytes);

  SSL_CTX_set_mode(settings,
                   SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  // Otherwise a stream of records without data would keep SSL_read() from returning.
  SSL_CTX_clear_mode(settings, SSL_MODE_AUTO_RETRY);

  // An intermediate authority can be trusted without its root.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(settings), X509_V_FLAG_PARTIAL_CHAIN);
  return owned;
}

bool matches(std::string_view pattern, std::string_view name) {
  const std::size_t star = pattern.find('*');
  if (star == std::string_view::npos) return pattern == name;
  if (!name.starts_with(pattern.substr(0, star))) return false;

  // Try every length of the wildcard, up to the next separator.
  const std::size_t last = std::min(name.find_first_of("./*", star), name.size());
  for (std::size_t end = star; end <= last; ++end) {
    if (matches(pattern.substr(star + 1), name.substr(end))) return true;
  }
  return false;
}

// Makes the handshake verify that the server's certificate is valid for `host`. Returns false on failure.
bool expect_server_host(SSL* connection, const std::string& host, bool is_ip_address) {
  X509_VERIFY_PARAM* const checks = SSL_get0_param(connection);
  X509_VERIFY_PARAM_set_hostflags(checks, host_check_flags);
  if (is_ip_address) return X509_VERIFY_PARAM_set1_ip_asc(checks, host.c_str()) == 1;

  // OpenSSL would skip the check for an empty name, and take a leading dot to mean any subdomain.
  if (host.empty() || host.front() == '.') return false;
  if (X509_VERIFY_PARAM_set1_host(checks, host.data(), host.size()) != 1) return false;

  // Send the name to the server as well (SNI).
  return SSL_ctrl(connection, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
                  const_cast<char*>(host.c_str())) == 1;
}

// Returns the validity of the authority in a verified chain that expires first.
Validity earliest_authority_validity(const STACK_OF(X509) * chain) {
  Validity earliest = validity_of(*sk_X509_value(chain, sk_X509_num(chain) - 1));
  for (int i = 1; i < sk_X509_num(chain); ++i) {
    const Validity issuer = validity_of(*sk_X509_value(chain, i));
    if (issuer.expiry_ms < earliest.expiry_ms) earliest = issuer;
  }
  return earliest;
}

}  // namespace

Result<std::shared_ptr<Context>, std::string> Context::load(Options options) {
  if (options.cert_file.empty() != options.key_file.empty()) {
    return Failure{std::string("a certificate file and a key file must be given together")};
  }

  std::shared_ptr<Context> context(new Context(std::move(options)));
  if (const auto loaded = context->reload(); !loaded) return Failure{loaded.error()};
  return context;
}

Result<bool, std::string> Context::reload() {
  Pem pem;
  for (const auto& [path, contents] :
       {std::pair(&options_.ca_file, &pem.ca), std::pair(&options_.cert_file, &pem.certificate),
        std::pair(&options_.key_file, &pem.key)}) {
    if (path->empty()) continue;
    const std::ifstream file(*path);
    if (!file) return Failure{fmt::format("cannot read {}: {}", *path, std::strerror(errno))};
    *contents = (std::ostringstream() << file.rdbuf()).str();
  }

  const auto previous = current();
  if (previous && previous->pem == pem) return false;

  auto loaded = build(std::move(pem));
  ERR_clear_error();
  if (!loaded) return Failure{loaded.error()};

  const std::lock_guard lock(mutex_);
  current_ = std::make_shared<const Loaded>(*std::move(loaded));
  return true;
}

std::shared_ptr<const Context::Loaded> Context::current() const {
  const std::lock_guard lock(mutex_);
  return current_;
}

Result<Context::Loaded, std::string> Context::build(Pem pem) const {
  Loaded loaded{.pem = std::move(pem), .settings = new_settings()};
  SSL_CTX* const settings = loaded.settings.get();
  if (settings == nullptr) return Failure{"cannot initialize OpenSSL: " + take_error()};

  const std::vector<Owned<X509>> authorities = parse_certificates(loaded.pem.ca);
  if (options_.ca_file.empty()) {
    SSL_CTX_set_default_verify_paths(settings);
  } else if (authorities.empty()) {
    return Failure{fmt::format("{} is not a list of certificates in PEM format", options_.ca_file)};
  }
  for (const Owned<X509>& authority : authorities) {
    X509_STORE_add_cert(SSL_CTX_get_cert_store(settings), authority.get());
    SSL_CTX_add_client_CA(settings, authority.get());  // so that a browser offers no unrelated certificate
  }

  if (options_.cert_file.empty()) return loaded;
  if (const auto added = add_certificate(loaded); !added) return Failure{added.error()};

  if (options_.node_names.empty()) return loaded;
  if (const auto checked = check_node_certificate(loaded); !checked) return Failure{checked.error()};
  return loaded;
}

Result<void, std::string> Context::add_certificate(Loaded& loaded) const {
  const std::vector<Owned<X509>> chain = parse_certificates(loaded.pem.certificate);
  const Owned<EVP_PKEY> key = parse_key(loaded.pem.key);
  if (chain.empty()) return Failure{fmt::format("{} is not a certificate in PEM format", options_.cert_file)};
  if (!key) {
    return Failure{fmt::format("{} is not an unencrypted private key in PEM format", options_.key_file)};
  }

  if (X509_check_private_key(chain.front().get(), key.get()) != 1) {
    return Failure{fmt::format("the key in {} does not belong to the certificate in {}", options_.key_file,
                               options_.cert_file)};
  }
  if (X509_cmp_current_time(X509_get0_notAfter(chain.front().get())) <= 0) {
    return Failure{fmt::format("the certificate in {} has expired; issue a new one", options_.cert_file)};
  }

  SSL_CTX* const settings = loaded.settings.get();
  bool is_added = SSL_CTX_use_cert_and_key(settings, chain.front().get(), key.get(), nullptr, 1) == 1;
  for (std::size_t i = 1; i < chain.size(); ++i) {
    is_added = is_added && SSL_CTX_add1_chain_cert(settings, chain[i].get()) == 1;
  }
  if (!is_added) {
    return Failure{fmt::format("cannot use the certificate in {}: {}", options_.cert_file, take_error())};
  }

  loaded.certificate = validity_of(*chain.front());
  return {};
}

// Applies the checks of the other nodes, so that a wrong certificate is reported on the node that has it.
Result<void, std::string> Context::check_node_certificate(Loaded& loaded) const {
  SSL_CTX* const settings = loaded.settings.get();
  X509* const certificate = SSL_CTX_get0_certificate(settings);
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(settings, &intermediates);

  // Verify the chain for both purposes, because a node accepts connections from its peers and also dials
  // them.
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
    const Owned<X509_STORE_CTX> check(X509_STORE_CTX_new());
    if (!check ||
        X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(settings), certificate, intermediates) != 1) {
      return Failure{take_error()};
    }
    X509_STORE_CTX_set_purpose(check.get(), purpose);
    X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_PARTIAL_CHAIN);

    if (X509_verify_cert(check.get()) != 1) {
      return Failure{fmt::format(
          "the certificate in {} is not valid for a node: {}; an authority in {} must have issued it for "
          "both server and client authentication, as `vow cert create-node` does",
          options_.cert_file, X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get())),
          options_.ca_file)};
    }
    loaded.authority = earliest_authority_validity(X509_STORE_CTX_get0_chain(check.get()));
  }

  // Check that the certificate identifies a node, and name the requirement that it fails.
  if (is_node(*certificate)) return {};
  if ((X509_get_extension_flags(certificate) & EXFLAG_XKUSAGE) == 0) {
    return Failure{
        fmt::format("the certificate in {} must list the extended key usages serverAuth and clientAuth",
                    options_.cert_file)};
  }
  return Failure{fmt::format(
      "none of the names in {} ({}) matches tls.node_names ({}); add one of them to that setting",
      options_.cert_file, fmt::join(names_of(*certificate), ", "), fmt::join(options_.node_names, ", "))};
}

bool Context::is_node(X509& certificate) const {
  // Without the extension, OpenSSL reports every usage, although the certificate may have been issued to a
  // client.
  if ((X509_get_extension_flags(&certificate) & EXFLAG_XKUSAGE) == 0) return false;
  if ((X509_get_extended_key_usage(&certificate) & XKU_SSL_SERVER) == 0) return false;

  return std::ranges::any_of(names_of(certificate), [&](const std::string& name) {
    return std::ranges::any_of(options_.node_names,
                               [&](const std::string& pattern) { return matches(pattern, name); });
  });
}

Owned<SSL> Context::accept(int socket, bool requires_certificate) const {
  Owned<SSL> connection(SSL_new(current()->settings.get()));
  if (!connection || SSL_set_fd(connection.get(), socket) != 1) return nullptr;

  const int mode = SSL_VERIFY_PEER | (requires_certificate ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0);
  SSL_set_verify(connection.get(), mode, nullptr);
  SSL_set_accept_state(connection.get());
  return connection;
}

Owned<SSL> Context::connect(int socket, const std::string& host, bool is_ip_address) const {
  Owned<SSL> connection(SSL_new(current()->settings.get()));
  if (!connection || SSL_set_fd(connection.get(), socket) != 1) return nullptr;
  if (!expect_server_host(connection.get(), host, is_ip_address)) return nullptr;

  SSL_set_verify(connection.get(), SSL_VERIFY_PEER, nullptr);
  SSL_set_connect_state(connection.get());
  return connection;
}

Identity Context::identify(const SSL& connection) const {
  X509* const certificate = SSL_get0_peer_certificate(&connection);
  if (certificate == nullptr) return {};

  const std::vector<std::string> names = names_of(*certificate);
  Identity identity{names.empty() ? "" : names.front(), validity_of(*certificate).expiry_ms,
                    is_node(*certificate)};
  if (!identity.is_node) return identity;

  // The function keeps its own reference to the certificate, because it may outlive the connection.
  const std::shared_ptr<X509> shared(SSL_get1_peer_certificate(&connection), Free());
  identity.covers = [shared](const std::string& host) {
    constexpr int not_an_ip_address = -2;
    const int matches_ip = X509_check_ip_asc(shared.get(), host.c_str(), 0);
    if (matches_ip != not_an_ip_address) return matches_ip == 1;
    return !host.empty() && host.front() != '.' &&
           X509_check_host(shared.get(), host.data(), host.size(), host_check_flags, nullptr) == 1;
  };
  return identity;
}

}  // namespace vow::tls
