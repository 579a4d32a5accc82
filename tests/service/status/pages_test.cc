// Tests that lists and views are bounded in size, and that cursors continue where a page has ended.
#include "tests/service/saga/fixture.h"

namespace vow::services {
namespace {

class PagesTest : public SagaServiceTest {
 protected:
  // Starts a saga whose steps each have an output of 60 KB. It finishes unless it `waits`.
  sagas::SagaId start_large_saga(int steps, bool waits) {
    std::string list;
    for (int i = 0; i < steps; ++i) {
      list +=
          fmt::format(R"({{"name": "s{}", "call": "POST http://a/b", "compensate": "POST http://a/c"}},)", i);
    }
    list += waits ? R"({"name": "wait", "wait_for": "never"})" : R"({"name": "pause", "sleep": "1ms"})";
    const sagas::SagaId id = start(list);

    for (int i = 0; i < steps; ++i) {
      node.advance(50);
      const auto finish = requests.back().second;
      finish({.status = 200, .body = '"' + std::string(60'000, 'x') + '"'});
      node.turn();
    }
    node.advance(200);
    return id;
  }
};

TEST_F(PagesTest, SagaViewOmitsOutputsBeyondItsBudget) {
  const wire::SagaInfo info = show(start_large_saga(10, /*waits=*/true));
  EXPECT_LT(encoded_bytes(info), 520u << 10);
  EXPECT_EQ(info.steps.at(7).output.size(), 60'002u);
  EXPECT_FALSE(info.steps.at(7).output_omitted);
  EXPECT_EQ(info.steps.at(8).output, "");
  EXPECT_TRUE(info.steps.at(8).output_omitted);
}

TEST_F(PagesTest, LargeSagasAreListedInShorterPages) {
  std::vector<std::string> expected;
  for (int i = 0; i < 3; ++i) expected.push_back(to_string(start_large_saga(6, /*waits=*/true)));
  for (int i = 0; i < 3; ++i)
    expected.insert(expected.begin() + 3, to_string(start_large_saga(6, /*waits=*/false)));

  std::vector<std::string> listed;
  SagaFilter filter;
  for (const bool is_last : {false, false, true}) {
    const Page<SagaInfo> page = coordinator().status().list_sagas(filter);
    EXPECT_EQ(page.size(), 2u);
    for (const SagaInfo& saga : page) listed.push_back(saga.saga);
    ASSERT_EQ(page.next.empty(), is_last);

    const Cursor cursor = parse_cursor(page.next);
    filter.section = cursor.section;
    filter.after = sagas::parse_saga_id(cursor.id).value_or(sagas::SagaId());
  }
  EXPECT_EQ(listed, expected);
}

TEST_F(PagesTest, CursorLeadsThroughOpenRolledBackAndFinishedTransactions) {
  for (int i = 0; i < 3; ++i) {
    roll_back(begin());
    coordinator().transactions().commit({begin(), {}, 0, {*sagas::parse_definition(R"("trip")")}},
                                        [](const txn::Response&) {});
    (void)begin_with_votes();
    node.turn();
  }
  TransactionFilter filter;
  const Page<TransactionInfo> whole = coordinator().status().list_transactions(filter);
  ASSERT_EQ(whole.size(), 9u);
  EXPECT_EQ(whole.next, "");

  filter.max_bytes = 1;
  for (const TransactionInfo& expected : whole) {
    const Page<TransactionInfo> page = coordinator().status().list_transactions(filter);
    ASSERT_EQ(page.size(), 1u);
    EXPECT_EQ(page.front().xid, expected.xid);
    EXPECT_EQ(page.next.empty(), expected.xid == whole.back().xid);

    const Cursor cursor = parse_cursor(page.next);
    filter.section = cursor.section;
    filter.after = txn::parse_xid(cursor.id).value_or(txn::Xid());
  }
}

}  // namespace
}  // namespace vow::services
