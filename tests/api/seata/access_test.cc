// Access keys and allowed networks.
#include <gtest/gtest.h>

#include "common/net/network.h"
#include "coordinator/api/seata/access_keys.h"
#include "tests/api/seata/golden.h"
#include "tests/support/temporary_directory.h"

namespace vow::seata {
namespace {

class SeataKeyFile : public ::testing::Test {
 protected:
  Result<bool, std::string> load(const std::string& text) {
    std::ofstream(path_) << text;
    return keys_.reload();
  }
  [[nodiscard]] bool accepts(std::uint64_t timestamp_ms, std::uint64_t signed_ms,
                             std::uint64_t now_ms) const {
    const std::string timestamp = std::to_string(timestamp_ms);
    const std::string extra =
        "ak=orders\ndigest=" + sign("se=cret", "default,10.0.0.7," + timestamp, signed_ms) +
        "\ntimestamp=" + timestamp + "\nauthVersion=V4\nvgroup=default\nip=10.0.0.7\n";
    return keys_.verify(extra, now_ms).ok();
  }

  const testing::TemporaryDirectory directory_;
  const std::string path_ = directory_.path() + "/keys";
  AccessKeys keys_{path_};
};

TEST(SeataSignature, MatchesTheJavaClient) {
  const std::string time = golden("signature_time");
  EXPECT_EQ(sign("secret", "default,127.0.0.1," + time, std::stoull(time)), golden("signature"));
}

TEST_F(SeataKeyFile, SignatureIsValidForFifteenMinutesAndAcrossMidnight) {
  constexpr std::uint64_t midnight = std::uint64_t{20'000} * 86'400'000;
  ASSERT_TRUE(load("# Services\n\n orders = se=cret\r\n").ok());
  EXPECT_TRUE(accepts(midnight - 1, midnight, midnight));
  EXPECT_FALSE(accepts(midnight, midnight - 1, midnight));
  EXPECT_TRUE(accepts(midnight, midnight, midnight + max_signature_age_ms));
  EXPECT_FALSE(accepts(midnight, midnight, midnight + max_signature_age_ms + 1));
  EXPECT_FALSE(accepts(midnight, midnight, midnight - max_signature_age_ms - 1));
}

TEST_F(SeataKeyFile, InvalidFileKeepsThePreviousKeys) {
  EXPECT_FALSE(keys_.reload().ok());
  EXPECT_TRUE(*load("orders=se=cret\n"));
  EXPECT_FALSE(*load("orders=se=cret\n")) << "unchanged";
  for (const char* text : {"orders\n", "orders=\n", "=secret\n", "a=b\na=c\n"})
    EXPECT_FALSE(load(text).ok()) << text;
  EXPECT_TRUE(accepts(1'000, 1'000, 1'000));
}

TEST_F(SeataKeyFile, PasswordOfTheMetadataPortIsNoSecretKey) {
  ASSERT_TRUE(load("metadata:seata=right\n").ok());
  const std::string extra =
      "ak=metadata:seata\ndigest=" + sign("right", ",,1", 1) + "\ntimestamp=1\nauthVersion=V4\n";
  EXPECT_FALSE(keys_.verify(extra, 1).ok());
  EXPECT_TRUE(keys_.log_in("seata", "right").has_value());
}

TEST(Networks, MatchByPrefixInBothFamilies) {
  const std::vector<net::Network> networks = *net::parse_networks("10.1.16.0/20, 192.168.0.7,fd00::/8");
  for (const char* peer : {"10.1.31.255:1", "[::ffff:10.1.16.0]:1", "192.168.0.7:1", "[fdff::1]:1"})
    EXPECT_TRUE(net::is_in_networks(peer, networks)) << peer;
  for (const char* peer : {"10.1.32.0:1", "192.168.0.6:1", "[fe00::1]:1", "127.0.0.1:1", ""})
    EXPECT_FALSE(net::is_in_networks(peer, networks)) << peer;
  EXPECT_FALSE(net::is_in_networks("[2001:db8::1]:1", *net::parse_networks("0.0.0.0/0")));
}

TEST(Networks, DefaultToLoopbackAndRejectOtherText) {
  EXPECT_TRUE(net::is_in_networks("[::1]:1", *net::parse_networks("")));
  EXPECT_FALSE(net::is_in_networks("10.0.0.1:1", *net::parse_networks("")));
  for (const char* text : {"10.0.0.0/33", "10.0.0/8", "::/129", "example.com", "10.0.0.0/8,", "10.0.0.0/"})
    EXPECT_FALSE(net::parse_networks(text).ok()) << text;
}

}  // namespace
}  // namespace vow::seata
