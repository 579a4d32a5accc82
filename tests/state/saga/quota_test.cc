#include "coordinator/state/saga/quota.h"

#include <gmock/gmock.h>

namespace vow::sagas {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class SagaQuotaTest : public ::testing::Test {
 protected:
  Definition make_saga(const std::string& call, std::size_t bytes = 1'000) const {
    Definition definition;
    definition.name = "trip";
    definition.principal = principal_;
    definition.input = std::string(bytes, 'x');
    definition.steps.emplace_back().name = "first";
    definition.steps.back().call = call;
    return definition;
  }
  static txn::Xid client_xid(std::uint32_t client, std::uint32_t sequence = 0) {
    return {.cluster_id = 1,
            .epoch = 1,
            .term = 1,
            .timeout_s = 1,
            .begin_ms = 1,
            .session = client,
            .sequence = sequence};
  }
  // Starts sagas until one is rejected or `limit` is reached, and returns their number.
  int begin(const std::string& call, std::uint32_t client, int limit = 1'000) {
    int started = 0;
    for (; started < limit && !quota_.rejects({make_saga(call)}, client_xid(client), sagas_); ++started) {
      (void)sagas_.apply(StartSaga{{client_xid(client, ++sequence_), 0}, make_saga(call), 1}, Term(1));
      quota_.scan(sagas_);
    }
    return started;
  }

  std::string principal_;
  const std::size_t max_bytes = 94 * make_saga("hotels/book").memory_bytes();
  SagaTable sagas_;
  Quota quota_{max_bytes};
  std::uint32_t sequence_ = 0;
};

TEST_F(SagaQuotaTest, UnavailableServiceLeavesCapacity) {
  const int stuck = begin("hotels/book", 1, 40) + begin("hotels/book", 2, 40);
  EXPECT_NEAR(stuck, 47, 3) << "half of the capacity";
  EXPECT_THAT(quota_.take_warnings(), ElementsAre(HasSubstr("sagas waiting for hotels use")));
  EXPECT_TRUE(quota_.rejects({make_saga("hotels/book")}, client_xid(3), sagas_));
  EXPECT_THAT(quota_.take_warnings(), IsEmpty()) << "the warning is issued once";
  EXPECT_GT(begin("POST http://flights:80/book", 3), 15);
  EXPECT_THAT(quota_.by_service(), ElementsAre(::testing::Key("flights:80"), ::testing::Key("hotels")));
}

TEST_F(SagaQuotaTest, ClientLeavesCapacity) {
  int started = 0;
  for (const char* service : {"a/x", "b/x", "c/x", "d/x"}) started += begin(service, 1, 20);
  EXPECT_NEAR(started, 47, 3);
  EXPECT_GT(begin("e/x", 2), 15);
}

TEST_F(SagaQuotaTest, PrincipalLeavesCapacity) {
  principal_ = "cert:greedy";
  int started = 0;
  for (std::uint32_t client = 1; client < 10; ++client)
    started += begin(std::to_string(client) + "/x", client, 10);
  EXPECT_NEAR(started, 47, 3);
  EXPECT_TRUE(quota_.is_full(sagas_, principal_));
  principal_ = "cert:modest";
  EXPECT_GT(begin("e/x", 10), 15);
}

TEST_F(SagaQuotaTest, ServiceIsCountedForEachPrincipal) {
  principal_ = "cert:greedy";
  EXPECT_NEAR(begin("hotels/a", 1), 31, 3) << "a third of the capacity";
  EXPECT_GT(begin("flights/book", 1), 5);
  principal_ = "cert:modest";
  EXPECT_GT(begin("hotels/b", 2), 10);
}

TEST_F(SagaQuotaTest, OutputsAreLimitedExceptInAFewSagas) {
  principal_ = "cert:greedy";
  Definition two_steps = make_saga("hotels/book");
  two_steps.steps.push_back(two_steps.steps.front());
  const auto id = [](std::uint32_t sequence) { return SagaId{client_xid(1, sequence), 0}; };
  for (std::uint32_t i = 0; i < 20; ++i) (void)sagas_.apply(StartSaga{id(i), two_steps, 1}, Term(1));
  const std::size_t large = (max_bytes - sagas_.bytes()) * 4 / 5;
  std::uint32_t admitted = 0;
  while (admitted < 19 && quota_.admit_output(id(admitted), large, sagas_)) ++admitted;
  EXPECT_EQ(admitted, 4 + Quota::max_exempt_sagas)
      << "three times the free capacity, because none has been applied";
  EXPECT_TRUE(quota_.admit_output(id(19), 10, sagas_));
  EXPECT_TRUE(quota_.admit_output(id(4), large, sagas_));

  EXPECT_FALSE(quota_.admit_output(id(4), large, sagas_, Quota::Pressure::exceeded));
  (void)sagas_.apply(CompleteStep{id(4), 0, ""}, Term(1));
  EXPECT_FALSE(quota_.admit_output(id(19), large, sagas_));
  (void)sagas_.apply(CompleteStep{id(4), 1, ""}, Term(1));
  EXPECT_TRUE(quota_.admit_output(id(19), large, sagas_));
}

TEST_F(SagaQuotaTest, AnonymousOutputsAreLimitedByTheStateQuota) {
  Definition two_steps = make_saga("hotels/book");
  two_steps.steps.push_back(two_steps.steps.front());
  for (std::uint32_t i = 0; i <= Quota::max_exempt_sagas; ++i) {
    const SagaId id{client_xid(1, i), 0};
    (void)sagas_.apply(StartSaga{id, two_steps, 1}, Term(1));
    EXPECT_TRUE(quota_.admit_output(id, 160'000, sagas_));
    EXPECT_EQ(quota_.admit_output(id, 1'000, sagas_, Quota::Pressure::full), i < Quota::max_exempt_sagas);
  }
}

TEST_F(SagaQuotaTest, WaitingSagasLoseTheirExemption) {
  const auto id = [](std::uint32_t sequence) { return SagaId{client_xid(1, sequence), 0}; };
  const auto admits = [&](std::uint32_t sequence) {
    return quota_.admit_output(id(sequence), 1'000, sagas_, Quota::Pressure::full);
  };
  Definition approval = make_saga("hotels/book");
  Step& wait = approval.steps.emplace_back();
  wait.name = wait.signal = "approval";
  wait.kind = StepKind::wait_for;
  wait.dependencies = {0};
  for (std::uint32_t i = 0; i <= Quota::max_exempt_sagas; ++i) {
    (void)sagas_.apply(StartSaga{id(i), approval, 1}, Term(1));
    EXPECT_EQ(admits(i), i < Quota::max_exempt_sagas);
  }
  (void)sagas_.apply(CompleteStep{id(0), 0, ""}, Term(1));
  EXPECT_TRUE(admits(Quota::max_exempt_sagas));
}

TEST_F(SagaQuotaTest, RotatingExemptionsAreLimitedInBytes) {
  principal_ = "cert:greedy";
  Definition waiting = make_saga("");
  waiting.steps[0].kind = StepKind::wait_for;
  waiting.steps[0].signal = "first";
  Step& second = waiting.steps.emplace_back();
  second.name = second.signal = "second";
  second.kind = StepKind::wait_for;
  second.dependencies = {0};

  const std::string body = '"' + std::string(60'000, 'x') + '"';
  std::uint32_t admitted = 0;
  for (; admitted < 400; ++admitted) {
    const SagaId id{client_xid(1, admitted), 0};
    (void)sagas_.apply(StartSaga{id, waiting, 1}, Term(1));
    if (!quota_.admit_output(id, body.size(), sagas_)) break;
    (void)sagas_.apply(SignalSaga{id, "second", body, 1}, Term(1));
    quota_.scan(sagas_);
  }
  EXPECT_GT(admitted, Quota::max_exempt_sagas);
  EXPECT_LT(sagas_.bytes(), 2 * max_bytes + Quota::max_exempt_sagas * Saga::max_received_bytes);
}

TEST_F(SagaQuotaTest, TableIsNotScannedWhileItHardlyChanges) {
  const auto start = [&](const std::string& call) {
    (void)sagas_.apply(StartSaga{{client_xid(1, ++sequence_), 0}, make_saga(call), 1}, Term(1));
  };
  for (int i = 0; i < 200; ++i) start("hotels/book");
  quota_.scan(sagas_);
  start("cars/book");
  for (int i = 0; i < 500; ++i) quota_.scan(sagas_);
  EXPECT_THAT(quota_.by_service(), ElementsAre(::testing::Key("hotels")));
  for (int i = 0; i < 500; ++i) quota_.scan(sagas_);
  EXPECT_THAT(quota_.by_service(), ElementsAre(::testing::Key("cars"), ::testing::Key("hotels")));
}

TEST_F(SagaQuotaTest, FinishedSagasFreeCapacity) {
  const int before = begin("hotels/book", 1);
  for (std::uint32_t index = 1; index <= sequence_; ++index)
    (void)sagas_.apply(CompleteStep{{client_xid(1, index), 0}, 0, ""}, Term(1));
  quota_.scan(sagas_);
  EXPECT_EQ(begin("hotels/book", 1), before);
}

}  // namespace
}  // namespace vow::sagas
