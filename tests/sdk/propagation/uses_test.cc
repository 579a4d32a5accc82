#include "participant-sdk/cpp/propagation/uses.h"

#include <gtest/gtest.h>

namespace vow::sdk {
namespace {

TEST(Uses, RoundTrip) {
  const Uses uses{{use_name("a b/\xc3\xa9%"), {Use::Kind::read}},
                  {"orders", {Use::Kind::shared, "1f:2e:http://[::1]:80"}},
                  {"prices", {Use::Kind::shared}},
                  {"stock", {Use::Kind::written}}};

  EXPECT_EQ(encode(uses), "1,a%20b%2F%C3%A9%25=r,orders=s:1f:2e:http://[::1]:80,prices=s,stock=w");
  EXPECT_EQ(parse_uses(encode(uses)), uses);
  EXPECT_EQ(parse_uses("1"), Uses());
}

TEST(Uses, RejectsMalformedLists) {
  for (const char* text :
       {"", "1,", "1,=w", "1,a=", "1,a=s:", "1,a=w=w", "1,a%=w", "1,a%2=w", "1,a%2f=w", "1, a=w"}) {
    EXPECT_EQ(parse_uses(text), std::nullopt) << text;
  }
}

TEST(Uses, LimitsTheNumberOfElements) {
  Uses uses;
  for (int i = 0; i < 1'000; ++i) uses[std::to_string(i)] = {};
  EXPECT_EQ(parse_uses(encode(uses)), uses);
  EXPECT_EQ(parse_uses(encode(uses) + ",more=r"), std::nullopt);
}

TEST(Uses, SharedBranchKeepsItsHolderUntilAWritePrevails) {
  Uses uses;
  merge_use(uses, "orders", {Use::Kind::shared, "holder"});
  merge_use(uses, "orders", {Use::Kind::shared});
  merge_use(uses, "orders", {Use::Kind::read});
  EXPECT_EQ(encode(uses), "1,orders=s:holder");

  merge_use(uses, "orders", {Use::Kind::written});
  EXPECT_EQ(encode(uses), "1,orders=w");
}

}  // namespace
}  // namespace vow::sdk
