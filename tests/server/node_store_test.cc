#include "coordinator/server/node_store.h"

#include <filesystem>
#include <fstream>

#include <gtest/gtest.h>
#include <sys/stat.h>

#include "common/base/bytes.h"
#include "common/base/checksum.h"
#include "coordinator/node/boot.h"
#include "coordinator/server/supported_version.h"
#include "coordinator/service/context/replica.h"
#include "storage/raft_snapshot/snapshot_format.h"
#include "storage/raft_snapshot/snapshot_names.h"
#include "tests/state/machine/digest.h"
#include "tests/support/read_file.h"
#include "tests/support/temporary_directory.h"

namespace vow::server {
namespace {

namespace fs = std::filesystem;

class NodeStoreTest : public ::testing::Test {
 protected:
  std::string directory() const { return temp_directory.path() + "/data"; }
  std::unique_ptr<NodeStore> open(std::uint64_t seed = 1) {
    auto store = NodeStore::open(directory(), Random(seed));
    EXPECT_TRUE(store.ok()) << (store.ok() ? "" : store.error().message);
    return store.ok() ? *std::move(store) : nullptr;
  }
  static raft::Configuration single_voter(NodeId node) { return {.voters = {node}}; }

  testing::TemporaryDirectory temp_directory;
  services::Replica replica;
};

TEST_F(NodeStoreTest, GeneratesAndPersistsNodeId) {
  const NodeId id = open(1)->identity().node;
  EXPECT_FALSE(id.is_zero());
  EXPECT_EQ(open(2)->identity().node, id);
}

TEST_F(NodeStoreTest, NewDirectoriesGetDifferentIds) {
  const NodeId id = open(1)->identity().node;
  auto other = NodeStore::open(temp_directory.path() + "/other", Random(2));
  ASSERT_TRUE(other.ok());
  EXPECT_NE((*other)->identity().node, id);
}

TEST_F(NodeStoreTest, LocksDirectory) {
  const auto held = open();
  EXPECT_FALSE(NodeStore::open(directory(), Random(1)).ok());
}

TEST_F(NodeStoreTest, RecoversInitializedCluster) {
  replica.initialize({7, 3}, {});
  {
    const auto store = open();
    EXPECT_FALSE(store->has_cluster());
    ASSERT_TRUE(store->init_cluster(7, 3, replica, single_voter(store->identity().node)).ok());
  }
  const auto store = open();
  EXPECT_EQ(store->identity().cluster_id, 7u);
  EXPECT_EQ(store->identity().incarnation, 3u);
  ASSERT_TRUE(store->open_log().ok());
  services::Replica restored;
  const auto found = node::recover(store->log(), store->snapshots(), restored);
  ASSERT_TRUE(found.ok()) << found.error().message;
  EXPECT_EQ(found->configuration, single_voter(store->identity().node));
  EXPECT_EQ(digest_of(restored.machine()), digest_of(replica.machine()));
}

TEST_F(NodeStoreTest, OnlyTheOwnerCanAccessTheData) {
  const mode_t previous_mask = ::umask(0);
  replica.initialize({7, 3}, {});
  const auto store = open();
  EXPECT_TRUE(store->init_cluster(7, 3, replica, single_voter(store->identity().node)).ok());
  EXPECT_TRUE(store->open_log().ok());
  EXPECT_TRUE(store->open_history().ok());
  ::umask(previous_mask);

  EXPECT_TRUE(fs::exists(directory() + "/log/log.db"));
  for (const fs::directory_entry& entry : fs::recursive_directory_iterator(temp_directory.path())) {
    const fs::perms expected =
        entry.is_directory() ? fs::perms::owner_all : fs::perms::owner_read | fs::perms::owner_write;
    EXPECT_EQ(entry.status().permissions(), expected) << entry.path();
  }
}

TEST_F(NodeStoreTest, RetriesInterruptedInitialization) {
  replica.initialize({7, 3}, {});
  NodeIdentity before;
  {
    const auto store = open();
    before = store->identity();
    ASSERT_TRUE(store->init_cluster(7, 3, replica, single_voter(before.node)).ok());
  }
  {  // simulate a crash before the cluster id was saved
    auto disk = storage::PosixDisk::open_directory(directory());
    ASSERT_TRUE(disk.ok());
    ASSERT_TRUE(save_identity(**disk, before).ok());
  }
  const auto store = open();
  EXPECT_FALSE(store->has_cluster());
  const auto initialized = store->init_cluster(9, 4, replica, single_voter(before.node));
  ASSERT_TRUE(initialized.ok()) << initialized.error().message;
  EXPECT_TRUE(store->open_log().ok());
}

TEST_F(NodeStoreTest, RejectsLogWithoutIdentity) {
  replica.initialize({7, 3}, {});
  ASSERT_TRUE(open()->init_cluster(7, 3, replica, single_voter(NodeId(1))).ok());
  fs::remove(directory() + "/node");
  const auto store = NodeStore::open(directory(), Random(1));
  ASSERT_FALSE(store.ok());
  EXPECT_NE(store.error().message.find("is missing"), std::string::npos) << store.error().message;
}

TEST_F(NodeStoreTest, IdentityFileNamesTheCluster) {
  replica.initialize({7, 3}, {});
  ASSERT_TRUE(open()->init_cluster(7, 3, replica, single_voter(NodeId(1))).ok());
  const std::string text = read_file(directory() + "/node");
  EXPECT_NE(text.find("\ncluster 7 3\n"), std::string::npos) << text;
}

TEST_F(NodeStoreTest, RejectsCorruptIdentity) {
  (void)open();
  const std::string text = read_file(directory() + "/node");
  for (std::size_t i = 0; i < text.size(); ++i) {
    std::string corrupt = text;
    corrupt[i] = static_cast<char>(corrupt[i] ^ 1);
    std::ofstream(directory() + "/node") << corrupt;
    EXPECT_FALSE(NodeStore::open(directory(), Random(1)).ok()) << "byte " << i;
  }
}

class NewerDirectory : public NodeStoreTest {
 protected:
  void initialize(std::uint32_t version) {
    replica.initialize({7, 3}, {});
    ASSERT_TRUE(open()->init_cluster(7, 3, replica, {.voters = {NodeId(1)}, .version = version}).ok());
  }
  void expect_rejection_without_changes() {
    // Opening the snapshots removes this file.
    const fs::path leftover =
        fs::path(directory()) / "snapshots" / storage::snapshot_names::written_temporary;
    std::ofstream(leftover) << "unfinished";
    const auto opened = open()->open_log();
    ASSERT_FALSE(opened.ok());
    EXPECT_EQ(opened.error().fault, storage::Fault::wrong_version) << opened.error().message;
    EXPECT_TRUE(fs::exists(leftover));
  }

  const std::uint32_t newer = supported_version() + 1;
};

TEST_F(NewerDirectory, IsRejectedByClusterVersionInSnapshot) {
  initialize(newer);
  expect_rejection_without_changes();
}

TEST_F(NewerDirectory, IsRejectedByClusterVersionInUncommittedEntry) {
  initialize(1);
  {
    const auto store = open();
    ASSERT_TRUE(store->open_log().ok());
    ASSERT_TRUE(node::recover(store->log(), store->snapshots(), replica).ok());
    storage::LogWrite write;
    write.entries = {{Index(2), Term(1), storage::EntryKind::configuration,
                      Payload(raft::encode({.voters = {NodeId(1)}, .version = newer}))}};
    ASSERT_TRUE(store->log().write(std::span(&write, 1)).ok());
  }
  expect_rejection_without_changes();
}

TEST_F(NewerDirectory, IsRejectedBySnapshotFormat) {
  initialize(1);
  for (const fs::directory_entry& file : fs::directory_iterator(directory() + "/snapshots")) {
    if (!storage::snapshot_names::parse_installed(file.path().filename())) continue;
    std::fstream snapshot(file.path());
    ByteWriter preamble;
    for (int i = 0; i < 8; ++i) preamble.u8(static_cast<std::uint8_t>(snapshot.get()));
    preamble.u32(storage::snapshot_format::version + 1);
    preamble.u32(static_cast<std::uint32_t>(checksum(preamble.view())));
    snapshot.seekp(0) << preamble.view();
  }
  expect_rejection_without_changes();
}

TEST_F(NewerDirectory, IsRejectedByLogFormat) {
  initialize(1);
  {
    ByteWriter state;
    state.u32(storage::log_format_version + 1);
    state.u64(checksum(state.view()));
    const auto disk = *storage::PosixDisk::open_directory(directory() + "/log");
    const auto connection = *storage::connect_to_log({*disk, directory() + "/log/"});
    auto update = *connection->prepare("UPDATE state SET record = ?");
    update.bind(1, state.view());
    ASSERT_TRUE(update.run().ok());
  }
  expect_rejection_without_changes();
}

}  // namespace
}  // namespace vow::server
