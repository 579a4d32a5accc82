#include "common/errors/did_you_mean.h"

#include <gtest/gtest.h>

namespace vow {
namespace {

TEST(Nearest, ReturnsWordWithSmallestEditDistance) {
  EXPECT_EQ(nearest("statu", {"start", "status", "stop"}), "status");
  EXPECT_EQ(nearest("x", {}), "");
}

}  // namespace
}  // namespace vow
