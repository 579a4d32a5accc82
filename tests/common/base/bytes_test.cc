#include "common/base/bytes.h"

#include <gtest/gtest.h>

#include "common/base/checksum.h"

namespace vow {
namespace {

TEST(Bytes, RoundTrips) {
  ByteWriter w;
  w.u8(0xfe);
  w.u32(0xdeadbeef);
  w.u64(0x0123456789abcdefULL);
  w.bytes("hello");
  w.bytes("");

  ByteReader r(w.view());
  EXPECT_EQ(r.u8(), 0xfe);
  EXPECT_EQ(r.u32(), 0xdeadbeefU);
  EXPECT_EQ(r.u64(), 0x0123456789abcdefULL);
  EXPECT_EQ(r.bytes(), "hello");
  EXPECT_EQ(r.bytes(), "");
  EXPECT_TRUE(r.at_end());
}

TEST(Bytes, IntegersAreLittleEndian) {
  ByteWriter w;
  w.u32(0x01020304);
  EXPECT_EQ(w.view(), std::string("\x04\x03\x02\x01"));
}

TEST(Bytes, ReadPastEndIsSticky) {
  ByteReader r(std::string_view("\x01\x02", 2));
  EXPECT_EQ(r.u32(), 0U);
  EXPECT_FALSE(r.ok());
  EXPECT_EQ(r.u8(), 0) << "reads after a failure return zero";
  EXPECT_FALSE(r.at_end());
}

TEST(Bytes, RejectsLengthBeyondInput) {
  ByteWriter w;
  w.u32(0xffffffff);
  ByteReader r(w.view());
  EXPECT_TRUE(r.bytes().empty());
  EXPECT_FALSE(r.ok());
}

TEST(Checksum, IsStable) {
  // The checksum is part of the disk formats: changing it makes existing stores unreadable.
  EXPECT_EQ(checksum("vow"), 0x4fc648de82b686c4ULL);
  EXPECT_NE(checksum("vow", 1), checksum("vow", 2)) << "the seed chains";
}

}  // namespace
}  // namespace vow
