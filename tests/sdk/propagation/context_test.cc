// Tests parsing of the propagation headers, which are untrusted input.
#include "participant-sdk/cpp/propagation/context.h"

#include <gtest/gtest.h>

#include "common/base/random.h"
#include "common/types/branch.h"
#include "common/types/xid.h"

namespace vow::sdk {
namespace {

const std::string xid =
    txn::to_string(txn::Xid{.cluster_id = 7, .epoch = 1, .term = 2, .timeout_s = 60, .sequence = 9});

std::optional<Context> context_in(const headers& request) {
  const auto context = find_context(request);
  return context ? std::optional(*context) : std::nullopt;
}

TEST(Context, RoundTrips) {
  for (const Path path : {root_path, call_path(root_path, 1), ~Path{0}}) {
    const Context context{xid, path};
    EXPECT_EQ(parse_context(encode(context)), context);
  }
  EXPECT_EQ(encode(Context{xid, 0xab}), "1." + xid + ".00000000000000ab");
}

TEST(Context, RoundTripsArbitraryResourceNames) {
  using Names = std::vector<std::string>;
  for (const Names& names : {Names{}, Names{"orders-db"}, Names{"orders-db", "a,b.c%2", "Größe"}}) {
    const Context context{xid, 1, 1'700'000'000'000, names};
    EXPECT_EQ(parse_context(encode(context)), context);
  }
  const std::string valid = encode(Context{xid, 1});
  for (const char* text :
       {".", ".x.a", ".1", ".1.a,", ".1.,a", ".1.%", ".1.%4", ".1.%zz", ".99999999999999999999.a"})
    EXPECT_EQ(parse_context(valid + text), std::nullopt) << text;
  EXPECT_EQ(parse_context(valid + ".1." + std::string(65, 'a')), std::nullopt);
}

TEST(Context, HeaderNameIsCaseInsensitive) {
  EXPECT_NE(find_header({{"@AZ[az", "value"}}, "@az[az"), nullptr);
  EXPECT_EQ(context_in({{"Vow-Context", encode(Context{xid, 1})}}), (Context{xid, 1}));
  EXPECT_EQ(context_in({{"vow-contexts", encode(Context{xid, 1})}}), std::nullopt);
}

TEST(Context, IsFoundAmongOtherHeaders) {
  EXPECT_EQ(context_in({{"accept", "*/*"}, {"vow-context", encode(Context{xid, 1})}, {"x-id", "7"}}),
            (Context{xid, 1}));
}

TEST(Context, SeataHeaderNamesARegisteredTransaction) {
  txn::Xid parts = *txn::parse_xid(xid);
  parts.session = txn::Xid::registered_bit;
  const std::string joined = txn::to_string(parts);
  EXPECT_EQ(context_in({{"TX_XID", joined}}), (Context{joined, root_path}));
  EXPECT_EQ(context_in({{"tx_xid", joined}, {"vow-context", ""}}), (Context{joined, root_path}));
  EXPECT_EQ(context_in({{"TX-XID", joined + ", " + joined}, {"tx_xid", ""}}), (Context{joined, root_path}));
  EXPECT_EQ(context_in({{"TX_XID", joined}, {"vow-context", encode(Context{joined, 1})}}),
            (Context{joined, 1}));

  EXPECT_EQ(find_context({{"TX_XID", joined}, {"vow-context", "2"}}).error(), ContextError::invalid);
  EXPECT_EQ(find_context({{"TX_XID", xid}}).error(), ContextError::unregistered_xid);
  EXPECT_EQ(find_context({{"TX_XID", "10.0.0.1:8091:4711"}}).error(), ContextError::unregistered_xid);
  EXPECT_EQ(find_context({{"TX_XID", joined}, {"vow-context", encode(Context{xid, 1})}}).error(),
            ContextError::conflicting_xids);
  EXPECT_EQ(find_context({{"TX_XID", joined}, {"TX-XID", xid}}).error(), ContextError::conflicting_xids);
}

TEST(Context, EnforcesLimits) {
  const Context largest{xid, 1, txn::Xid::max_begin_ms, std::vector(max_resources, std::string(64, 'a'))};
  EXPECT_EQ(parse_context(encode(largest)), largest);
  EXPECT_EQ(parse_context(encode(largest) + ",b"), std::nullopt);
  Context oversized = largest;
  oversized.held_resources.emplace_back("b");
  EXPECT_EQ(encode(oversized), encode(largest)) << "encode() must truncate to what the parser accepts";
  ++oversized.start_time_ms;
  EXPECT_EQ(parse_context(encode(oversized)), std::nullopt);
}

TEST(Context, RejectsOtherVersionOrFormat) {
  const std::string valid = encode(Context{xid, 1});
  EXPECT_EQ(parse_context("2" + valid.substr(1)), std::nullopt);
  EXPECT_EQ(parse_context(valid + "0"), std::nullopt);
  for (std::size_t size = 0; size < valid.size(); ++size)
    EXPECT_EQ(parse_context(valid.substr(0, size)), std::nullopt);
}

TEST(Branches, RoundTrip) {
  for (std::size_t count = 0; count < 5; ++count) {
    std::vector<preparation> branches;
    for (std::size_t i = 0; i < count; ++i)
      branches.push_back({xid, "b" + std::to_string(i), txn::max_nonce - i});
    EXPECT_EQ(parse_branches(encode(branches), xid), branches);
  }
}

TEST(Branches, AreLimitedToOneThousand) {
  const std::vector<preparation> largest(1'000, {xid, "b", 1});
  EXPECT_EQ(parse_branches(encode(largest), xid), largest);
  EXPECT_EQ(parse_branches(encode(largest) + ",1.b.1", xid), std::nullopt);
}

TEST(Branches, AllowZeroNonceForSharedBranch) {
  EXPECT_EQ(parse_branches("1.b.0", xid), (std::vector<preparation>{{xid, "b", 0}}));
}

TEST(Branches, RejectMalformedInput) {
  for (const char* text : {"", "2", "1.", "1.b", "1.b.", "1.b.x", "1.B.1", "1.b.1,", ",1.b.1",
                           "1.b.1099511627776", "1.b.-1", "1.toolongname.1", "1.b.1 ", "1.b.1,1"}) {
    EXPECT_EQ(parse_branches(text, xid), std::nullopt) << text;
  }
}

TEST(Branches, ParsersSurviveCorruptInput) {
  Random random(1);
  const std::string branches = encode(std::vector<preparation>{{xid, "a", 1}, {xid, "b", 2}});
  for (int i = 0; i < 20'000; ++i) {
    std::string text = random.chance(0.5) ? branches : encode(Context{xid, 77});
    for (std::uint64_t n = random.between(1, 3); n > 0; --n)
      text[random.below(text.size())] = static_cast<char>(random.below(256));
    (void)parse_branches(text, xid);
    if (const auto context = parse_context(text)) {
      EXPECT_EQ(encode(*context).size(), text.size());
    }
  }
}

}  // namespace
}  // namespace vow::sdk
