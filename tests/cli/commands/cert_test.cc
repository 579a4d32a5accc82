// vow cert
#include <filesystem>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/tls/context.h"
#include "tests/cli/terminal.h"
#include "tests/support/temporary_directory.h"

namespace vow::cli {
namespace {

using ::testing::HasSubstr;

class CertCommands : public ::testing::Test {
 protected:
  CliResult cert(std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), "cert");
    arguments.insert(arguments.end(), {"--dir", dir_});
    return run_vow(arguments);
  }
  // Returns the error with which a node would reject these files, or an empty string.
  [[nodiscard]] std::string error_as_node(const std::string& name) const {
    const std::string stem = dir_ + "/" + name;
    const auto loaded =
        tls::Context::load({dir_ + "/ca.crt", stem + ".crt", stem + ".key", {"vow-node", name}});
    return loaded ? "" : loaded.error();
  }

  const vow::testing::TemporaryDirectory directory_;
  const std::string dir_ = directory_.path() + "/certs";
};

TEST_F(CertCommands, CreateNodeAndClientCertificatesWithPrivateKeys) {
  EXPECT_THAT(cert({"create-node", "localhost"}).err, HasSubstr("run `vow cert create-ca` first"));
  EXPECT_THAT(cert({"create-ca"}).out, HasSubstr("Created " + dir_ + "/ca.crt"));
  EXPECT_THAT(cert({"create-node", "localhost", "::1"}).out,
              HasSubstr("--tls.key_file " + dir_ + "/node.key"));
  EXPECT_THAT(cert({"create-client", "orders"}).out, HasSubstr("VOW_CERT_FILE=" + dir_ + "/orders.crt"));
  EXPECT_EQ(error_as_node("node"), "");
  EXPECT_THAT(error_as_node("orders"), HasSubstr("is not valid for a node"));
  using std::filesystem::perms;
  for (const char* key : {"/ca.key", "/node.key", "/orders.key"})
    EXPECT_EQ(std::filesystem::status(dir_ + key).permissions(), perms::owner_read | perms::owner_write)
        << key;
}

TEST_F(CertCommands, NeverReplaceFilesByAccident) {
  (void)cert({"create-ca"});
  (void)cert({"create-node", "localhost"});
  EXPECT_THAT(cert({"create-ca"}).err, HasSubstr("add --rotate"));
  EXPECT_THAT(cert({"create-client", "node"}).err, HasSubstr("add --overwrite"));
  for (const char* name : {"ca", "../a", "vow-node"})
    EXPECT_THAT(cert({"create-client", name, "--overwrite"}).err, HasSubstr("invalid name")) << name;
  EXPECT_EQ(error_as_node("node"), "");
}

TEST_F(CertCommands, RotationTrustsBothAuthoritiesUntilTheOldOneIsRetired) {
  (void)cert({"create-ca"});
  (void)cert({"create-node", "localhost", "--name", "old"});
  (void)cert({"create-ca", "--rotate"});
  (void)cert({"create-node", "localhost", "--name", "new"});
  EXPECT_EQ(error_as_node("old"), "");
  EXPECT_EQ(error_as_node("new"), "");
  (void)cert({"retire-ca"});
  EXPECT_NE(error_as_node("old"), "");
  EXPECT_EQ(error_as_node("new"), "");
}

}  // namespace
}  // namespace vow::cli
