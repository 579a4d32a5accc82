// A rolling upgrade of real processes under load: upgrade, roll back, upgrade, finalize.
#include <atomic>
#include <filesystem>
#include <fstream>
#include <map>
#include <thread>

#include <fcntl.h>
#include <gmock/gmock.h>

#include "coordinator/node/batch.h"
#include "coordinator/server/identity.h"
#include "coordinator/state/machine/raft_snapshot.h"
#include "examples/order-payment/demo/process.h"
#include "storage/disk/posix_disk.h"
#include "storage/disk/posix_file.h"
#include "storage/log/sqlite_log_store.h"
#include "storage/raft_snapshot/snapshot_scan.h"
#include "tests/state/machine/digest.h"
#include "tests/support/eventually.h"
#include "tests/support/free_ports.h"
#include "tests/support/sqlite_query.h"
#include "tests/support/temporary_directory.h"

#include "vow/client.h"
#include "vow/sqlite.h"

namespace vow {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::HasSubstr;

constexpr std::size_t node_count = 3;
constexpr const char* old_release = VOW_BINARY;
constexpr const char* new_release = VOW_NEXT_BINARY;

std::string create_account(const std::string& path) {
  testing::query_sqlite(path, "CREATE TABLE account (balance INTEGER); INSERT INTO account VALUES (0)");
  return path;
}

// Transfers money between two databases under a named lock. Each transfer starts a saga that books a fee.
class Load {
 public:
  Load(const client_options& options, const std::string& directory)
      : directory_(directory),
        client_(options),
        payer_(client_, "payer", create_account(directory + "/payer.db")),
        payee_(client_, "payee", create_account(directory + "/payee.db")),
        fees_(client_, "fees", create_account(directory + "/fees.db")) {
    fees_.saga_step("book", [](auto&& db, const branch_info&, std::string&) {
      sqlite::run(db, "UPDATE account SET balance = balance + 1");
    });
    for (std::jthread& thread : threads_) {
      thread = std::jthread([this](const std::stop_token& stop) {
        while (!stop.stop_requested()) EXPECT_NO_THROW(transfer());
      });
    }
  }

  void expect_progress() const {
    const int target = transfers_ + 10;
    EXPECT_TRUE(eventually([&] { return transfers_ >= target; }));
  }
  void stop_and_check_balances() {
    threads_ = {};
    for (const auto& [name, cents] : {std::pair("payer", -5), {"payee", 5}, {"fees", 1}}) {
      const std::string path = fmt::format("{}/{}.db", directory_, name);
      const std::string expected = std::to_string(cents * transfers_);
      EXPECT_TRUE(eventually(
          [&] { return testing::query_sqlite(path, "SELECT balance FROM account") == expected; }, 20ms))
          << name;
    }
  }

 private:
  void transfer() {
    const vow::lock held = client_.lock("accounts");
    EXPECT_GT(held.token(), last_token_.exchange(held.token()));
    client_.run("transfer", {.retry = {.max_attempts = 12}}, [&](tx& txn) {
      sqlite::run(payer_.enlist(txn), "UPDATE account SET balance = balance - 5");
      sqlite::run(payee_.enlist(txn), "UPDATE account SET balance = balance + 5");
      txn.start_saga(R"({"name": "fee", "steps": [{"name": "book", "call": "fees/book", "pivot": true}]})");
    });
    ++transfers_;
  }

  const std::string directory_;
  client client_;
  sqlite::resource payer_, payee_, fees_;
  std::atomic<int> transfers_ = 0;
  std::atomic<std::uint64_t> last_token_ = 0;
  std::array<std::jthread, 2> threads_;
};

// Returns the log index and the digest of the state in a backup.
std::pair<std::uint64_t, std::uint64_t> digest_of_backup(const std::string& path) {
  storage::PosixFile file(::open(path.c_str(), O_RDONLY | O_CLOEXEC), path);
  auto scan = *storage::SnapshotScan::begin(file, path);
  machine::SnapshotReader reader({});
  while (const auto chunk = *scan.next()) EXPECT_TRUE(reader.add_chunk(*chunk));
  return {scan.log_position().index.value(), machine::digest_of(*reader.finish())};
}

// Returns the number of commands in the log of a stopped node that the old release cannot decode.
int count_newer_commands(const std::string& data) {
  const auto identity = **server::load_identity(**storage::PosixDisk::open_directory(data));
  const auto disk = *storage::PosixDisk::open_directory(data + "/log");
  const auto log = *storage::SqliteLogStore::open({*disk, data + "/log/"},
                                                  {ClusterId(identity.cluster_id), identity.node});
  const auto entries = *log->read(log->base().index.next(), SIZE_MAX);
  int count = 0;
  for (const storage::Entry& entry : entries) {
    if (entry.kind != storage::EntryKind::command) continue;
    for (const std::string_view command : node::unpack(entry.payload.view()))
      count += !machine::decode(command);
  }
  return count;
}

std::map<std::string, std::uint64_t> checksums_of_files(const std::string& directory) {
  std::map<std::string, std::uint64_t> checksums;
  for (const fs::directory_entry& file : fs::recursive_directory_iterator(directory)) {
    std::ostringstream content;
    if (file.is_regular_file()) content << std::ifstream(file.path()).rdbuf();
    checksums[file.path()] = checksum(content.str());
  }
  return checksums;
}

class Upgrade : public ::testing::Test {
 protected:
  enum Listener : std::uint8_t { peer, client, http };

  [[nodiscard]] std::string path(const std::string& name) const { return directory_.path() + "/" + name; }
  [[nodiscard]] std::string data(std::size_t node) const { return path(std::to_string(node)); }
  [[nodiscard]] std::string address(std::size_t node, Listener listener) const {
    return fmt::format("127.0.0.1:{}", ports_[3 * node + listener]);
  }
  [[nodiscard]] std::string addresses(Listener listener) const {
    return fmt::format("{},{},{}", address(0, listener), address(1, listener), address(2, listener));
  }
  [[nodiscard]] demo::CommandResult cli(std::vector<std::string> words) const {
    words.insert(words.begin(), {old_release, "--endpoints", addresses(http)});
    return demo::run(words);
  }
  [[nodiscard]] demo::CommandResult finalize() const {
    return cli({"cluster", "finalize", "--reason", "test"});
  }

  void start(std::size_t node, const char* binary) {
    fs::remove(data(node) + ".log");
    nodes_[node].emplace(demo::Process::Command{
        {binary, "serve", "--node.data", data(node), "--cluster.initial", addresses(peer), "--peer.listen",
         address(node, peer), "--client.listen", address(node, client), "--http.listen", address(node, http)},
        {},
        data(node) + ".log"});
    nodes_[node]->start();
  }
  void await_healthy() const {
    const auto is_healthy = [&] {
      return std::ranges::all_of(
                 nodes_, [](const auto& node) { return node->has_logged("is the leader of term"); }) &&
             cli({"cluster", "status"}).exit_code == 0;
    };
    EXPECT_TRUE(eventually(is_healthy, 50ms));
  }
  void replace(std::initializer_list<std::size_t> nodes, const char* binary, const Load& load) {
    for (const std::size_t node : nodes) {
      nodes_[node]->stop();
      start(node, binary);
      await_healthy();
      load.expect_progress();
    }
  }
  void expect_output(const std::vector<std::string>& words, const std::string& text) const {
    EXPECT_TRUE(eventually([&] { return cli(words).output.find(text) != std::string::npos; }, 50ms))
        << cli(words).output;
  }
  void expect_rejection_of_data(std::size_t node) {
    const auto before = checksums_of_files(data(node));
    start(node, old_release);
    EXPECT_TRUE(eventually([&] { return !nodes_[node]->is_running(); }));
    EXPECT_TRUE(nodes_[node]->has_logged("cannot start: the data directory has cluster version 4"));
    EXPECT_TRUE(nodes_[node]->has_logged("VOW-1009"));
    EXPECT_EQ(checksums_of_files(data(node)), before);
  }
  // Saves the state of each member to the file `backup`, until all were at the same index.
  void expect_equal_digests() const {
    std::map<std::uint64_t, std::set<std::uint64_t>> digests_by_index;
    const auto has_common_index = [&] {
      digests_by_index.clear();
      for (std::size_t node = 0; node < node_count; ++node) {
        fs::remove(path("backup"));
        const auto saved = demo::run(
            {new_release, "backup", "save", path("backup"), "--local", "--endpoints", address(node, http)});
        if (saved.exit_code != 0) return false;
        const auto [index, digest] = digest_of_backup(path("backup"));
        digests_by_index[index].insert(digest);
      }
      return digests_by_index.size() == 1;
    };
    ASSERT_TRUE(eventually(has_common_index, 50ms));
    EXPECT_EQ(digests_by_index.begin()->second.size(), 1u);
  }
  [[nodiscard]] demo::CommandResult restore(const char* binary, const std::string& from) const {
    return demo::run(
        {binary, "backup", "restore", "--from", from, "--node.data", path("restored"), "--reason", "test"});
  }

  const testing::TemporaryDirectory directory_{testing::TemporaryDirectory::Location::memory};
  const std::vector<std::uint16_t> ports_ = testing::free_ports(3 * node_count);
  std::array<std::optional<demo::Process>, node_count> nodes_;
};

TEST_F(Upgrade, RollsBackUntilFinalized) {
  for (std::size_t node = 0; node < node_count; ++node) start(node, old_release);
  await_healthy();
  client_options options;
  options.endpoints = {address(0, client), address(1, client), address(2, client)};
  options.coordinator_timeout = std::chrono::minutes(2);  // The nodes may be slow to start or to fail over.
  Load load(options, directory_.path());
  load.expect_progress();

  replace({0, 1}, new_release, load);
  EXPECT_THAT(finalize().output, HasSubstr("not all members"));
  replace({2}, new_release, load);
  expect_output({"cluster", "versions"}, "Finalization is pending");
  expect_output({"status"}, "vow cluster finalize");
  replace({2, 1, 0}, old_release, load);
  replace({0, 1, 2}, new_release, load);
  expect_output({"cluster", "versions"}, "Finalization is pending");
  EXPECT_THAT(finalize().output, AllOf(HasSubstr("version is 4"), HasSubstr("cannot be undone")));
  load.expect_progress();

  // No snapshot has been taken since the bootstrap, so only the log has the new version.
  nodes_[0]->stop();
  load.expect_progress();
  EXPECT_EQ(finalize().exit_code, 0) << "must be idempotent, even while a member is down";
  expect_rejection_of_data(0);
  EXPECT_GT(count_newer_commands(data(0)), 0);
  ASSERT_EQ(restore(new_release, data(0)).exit_code, 0);
  EXPECT_THAT(cli({"backup", "verify", path("restored")}).output, HasSubstr("VOW-1009"))
      << "a restore must keep the version, which is then only in the snapshot";
  fs::remove_all(path("restored"));
  replace({0}, new_release, load);

  load.stop_and_check_balances();
  expect_equal_digests();
  EXPECT_THAT(restore(old_release, path("backup")).output, HasSubstr("the backup has cluster version 4"));
  EXPECT_FALSE(fs::exists(path("restored")));
}

TEST_F(Upgrade, NewClusterNeedsNoFinalization) {
  for (std::size_t node = 0; node < node_count; ++node) start(node, new_release);
  await_healthy();
  expect_output({"cluster", "versions"}, "No finalization is pending");

  nodes_[0]->stop();
  expect_rejection_of_data(0);
}

TEST_F(Upgrade, NewClusterStartsAtTheVersionOfItsOldestMember) {
  start(0, old_release);
  start(1, new_release);
  start(2, new_release);
  await_healthy();
  expect_output({"cluster", "versions"}, "Rollback to a release that supports version 3 is still possible");
}

}  // namespace
}  // namespace vow
