// The audit and the recovery report what only a newer release knows. Only a scripted node can send such values.
#include <filesystem>
#include <sstream>

#include "cli/databases/audit/lost_work.h"
#include "cli/recovery/collect.h"
#include "cli/recovery/old_history.h"
#include "coordinator/api/calls/json.h"
#include "coordinator/history/entries.h"
#include "coordinator/history/files.h"
#include "coordinator/server/supported_version.h"
#include "storage/disk/posix_disk.h"
#include "tests/cli/commands/fixture.h"
#include "tests/support/temporary_directory.h"

namespace vow::cli {
namespace {

class NewerRelease : public Subcommands {
 protected:
  NewerRelease() { set_cluster_version(server::supported_version()); }

  void set_cluster_version(std::uint32_t version) {
    wire::VersionInfo info;
    info.cluster_version = version;
    node_.set_response("GET", "/v1/cluster/versions", api::to_json(info));
  }
  // Responds with `body` whenever an earlier request to this path is repeated.
  void respond_to_repeats(const std::string& prefix, const std::string& body) {
    for (const RecordedRequest& request : node_.requests()) {
      if (request.path.starts_with(prefix)) node_.set_response("GET", request.path, body);
    }
  }
  LostWork audit_history(const wire::SearchHistoryResponse& page) {
    const LostWorkOptions options{.since_ms = 1, .max_violations = 10};
    static_cast<void>(find_lost_work(context_, {}, options));
    respond_to_repeats("/v1/history", api::to_json(page));
    return find_lost_work(context_, {}, options);
  }
  static wire::SearchHistoryResponse saga_with_step(const std::string& state) {
    wire::SearchHistoryResponse page;
    wire::SagaInfo& saga = page.sagas.emplace_back();
    saga.saga = known_xid;
    saga.state = "completed";
    saga.steps.emplace_back().state = state;
    return page;
  }
  static void expect_inconclusive(const LostWork& result, const std::string& cause) {
    EXPECT_FALSE(result.is_conclusive);
    EXPECT_THAT(result.unchecked, ::testing::Contains(HasSubstr(cause)));
  }

  static constexpr const char* known_xid = "0000000000001000000000000000000000000001";
  std::ostringstream output_;
  const Context context_{output_, output_, {{"VOW_ENDPOINTS", "http://" + node_.address()}}};
};

TEST_F(NewerRelease, AuditReportsAnUnknownStepState) {
  EXPECT_TRUE(audit_history(saga_with_step("skipped")).is_conclusive);
  expect_inconclusive(audit_history(saga_with_step("archived")), "step state 'archived'");
}

TEST_F(NewerRelease, AuditReportsAnUnknownProtocol) {
  wire::SearchHistoryResponse page;
  wire::TransactionInfo& transaction = page.transactions.emplace_back();
  transaction.xid = known_xid;
  transaction.state = "committed";
  wire::BranchInfo& branch = transaction.branches.emplace_back();
  branch.resource = "orders-db";
  branch.protocol = "new";

  expect_inconclusive(audit_history(page), "branch protocol 'new'");
}

TEST_F(NewerRelease, AuditReportsANewerClusterVersion) {
  set_cluster_version(server::supported_version() + 1);
  expect_inconclusive(audit_history({}), "work with the cluster version");
}

TEST_F(NewerRelease, RecoveryRejectsAnUnknownTransactionState) {
  const auto list_frozen = [&] { return frozen_transactions(context_.client()); };
  EXPECT_THROW(list_frozen(), CommandFailed);  // nothing is scripted yet

  wire::ListTransactionsResponse page;
  page.transactions.resize(2);
  page.transactions[0].state = "open";
  page.transactions[1].state = "in_doubt";
  page.transactions[1].xid = known_xid;
  respond_to_repeats("/v1/transactions", api::to_json(page));
  EXPECT_THAT(list_frozen(), ::testing::ElementsAre(known_xid));

  page.transactions[0].state = "parked";
  respond_to_repeats("/v1/transactions", api::to_json(page));
  EXPECT_THAT(list_frozen, ::testing::ThrowsMessage<CommandFailed>(HasSubstr("parked")));
}

TEST_F(NewerRelease, RecoveryReportsAnUnknownEntryInAnOldHistory) {
  const testing::TemporaryDirectory data(testing::TemporaryDirectory::Location::memory);
  std::filesystem::create_directory(data.path() + "/history");
  {
    const auto disk = storage::PosixDisk::open_directory(data.path() + "/history");
    ASSERT_TRUE(disk.ok());
    auto series = history::FileSeries::open(**disk, {.name = "commits", .max_bytes = 1u << 30});
    ASSERT_TRUE(series.ok());

    const std::uint64_t begin_ms = txn::parse_xid(known_xid).value().begin_ms;
    history::Block block{.applied = Index(1), .first_ms = begin_ms, .last_ms = begin_ms, .entries = {}};
    history::append(block.entries, {static_cast<history::Kind>(200), begin_ms, "newer"});
    ASSERT_TRUE(series->append(block).ok());
  }

  Evidence evidence{.transactions = {{known_xid, {}}}};
  search_old_history(data.path(), evidence);
  EXPECT_THAT(evidence.notes, ::testing::ElementsAre(HasSubstr("this release cannot read (1)")));
}

}  // namespace
}  // namespace vow::cli
