#include "common/types/generated_key.h"

#include <gtest/gtest.h>

namespace vow {
namespace {

TEST(GeneratedKey, NamesItsCluster) {
  EXPECT_EQ(format_generated_key(17, 1, 0xab), "vow-17-000000000000000100000000000000ab");
  EXPECT_EQ(cluster_of_key(format_generated_key(UINT32_MAX, UINT64_MAX, 0)), UINT32_MAX);
  EXPECT_EQ(format_generated_key(0, 1, 0xab), "000000000000000100000000000000ab");
}

TEST(GeneratedKey, OtherKeysNameNoCluster) {
  const std::string digits(32, 'a');
  for (const std::string& key :
       {digits, "vow-" + digits, "vow--" + digits, "vow-0-" + digits, "vow-4294967296-" + digits,
        "vow-x-" + digits, "wow-17-" + digits, "vow-17-a" + digits, "vow-17-" + digits.substr(1),
        "vow-17-g" + digits.substr(1)})
    EXPECT_EQ(cluster_of_key(key), std::nullopt) << key;
}

}  // namespace
}  // namespace vow
