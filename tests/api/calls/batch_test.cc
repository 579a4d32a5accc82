// Tests that a batch is decoded within its allowance, and executed one request at a time.
#include <gmock/gmock.h>
#include <thrift/protocol/TBinaryProtocol.h>
#include <thrift/transport/TBufferTransports.h>

#include "coordinator/api/calls/burst.h"
#include "tests/api/http/fake_coordinator.h"
#include "thrift/gen/client/Coordinator.h"

namespace vow::api {
namespace {

namespace protocol = apache::thrift::protocol;
using ::testing::HasSubstr;

// The encoded arguments of a `commits` call.
class CommitBatch {
 public:
  explicit CommitBatch(std::uint32_t requests) {
    bytes_.writeFieldBegin("request", protocol::T_LIST, 1);
    bytes_.writeListBegin(protocol::T_STRUCT, requests);
  }

  void add(const wire::CommitRequest& request) { request.write(&bytes_); }
  // Adds a request whose votes take one byte each.
  void add_empty_votes(std::uint32_t votes) {
    bytes_.writeFieldBegin("votes", protocol::T_LIST, 9);
    bytes_.writeListBegin(protocol::T_STRUCT, votes);
    const std::vector<std::uint8_t> ends(votes + 1, protocol::T_STOP);
    buffer_->write(ends.data(), votes + 1);
  }
  std::shared_ptr<Call> decode(bool is_denied = false) {
    bytes_.writeFieldStop();
    auto call = all_calls().at("commits").from_thrift(bytes_, buffer_->available_read(), is_denied);
    EXPECT_EQ(buffer_->available_read(), 0u);
    return call;
  }

 private:
  std::shared_ptr<apache::thrift::transport::TMemoryBuffer> buffer_ =
      std::make_shared<apache::thrift::transport::TMemoryBuffer>();
  protocol::TBinaryProtocol bytes_{buffer_};
};

wire::CommitRequest minimal_commit() {
  wire::CommitRequest request;
  request.xid = to_string(http::FakeCoordinator::some_xid());
  return request;
}

TEST(Batch, ListsShareOneAllowance) {
  CommitBatch batch(41);
  batch.add(minimal_commit());
  for (int i = 0; i < 40; ++i) batch.add_empty_votes(10'000);

  const auto call = batch.decode();
  EXPECT_LT(call->request_bytes, 10u << 20);
  ASSERT_TRUE(call->is_complete()) << "the valid request is rejected too";
  EXPECT_THAT(call->error(0)->message, HasSubstr("send smaller batches"));
  EXPECT_THAT(call->error(40)->message, HasSubstr("send smaller batches"));
}

TEST(Batch, RequestsOfDeniedCallerAreNotDecoded) {
  CommitBatch batch(2);
  for (int i = 0; i < 2; ++i) batch.add_empty_votes(10'000);

  const auto call = batch.decode(/*is_denied=*/true);
  EXPECT_EQ(call->size(), 2u);
  EXPECT_EQ(call->request_bytes, 0u);
  EXPECT_EQ(call->error(1)->code, wire::ErrorCode::forbidden);
}

// Short labels and preparations are the valid elements that grow most when they are decoded.
TEST(Batch, DensestValidRequestsFitAllowance) {
  wire::CommitRequest request = minimal_commit();
  request.__set_labels(std::vector<std::string>(16, "a=b"));
  wire::Preparation preparation;
  preparation.branch = "a";
  preparation.nonce = 1;
  request.preparations.assign(11, preparation);

  CommitBatch batch(10'000);
  for (int i = 0; i < 10'000; ++i) batch.add(request);
  EXPECT_EQ(batch.decode()->error(9'999), nullptr);
}

struct SteppedLoop final : services::Loop {
  bool post(std::function<void(services::Coordinator&)>) override { return false; }
  bool post_steps(const node::TaskOrigin& origin, Step step) override {
    origins.push_back(origin);
    tasks.push_back(std::move(step));
    return true;
  }
  void on_iteration_end(std::function<void()>) override {}

  std::vector<node::TaskOrigin> origins;
  std::vector<Step> tasks;
};

TEST(Batch, BurstExecutesOneRequestInEachStepForEachConnection) {
  std::vector<std::shared_ptr<services::Caller>> callers;  // by connection
  for (const char* address : {"a:1", "b:1", "a:2"})
    callers.push_back(std::make_shared<services::Caller>(services::Caller{.address = address}));

  std::vector<std::shared_ptr<Call>> burst;
  for (const std::uint32_t connection : {0u, 0u, 1u, 2u}) {
    CommitBatch batch(3);
    batch.add(minimal_commit());
    batch.add(minimal_commit());
    batch.add({});  // invalid, so it takes no step
    burst.push_back(batch.decode());
    burst.back()->id.connection = connection;
    burst.back()->context.caller = callers[connection];
  }

  SteppedLoop loop;
  std::vector<std::string> completed;
  const auto make_callback = [&](const std::shared_ptr<Call>& call) {
    return [&completed, address = call->context.caller->address] { completed.push_back(address); };
  };
  EXPECT_TRUE(post_burst(loop, std::move(burst), make_callback).empty());
  ASSERT_EQ(loop.tasks.size(), 3u);
  EXPECT_NE(loop.origins[0].client, loop.origins[1].client);
  EXPECT_EQ(loop.origins[0].client, loop.origins[2].client);
  EXPECT_NE(loop.origins[0].connection, loop.origins[2].connection);

  http::FakeCoordinator coordinator;
  for (std::size_t step = 1; step <= 4; ++step) {
    EXPECT_EQ(loop.tasks[0](coordinator).is_finished, step == 4);
    EXPECT_EQ(completed.size(), step / 2);
  }
  EXPECT_THAT(completed, ::testing::ElementsAre("a:1", "a:1"));
}

}  // namespace
}  // namespace vow::api
