#include <gtest/gtest.h>

#include "coordinator/state/access/access_table.h"

namespace vow::access {
namespace {

constexpr Roles participant = bit(Role::participant), initiator = bit(Role::initiator);

TEST(Grant, AdminImpliesOperatorAndViewerOnly) {
  const Grant admin{"cert:a", bit(Role::admin)};
  EXPECT_EQ(admin.effective_roles(), bit(Role::admin) | bit(Role::operator_role) | bit(Role::viewer));
  EXPECT_EQ((Grant{"cert:a", bit(Role::viewer)}).effective_roles(), bit(Role::viewer));
}

TEST(Grant, MatchesNamesAndPrefixes) {
  Grant grant{"cert:orders", participant, {"orders-db"}, {"stock-*"}};
  EXPECT_TRUE(grant.may_serve("orders-db"));
  EXPECT_FALSE(grant.may_serve("orders-db2"));
  EXPECT_FALSE(grant.may_serve("stock-1"));
  EXPECT_TRUE(grant.may_use("stock-1"));
  EXPECT_TRUE(grant.may_use("orders-db"));
  EXPECT_FALSE(grant.may_use("stock"));
  grant.roles = initiator;
  EXPECT_FALSE(grant.may_serve("orders-db"));
}

TEST(Grant, SagaAndSignalRightsNeedTheirPrefix) {
  const auto serving = [](const char* pattern) { return Grant{"cert:a", participant, {pattern}}; };
  for (const char* pattern : {"*", "saga:*", "saga:order"})
    EXPECT_TRUE(serving(pattern).may_serve("saga:order")) << pattern;
  for (const char* pattern : {"*", "signal:*", "signal:order/*"})
    EXPECT_TRUE(serving(pattern).may_use("signal:order/approval")) << pattern;
  for (const char* pattern : {"s*", "saga*", "signal*"}) {
    EXPECT_FALSE(serving(pattern).may_serve("saga:order")) << pattern;
    EXPECT_FALSE(serving(pattern).may_use("signal:order/approval")) << pattern;
  }
}

TEST(Grant, HoldNeedsItsPrefix) {
  const auto using_only = [](const char* pattern) { return Grant{"cert:a", participant, {}, {pattern}}; };
  for (const char* pattern : {"*", "hold:*", "hold:orders-db"})
    EXPECT_TRUE(using_only(pattern).may_use("hold:orders-db")) << pattern;
  for (const char* pattern : {"h*", "hold*", "orders-db"})
    EXPECT_FALSE(using_only(pattern).may_use("hold:orders-db")) << pattern;
}

TEST(Grant, NamedServiceNeedsItsOwnPattern) {
  const auto may_charge = [](const char* pattern) {
    return Grant{"cert:a", initiator, {}, {pattern}}.may_call("POST service://payments/charges/{$.input.id}");
  };
  for (const char* pattern : {"service://payments/*", "service://payments/charges/*"})
    EXPECT_TRUE(may_charge(pattern)) << pattern;
  for (const char* pattern :
       {"payments", "payments/*", "s*", "http://payments/*", "service://payments/refunds/*"})
    EXPECT_FALSE(may_charge(pattern)) << pattern;
}

TEST(Grant, MatchesTheUrlOfAnHttpStep) {
  const Grant grant{"cert:trips", initiator, {"*"}, {"h*", "http://flights/api/*"}};
  EXPECT_TRUE(grant.may_call("hotels/book"));
  EXPECT_TRUE(grant.may_call("POST http://flights/api/book?range=1..2"));
  EXPECT_TRUE(grant.may_call("http://flights/api/book"));
  for (const char* call : {"POST http://bank/pay", "POST http://flights/api/../admin",
                           "POST http://flights/api/%2E%2e/admin", "POST http://bank/ http://flights/api/"})
    EXPECT_FALSE(grant.may_call(call)) << call;
  EXPECT_TRUE((Grant{"cert:a", initiator, {}, {"*"}}).may_call("POST http://bank/pay"));
}

TEST(Grant, FindsSharedNamesBetweenPatterns) {
  const auto shares = [](const char* served, const char* used) {
    return Grant{"cert:p", participant, {served}}.serves_any_of({"cert:i", initiator, {}, {used}});
  };
  EXPECT_TRUE(shares("stock-1", "stock-*"));
  EXPECT_TRUE(shares("stock-*", "stock-1"));
  EXPECT_TRUE(shares("s*", "stock-*"));
  EXPECT_FALSE(shares("stock-1", "stock-2"));
  EXPECT_FALSE(shares("stock-*", "stock"));
}

TEST(Grant, KeepsSessionsUnlessNarrowed) {
  const Grant earlier{"cert:a", participant | bit(Role::viewer), {"stock-1"}, {"x"}};
  EXPECT_TRUE((Grant{"cert:a", participant, {"stock-*"}}).keeps_sessions_of(earlier));
  EXPECT_FALSE((Grant{"cert:a", participant, {"stock-2"}}).keeps_sessions_of(earlier));
  EXPECT_FALSE((Grant{"cert:a", initiator, {"stock-1"}}).keeps_sessions_of(earlier));
}

TEST(Grant, ValidatesPrincipalsAndPatterns) {
  for (const char* text : {"cert:a", "token:ci"}) EXPECT_TRUE(is_principal(text)) << text;
  for (const char* text : {"anonymous", "cert:", "orders", "cert:a\n"})
    EXPECT_FALSE(is_principal(text)) << text;
  for (const char* text : {"*", "a", "a*"}) EXPECT_TRUE(is_pattern(text)) << text;
  for (const char* text : {"", "*a", "a**"}) EXPECT_FALSE(is_pattern(text)) << text;
}

TEST(AccessTable, ReplacesGrantsButNotTokens) {
  AccessTable table;
  EXPECT_TRUE(table.apply(Grant{"cert:a", participant}));
  EXPECT_TRUE(table.apply(Grant{"cert:a", initiator}));
  EXPECT_EQ(table.find_grant("cert:a")->roles, initiator);
  EXPECT_TRUE(table.apply(Token{"1", "token:a", "first"}));
  EXPECT_FALSE(table.apply(Token{"1", "token:b", "second"}));
  EXPECT_EQ(table.find_token("1")->hash, "first");
  for (const Record& removal : {Record(RemoveGrant{"cert:a"}), Record(RevokeToken{"1"})}) {
    EXPECT_TRUE(table.apply(removal));
    EXPECT_FALSE(table.apply(removal));
  }
  EXPECT_EQ(table.find_grant("cert:a"), nullptr);
  EXPECT_EQ(table.find_token("1"), nullptr);
}

TEST(AccessTable, AcceptsOnlyReplacementsWhenFull) {
  AccessTable table;
  for (std::size_t i = 0; i <= AccessTable::max_entries; ++i) {
    ASSERT_EQ(table.apply(Grant{std::to_string(i)}), i < AccessTable::max_entries);
    ASSERT_EQ(table.apply(Token{std::to_string(i), "token:a", "hash"}), i < AccessTable::max_entries);
  }
  EXPECT_TRUE(table.apply(Grant{"0", initiator}));
}

}  // namespace
}  // namespace vow::access
