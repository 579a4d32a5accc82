#include "common/tls/context.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/x509.h>

#include "tests/support/certificates.h"

namespace vow::tls {
namespace {

using testing::Authority;
using ::testing::HasSubstr;

std::string load_error(const Options& options) {
  const auto context = Context::load(options);
  return context ? "" : context.error();
}

TEST(TlsContext, NamesTheUnusableFile) {
  Authority authority;
  const Options good = authority.client("orders");
  const auto with = [&](std::string Options::* field, const std::string& value) {
    Options options = good;
    options.*field = value;
    return load_error(options);
  };
  EXPECT_EQ(load_error(good), "");
  EXPECT_EQ(with(&Options::ca_file, "/nowhere"), "cannot read /nowhere: No such file or directory");
  EXPECT_THAT(with(&Options::ca_file, good.key_file),
              HasSubstr(good.key_file + " is not a list of certificates"));
  EXPECT_THAT(with(&Options::cert_file, good.key_file), HasSubstr(good.key_file + " is not a certificate"));
  EXPECT_THAT(with(&Options::key_file, good.cert_file),
              HasSubstr(good.cert_file + " is not an unencrypted private key"));
  EXPECT_THAT(with(&Options::key_file, authority.client("other").key_file), HasSubstr("does not belong to"));
  EXPECT_THAT(with(&Options::key_file, ""), HasSubstr("must be given together"));
  EXPECT_THAT(load_error(authority.issue({.name = "old", .lifetime = std::chrono::seconds(-1)})),
              HasSubstr("has expired"));
}

TEST(TlsContext, RejectsANodeCertificateThatOtherNodesWouldReject) {
  Authority authority;
  Options client_only = authority.client(default_node_name);
  client_only.node_names = {default_node_name};
  EXPECT_THAT(load_error(client_only), HasSubstr("is not valid for a node: unsu"));

  Authority other;
  Options foreign = other.node();
  foreign.ca_file = authority.ca_file();
  EXPECT_THAT(load_error(foreign), HasSubstr("is not valid for a node: unable to get local issuer"));
}

TEST(TlsContext, ACertificateWithoutKeyUsagesDoesNotBelongToANode) {
  Authority authority;
  const Options options = authority.node();
  const auto chain = parse_certificates(testing::load_tls(options)->current()->pem.certificate);
  X509* const certificate = chain.front().get();
  X509_EXTENSION_free(X509_delete_ext(certificate, X509_get_ext_by_NID(certificate, NID_ext_key_usage, -1)));
  ASSERT_GT(X509_sign(certificate, parse_key(authority.pair().key).get(), EVP_sha256()), 0);
  Authority::write(options.cert_file, to_pem(*certificate));
  EXPECT_THAT(load_error(options), HasSubstr("must list the extended key usages"));
}

TEST(TlsContext, MatchesNodeNamesLabelByLabel) {
  Authority authority;
  Options options =
      authority.issue({.kind = Authority::Kind::node, .name = "x", .hosts = {"vow-2.vow.prod.svc"}});
  for (const char* pattern :
       {"x", "vow-2.vow.prod.svc", "vow-*.vow.prod.svc", "*.vow.*.svc", "vow-2*.vow.prod.svc"}) {
    options.node_names = {"other", pattern};
    EXPECT_EQ(load_error(options), "") << pattern;
  }
  for (const char* pattern :
       {"vow-2", "vow-*", "*.svc", "*.vow.prod", "vow-*.vow.prod.svc.local", "ow-2.vow.prod.svc"}) {
    options.node_names = {pattern};
    EXPECT_THAT(load_error(options), HasSubstr("(x, vow-2.vow.prod.svc) matches tls.node_names")) << pattern;
  }
}

TEST(TlsContext, ReloadsChangedFilesAndKeepsTheLastGoodOnes) {
  Authority authority;
  const Options options = authority.node();
  const auto context = testing::load_tls(options);
  const auto first = context->current();
  EXPECT_FALSE(*context->reload());

  CertificateRequest longer = Authority::node_request();
  longer.lifetime += std::chrono::days(1);
  authority.replace(options, longer);
  EXPECT_TRUE(*context->reload());
  const auto second = context->current();
  EXPECT_GE(second->certificate.expiry_ms, first->certificate.expiry_ms + 86'400'000);
  EXPECT_GT(second->authority.expiry_ms, second->certificate.expiry_ms);

  Authority::write(options.key_file, first->pem.key);
  EXPECT_FALSE(context->reload().ok());
  EXPECT_EQ(context->current(), second);
}

TEST(Certificate, RenewalIsDueInProportionToAShortLifetime) {
  const Authority authority;
  const auto notice_h = [&](std::chrono::hours lifetime) {
    const auto issued = issue({.name = "a", .lifetime = lifetime}, authority.pair());
    const Validity validity = validity_of(*parse_certificates(issued->certificate).front());
    return (validity.expiry_ms - validity.renewal_ms) / 3'600'000;
  };
  EXPECT_EQ(notice_h(std::chrono::days(365)), 30u * 24);
  EXPECT_EQ(notice_h(std::chrono::days(1)), 6u);
}

TEST(Certificate, RejectsHostsThatWouldAddOtherNames) {
  const Authority authority;
  EXPECT_THAT(issue({.name = "a", .hosts = {"a,DNS:b"}}, authority.pair()).error(),
              HasSubstr("is not a host name"));
  EXPECT_TRUE(issue({.name = "a", .hosts = {"::1", "*.example.com"}}, authority.pair()).ok());
  EXPECT_FALSE(issue({.name = "a"}, {authority.pair().certificate, Authority().pair().key}).ok());
}

}  // namespace
}  // namespace vow::tls
