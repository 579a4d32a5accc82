// A certificate authority for tests, whose files are in a temporary directory.
#pragma once

#include <chrono>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include <openssl/ssl.h>

#include "common/tls/certificate.h"
#include "common/tls/context.h"
#include "tests/support/temporary_directory.h"

namespace vow::testing {

class Authority {
 public:
  using Kind = tls::CertificateRequest::Kind;

  Authority() { write(ca_file(), pair_.certificate); }

  [[nodiscard]] std::string ca_file() const { return directory_.path() + "/ca.crt"; }
  [[nodiscard]] const tls::KeyPair& pair() const { return pair_; }

  // Issues a certificate and returns the options of its owner.
  [[nodiscard]] tls::Options issue(const tls::CertificateRequest& request) {
    const std::string path = directory_.path() + "/" + std::to_string(++issued_);
    tls::Options options{.ca_file = ca_file(), .cert_file = path + ".crt", .key_file = path + ".key"};
    if (request.kind == Kind::node) options.node_names = {request.name};
    replace(options, request);
    return options;
  }
  [[nodiscard]] tls::Options node() { return issue(node_request()); }
  [[nodiscard]] tls::Options client(const std::string& name) { return issue({.name = name}); }
  // Returns a context that presents a certificate which Context::load() would reject.
  [[nodiscard]] std::shared_ptr<tls::Context> expired_client(const std::string& name) const {
    std::shared_ptr<tls::Context> context = *tls::Context::load({.ca_file = ca_file()});
    const tls::KeyPair expired = *tls::issue({.name = name, .lifetime = std::chrono::seconds(-1)}, pair_);
    SSL_CTX_use_cert_and_key(context->current()->settings.get(),
                             tls::parse_certificates(expired.certificate).front().get(),
                             tls::parse_key(expired.key).get(), nullptr, 1);
    return context;
  }

  // Issues a certificate into existing files.
  void replace(const tls::Options& files, const tls::CertificateRequest& request) const {
    const tls::KeyPair issued = *tls::issue(request, pair_);
    write(files.key_file, issued.key);
    write(files.cert_file, issued.certificate);
  }

  [[nodiscard]] static tls::CertificateRequest node_request() {
    return {.kind = Kind::node,
            .name = tls::default_node_name,
            .hosts = {"127.0.0.1", "localhost"},
            .lifetime = std::chrono::days(365)};
  }
  // Replaces the file atomically.
  static void write(const std::string& path, const std::string& contents) {
    std::ofstream(path + ".new") << contents;
    std::filesystem::rename(path + ".new", path);
  }

 private:
  const TemporaryDirectory directory_;
  const tls::KeyPair pair_ =
      *tls::issue({.kind = Kind::authority, .name = "Test authority", .lifetime = std::chrono::days(730)});
  unsigned issued_ = 0;
};

// Loads certificates that must be valid.
[[nodiscard]] inline std::shared_ptr<tls::Context> load_tls(const tls::Options& options) {
  const auto context = tls::Context::load(options);
  VOW_CHECK(context.ok(), "{}", context.error());
  return *context;
}

}  // namespace vow::testing
