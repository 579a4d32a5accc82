// Mutual TLS and access control for a benchmark's cluster.
#pragma once

#include <memory>
#include <string>

#include "bench/calls.h"
#include "bench/options.h"
#include "tests/support/certificates.h"
#include "tests/support/eventually.h"

namespace vow::bench {

class Credentials {
 public:
  // The nodes must have this name in `auth.admins`, and `client.allow_admin`.
  static constexpr const char* admin = "admin";

  [[nodiscard]] const tls::Options& node() const { return node_; }
  [[nodiscard]] std::shared_ptr<tls::Context> certificate(const std::string& name) {
    return testing::load_tls(authority_.client(name));
  }
  [[nodiscard]] std::shared_ptr<tls::Context> no_certificate() const {
    return testing::load_tls({.ca_file = authority_.ca_file()});
  }

  // Returns the certificate of a new principal that may use and serve all names. `port` is the leader's client port.
  [[nodiscard]] std::shared_ptr<tls::Context> add_principal(const std::string& name, std::uint16_t port) {
    wire::SetGrantRequest grant;
    grant.principal = "cert:" + name;
    grant.roles = {"initiator", "participant", "viewer"};
    grant.serves = grant.uses = {"*"};
    net::EventLoop loop;
    rpc::Channel channel(loop, {.port = port, .tls = certificate(admin)});
    if (!eventually([&] { return rpc::Client(channel).set_grant(grant, call_timeout).ok(); }))
      fatal("cannot set the grant of " + name);
    return certificate(name);
  }

 private:
  testing::Authority authority_;
  const tls::Options node_ = authority_.node();
};

}  // namespace vow::bench
