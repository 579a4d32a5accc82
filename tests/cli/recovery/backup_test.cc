// `vow backup` with real nodes.
#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>

#include "tests/cli/cluster_fixture.h"
#include "tests/cli/json_view.h"
#include "tests/cli/terminal.h"
#include "tests/support/eventually.h"
#include "tests/support/read_file.h"
#include "tests/support/retrying.h"

#include "vow/client.h"

namespace vow::cli {
namespace {

namespace fs = std::filesystem;
using ::testing::HasSubstr;

class Backups : public ::testing::Test {
 protected:
  [[nodiscard]] std::string path(const std::string& name) const { return directory_.path() + "/" + name; }
  static CliResult run_at(const std::string& address, const std::vector<std::string>& words) {
    return run_vow(words, {{"VOW_ENDPOINTS", address}});
  }
  static CliResult restore(const std::string& from, const std::string& to,
                           std::vector<std::string> more = {}) {
    more.insert(more.begin(), {"backup", "restore", "--from", from, "--node.data", to, "--reason", "test"});
    return run_vow(more);
  }

  const vow::testing::TemporaryDirectory directory_{vow::testing::TemporaryDirectory::Location::memory};
};

TEST_F(Backups, RestoresTheStateAtTheTimeOfTheBackup) {
  TestCluster cluster;
  // Enough state for several downloaded parts.
  std::vector<preparation> kept;
  for (int i = 0; i < 100; ++i) {
    kept = {cluster.new_preparation()};
    for (int branch = 0; branch < 200; ++branch)
      kept.push_back(cluster.sibling(kept[0], "branch" + std::to_string(branch)));
    cluster.commit(kept);
  }
  const CliResult saved = run_at(cluster.address(), {"backup", "save", path("backup")});
  ASSERT_EQ(saved.exit, Exit::ok) << saved.err;
  EXPECT_GT(fs::file_size(path("backup")), limits::snapshot_chunk_bytes);
  EXPECT_EQ(fs::status(path("backup")).permissions(), fs::perms::owner_read | fs::perms::owner_write);
  EXPECT_THAT(run_vow({"backup", "verify", path("backup")}).out,
              HasSubstr("Decisions: 100 (100 unfinished)"));
  const preparation lost = cluster.new_preparation();
  cluster.commit({lost});

  cluster.replace_data([&](const std::string& data, const std::string& peer) {
    const CliResult restored = restore(path("backup"), data, {"--peer.listen", peer});
    EXPECT_EQ(restored.exit, Exit::ok) << restored.err;
  });

  // The command line needs the node's HTTP address, which the new leader replicates while it resumes.
  ASSERT_TRUE(
      eventually([&] { return !run_at(cluster.address(), {"tx", "show", kept[0].xid}).out.empty(); }));
  EXPECT_THAT(run_at(cluster.address(), {"tx", "show", kept[0].xid}).out, HasSubstr("committing"));
  EXPECT_THAT(run_at(cluster.address(), {"tx", "show", lost.xid}).out, HasSubstr("history_lost"));
  const CliResult status = run_at(cluster.address(), {"recover", "status"});
  EXPECT_EQ(status.exit, Exit::degraded);
  EXPECT_THAT(status.out, HasSubstr("is in recovery mode"));
  EXPECT_THAT(run_at(cluster.address(), {"recover", "status", "-o", "json"}).out,
              HasSubstr("unserved-branch7"))
      << "the resources of the backup";
}

TEST_F(Backups, EmptyRestoreLosesEarlierTransactionsUnderTheOldId) {
  vow::testing::InProcessCluster cluster(1, directory_.path());
  client_options options;
  options.endpoints = cluster.addresses();
  options.log = [](log_level, std::string_view) {};
  client application(options);
  const auto begin = [&] {
    return application.run("probe", retrying, [](tx& txn) { return std::string(txn.xid()); });
  };
  const std::string lost = begin();
  const std::uint32_t cluster_id = txn::parse_xid(lost)->cluster_id;

  cluster.stop(0);
  fs::remove_all(cluster.data_directory(0));
  const CliResult restored =
      run_vow({"backup", "restore", "--empty", "--cluster-id", std::to_string(cluster_id), "--reason", "test",
               "--node.data", cluster.data_directory(0), "--peer.listen", cluster.peer_address(0)});
  ASSERT_EQ(restored.exit, Exit::ok) << restored.err;
  EXPECT_THAT(restored.out, HasSubstr("Warning: a backup"));

  cluster.start(0);
  EXPECT_TRUE(eventually([&] {
    return run_at(cluster.addresses()[0], {"tx", "show", lost}).out.find("history_lost") != std::string::npos;
  }));

  // The application was not restarted.
  EXPECT_TRUE(eventually([&] { return txn::parse_xid(begin())->term > txn::parse_xid(lost)->term; }));
  EXPECT_EQ(txn::parse_xid(begin())->cluster_id, cluster_id);
}

TEST_F(Backups, RestoreNeedsExactlyOneSource) {
  const auto error_for = [&](std::vector<std::string> flags) {
    flags.insert(flags.begin(), {"backup", "restore", "--node.data", path("data"), "--reason", "test"});
    const CliResult result = run_vow(flags);
    EXPECT_FALSE(fs::exists(path("data")));
    return result.err;
  };
  EXPECT_THAT(error_for({"--cluster-id", "7"}), HasSubstr("pass --from or --empty"));
  EXPECT_THAT(error_for({"--empty"}), HasSubstr("needs the --cluster-id"));
  EXPECT_THAT(error_for({"--empty", "--cluster-id", "7", "--from", path("backup")}), HasSubstr("excludes"));
}

TEST_F(Backups, OnlyABackupFromTheLeaderCountsAsRecent) {
  vow::testing::InProcessCluster cluster(
      1, directory_.path(), [](server::ServeConfig& config) { config.backup.max_age_ms = 3'600'000; });
  const std::string address = cluster.addresses()[0];
  const auto status_has = [&](const std::string& text) {
    return eventually([&] { return run_at(address, {"status"}).out.find(text) != std::string::npos; });
  };
  ASSERT_TRUE(status_has("has never been backed up"));

  const std::uint64_t records = cluster.stats().records;
  EXPECT_EQ(run_at(address, {"backup", "save", path("local"), "--local"}).exit, Exit::ok);
  EXPECT_EQ(run_at(address, {"backup", "save", path("local")}).exit, Exit::error) << "the file exists";
  EXPECT_EQ(cluster.stats().records, records);

  EXPECT_EQ(run_at(address, {"backup", "save", path("backup")}).exit, Exit::ok);
  EXPECT_TRUE(status_has("Latest backup: "));
  EXPECT_EQ(run_at(address, {"status"}).exit, Exit::ok);
}

TEST_F(Backups, BackupWithoutAQuorumIsUsableButNotRecorded) {
  vow::testing::InProcessCluster cluster(3, directory_.path());
  const std::string address = cluster.addresses()[0];
  ASSERT_TRUE(eventually([&] { return run_at(address, {"cluster", "status"}).exit == Exit::ok; }));
  cluster.stop(1);
  cluster.stop(2);

  const CliResult saved = run_at(address, {"backup", "save", path("backup")});
  EXPECT_EQ(saved.exit, Exit::degraded);
  EXPECT_THAT(saved.err, ::testing::AllOf(HasSubstr("VOW-4032"), HasSubstr("not recorded")));
  EXPECT_EQ(run_vow({"backup", "verify", path("backup")}).exit, Exit::ok);
}

TEST_F(Backups, AbortOfARestoredSagaWithAPivotNeedsAConfirmation) {
  TestCluster cluster;
  const auto start = [&](const std::string& name, const std::string& is_pivot) {
    std::ofstream(path(name))
        << R"({"name": "order", "steps": [{"name": "approval", "wait_for": "approval"},)"
        << R"({"name": "ship", "call": "depot/ship", "pivot": )" << is_pivot << "}]}";
    const CliResult started = run_at(cluster.address(), {"saga", "start", path(name), "--output", "json"});
    EXPECT_EQ(started.exit, Exit::ok) << started.err;
    return Json::parse(started.out).text("saga");
  };
  const std::string with_pivot = start("with.json", "true");
  const std::string without_pivot = start("without.json", "false");

  // Restore both sagas, and leave recovery mode.
  ASSERT_EQ(run_at(cluster.address(), {"backup", "save", path("backup")}).exit, Exit::ok);
  cluster.replace_data([&](const std::string& data, const std::string& peer) {
    EXPECT_EQ(restore(path("backup"), data, {"--peer.listen", peer}).exit, Exit::ok);
  });
  ASSERT_TRUE(eventually([&] { return !run_at(cluster.address(), {"recover", "status"}).out.empty(); }));
  wire::FinishRecoveryRequest finish;
  finish.holders_stopped = true;
  finish.operator_name = finish.reason = "test";
  const Client admin(Client::Options{*parse_node_addresses(cluster.address())});
  (void)admin.call("cannot finish the recovery", calls::finish_recovery, finish);

  const auto abort_saga = [&](std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), {"saga", "abort", "--reason", "test"});
    return run_at(cluster.address(), arguments);
  };
  EXPECT_THAT(abort_saga({with_pivot}).err, HasSubstr("its pivot may have committed after the backup"));
  EXPECT_EQ(abort_saga({with_pivot, "--pivot-not-committed"}).exit, Exit::ok);
  EXPECT_EQ(abort_saga({without_pivot}).exit, Exit::ok);
}

TEST_F(Backups, RejectsUnusableBackupsBeforeWriting) {
  ASSERT_EQ(run_at(shared_cluster().address(), {"backup", "save", path("backup")}).exit, Exit::ok);
  const std::string intact = read_file(path("backup"));
  const auto error_for = [&](const std::string& bytes, std::vector<std::string> flags = {}) {
    std::ofstream(path("other"), std::ios::binary) << bytes;
    const CliResult result = restore(path("other"), path("data"), std::move(flags));
    EXPECT_EQ(result.exit, Exit::error);
    EXPECT_FALSE(fs::exists(path("data")));
    return result.err;
  };
  for (std::size_t size = 0; size < intact.size(); size += 1 + intact.size() / 20) {
    EXPECT_THAT(error_for(intact.substr(0, size)), HasSubstr("VOW-4030"));
    std::string damaged = intact;
    damaged[size] ^= 1;
    EXPECT_THAT(error_for(damaged), HasSubstr("VOW-4030"));
  }
  EXPECT_THAT(error_for(std::string(100, 'x')), HasSubstr("not a snapshot"));
  EXPECT_THAT(error_for(intact, {"--cluster-id", "1"}), HasSubstr("not to cluster 1"));
  EXPECT_THAT(restore(directory_.path(), path("data")).err, HasSubstr("not the data directory"));
  EXPECT_FALSE(fs::exists(path("node")));
}

TEST_F(Backups, NeverOverwritesData) {
  const std::string address = shared_cluster().address();
  ASSERT_EQ(run_at(address, {"backup", "save", path("backup")}).exit, Exit::ok);
  EXPECT_THAT(run_at(address, {"backup", "save", path("backup")}).err, HasSubstr("VOW-4031"));
  ASSERT_EQ(restore(path("backup"), path("data")).exit, Exit::ok);
  const std::string identity = read_file(path("data/node"));
  EXPECT_THAT(restore(path("backup"), path("data")).err, HasSubstr("never deletes data"));
  EXPECT_EQ(read_file(path("data/node")), identity);

  fs::create_directories(path("new/snapshots"));
  fs::copy_file(path("backup"), path("new/snapshots/backup"));
  EXPECT_THAT(restore(path("new/snapshots/backup"), path("new")).err, HasSubstr("never deletes data"));
  EXPECT_TRUE(fs::exists(path("new/snapshots/backup")));
}

TEST_F(Backups, KeepsTheNewestBackupsOfTheCluster) {
  std::ofstream(path("vow-1-20200101T000000.000Z.backup")) << "of another cluster";
  std::vector<std::string> saved;
  for (int i = 0; i < 3; ++i) {
    const CliResult result = run_at(shared_cluster().address(),
                                    {"backup", "save", directory_.path(), "--keep", "2", "-o", "json"});
    saved.push_back(Json::parse(result.out).text("path"));
  }
  EXPECT_THAT(std::vector<fs::path>(fs::directory_iterator(directory_.path()), {}),
              ::testing::UnorderedElementsAre(saved[1], saved[2], path("vow-1-20200101T000000.000Z.backup")));
}

TEST_F(Backups, ClientsOfTheRestoredClusterRejectTheOldMajority) {
  vow::testing::InProcessCluster cluster(3, directory_.path());
  (void)cluster.leader();
  ASSERT_TRUE(eventually([&] {
    return run_at(cluster.addresses()[0], {"backup", "save", directory_.path(), "--local"}).exit == Exit::ok;
  }));
  for (std::size_t i = 0; i < 3; ++i) cluster.stop(i);
  fs::rename(cluster.data_directory(0), path("survivor"));
  const CliResult restored =
      restore(path("survivor"), cluster.data_directory(0), {"--peer.listen", cluster.peer_address(0)});
  ASSERT_EQ(restored.exit, Exit::ok) << restored.err;
  cluster.start(0);

  std::atomic<bool> has_rejected = false;
  client_options options;
  options.endpoints = cluster.addresses();
  options.log = [&](log_level, std::string_view message) {
    if (message.find("from before a restore") != std::string_view::npos) has_rejected = true;
  };
  client application(options);
  const auto begins = [&] {
    return application
        .try_run("probe", {.timeout = std::chrono::milliseconds(500)}, [](tx& txn) { return txn.xid(); })
        .ok();
  };
  ASSERT_TRUE(eventually(begins));

  // The restored node would notify the old members of their removal, and they would then elect no leader.
  cluster.stop(0);
  cluster.start(1);
  cluster.start(2);
  ASSERT_TRUE(eventually([&] {
    return run_at(cluster.addresses()[1], {"recover", "status"}).exit == Exit::ok;
  })) << "the old majority elects a leader";
  EXPECT_TRUE(eventually([&] { return has_rejected.load(); }));

  // An empty transaction needs no request, so the probe is a lock.
  options.log = [](log_level, std::string_view) {};
  client uninformed(options);
  EXPECT_NO_THROW((void)uninformed.lock("a")) << "the old majority grants locks";
  EXPECT_THROW((void)application.lock("b", {.wait = std::chrono::milliseconds(500)}), error);
}

}  // namespace
}  // namespace vow::cli
