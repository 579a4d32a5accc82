// `vow dump` as a process, with real servers and their real tools. A script in front of a tool injects faults.
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/databases/dump/tool.h"
#include "common/base/check.h"
#include "participant-sdk/cpp/support/thread_pool.h"
#include "tests/cli/database_fixture.h"
#include "tests/cli/json_view.h"
#include "tests/cli/sqlite_fixture.h"
#include "tests/support/eventually.h"
#include "tests/support/read_file.h"

namespace vow::cli {
namespace {

namespace fs = std::filesystem;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::UnorderedElementsAre;

class Dumps : public DatabaseServersTest {
 protected:
  Dumps() { fs::create_directory(path("bin")); }

  [[nodiscard]] std::string path(const std::string& entry) const { return scratch_.path() + "/" + entry; }
  [[nodiscard]] std::string contents(const std::string& entry) const { return read_file(path(entry)); }
  [[nodiscard]] std::vector<std::string> dumped_files() const {
    std::vector<std::string> names;
    for (const auto& entry : fs::directory_iterator(path("dump"))) names.push_back(entry.path().filename());
    return names;
  }

  [[nodiscard]] static std::string mysql_tool() {
    return vow::testing::MysqlServer::is_mariadb() ? "mariadb-dump" : "mysqldump";
  }
  // Returns the PATH with the real tools. Those of MySQL are beside its server.
  [[nodiscard]] static std::string real_tools() {
    const char* const inherited = std::getenv("PATH");
    const std::string directories = inherited != nullptr ? inherited : "/usr/bin:/bin";
    const fs::path mysqld = vow::testing::MysqlServer::mysqld_from_env();
    return mysqld.empty() ? directories : mysqld.parent_path().string() + ":" + directories;
  }

  // Runs shell commands in the scratch directory whenever the tool starts to dump, and then the tool.
  void precede(const std::string& tool, const std::string& commands) const {
    install_script(tool,
                   fmt::format("PATH='{}'\ncd '{}'\nif [ \"$1\" != --version ]; then {}; fi\nexec {} \"$@\"",
                               real_tools(), scratch_.path(), commands, tool));
  }
  void install_script(const std::string& tool, const std::string& script) const {
    std::ofstream(path("bin/" + tool)) << "#!/bin/sh\n" << script << "\n";
    fs::permissions(path("bin/" + tool), fs::perms::owner_all);
  }
  [[nodiscard]] bool shell(const std::string& commands) const {
    const std::string script =
        fmt::format("PATH='{}'; cd '{}' && {}", real_tools(), scratch_.path(), commands);
    return std::system(script.c_str()) == 0;
  }

  [[nodiscard]] std::vector<std::string> all_databases() const {
    return {"--db", "orders-db=" + postgres_url(), "--db", "money-db=" + mysql_url(),
            "--db", "stock-db=" + stock_.url()};
  }

  // Starts a dump into the directory "dump". No process serves the resources.
  [[nodiscard]] pid_t start_dump(std::vector<std::string> words) const {
    words.insert(words.begin(), {VOW_BINARY, "dump", path("dump"), "--allow-unknown"});
    std::vector<std::string> variables{"PATH=" + search_path_, "VOW_ENDPOINTS=" + cluster_.address()};
    const auto pointers = [](std::vector<std::string>& strings) {
      std::vector<char*> result(strings.size() + 1);
      for (std::size_t i = 0; i < strings.size(); ++i) result[i] = strings[i].data();
      return result;
    };

    const std::string out = path("out");
    const std::string err = path("err");
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, out.c_str(), O_WRONLY | O_CREAT | O_TRUNC,
                                     0600);
    posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, err.c_str(), O_WRONLY | O_CREAT | O_TRUNC,
                                     0600);

    pid_t child = 0;
    const int spawned = posix_spawn(&child, VOW_BINARY, &actions, nullptr, pointers(words).data(),
                                    pointers(variables).data());
    posix_spawn_file_actions_destroy(&actions);
    VOW_CHECK(spawned == 0, "cannot start {}", VOW_BINARY);
    return child;
  }
  [[nodiscard]] CliResult await_dump(pid_t child) const {
    int status = 0;
    EXPECT_EQ(::waitpid(child, &status, 0), child);
    const int code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    return {static_cast<Exit>(code), contents("out"), contents("err"), {}};
  }
  [[nodiscard]] CliResult dump(std::vector<std::string> words) const {
    return await_dump(start_dump(std::move(words)));
  }

  void expect_failure(const CliResult& result, const std::string& code, const std::string& cause) const {
    EXPECT_EQ(result.exit, Exit::error);
    EXPECT_THAT(result.err, AllOf(HasSubstr(code), HasSubstr(cause)));
    EXPECT_FALSE(fs::exists(path("dump"))) << result.err;
  }

  // Returns true once the tool that has run `hang` is gone. Its new parent may never reap it.
  [[nodiscard]] bool hanging_tool_ends() const {
    const std::string status_file = "/proc/" + std::to_string(std::stoi(contents("pid"))) + "/stat";
    return eventually([&] {
      std::string line;
      return !std::getline(std::ifstream(status_file), line) || line.find(") Z ") != std::string::npos;
    });
  }
  static constexpr const char* hang = "echo $$ >pid.new; mv pid.new pid; exec sleep 600";

  const vow::testing::TemporaryDirectory scratch_;
  std::string search_path_ = path("bin") + ":" + real_tools();
  TestSqlite stock_;
  TestCluster cluster_;  // not shared, because a pause delays the cluster's next hold
};

TEST_F(Dumps, RestoreTheDatabasesAsOfTheHold) {
  query_postgres("insert into purchase values (10)");
  query_mysql("INSERT INTO account VALUES (10)");
  query_mysql("CREATE PROCEDURE count_accounts() SELECT count(*) FROM account");
  query_mysql("CREATE TRIGGER check_balance BEFORE UPDATE ON account FOR EACH ROW SET @checked = 1");
  query_mysql("CREATE EVENT monthly_fee ON SCHEDULE EVERY 1 MONTH DISABLE DO SET @charged = 1");
  stock_.commit(cluster_.new_preparation());

  // Prepare a transaction in all three databases, and write a row between the hold and the start of pg_dump.
  const preparation undecided = cluster_.new_preparation();
  prepare_in_postgres(undecided);
  prepare_in_mysql(cluster_.sibling(undecided, "b"));
  stock_.prepare(cluster_.sibling(undecided, "c"));
  precede("pg_dump", fmt::format("psql -Xq {} -c 'insert into purchase values (100)'", postgres_url()));

  const CliResult result = dump(all_databases());
  ASSERT_EQ(result.exit, Exit::ok) << result.err;
  EXPECT_THAT(result.err,
              AllOf(HasSubstr("Commits were paused for "), HasSubstr("0 of 3 databases complete")));
  EXPECT_THAT(dumped_files(),
              UnorderedElementsAre("orders-db.dump", "money-db.sql", "stock-db.db", "manifest.json"));
  EXPECT_EQ(query_postgres("select sum(amount) from purchase"), "110");
  EXPECT_EQ(stock_.query("SELECT count(*) FROM vow_branch WHERE state = 'prepared'"), "1");

  // Restore as in docs/operate/runbooks/dump.md.
  const std::string orders = postgres_.url(postgres_.new_database());
  ASSERT_TRUE(shell(fmt::format("pg_restore --single-transaction --dbname={} dump/orders-db.dump", orders)));
  ASSERT_TRUE(shell(fmt::format("psql -XAt {} -c 'select sum(amount) from purchase' >rows", orders)));
  EXPECT_EQ(contents("rows"), "10\n");

  // Since 11.4, MariaDB's shell requires TLS by default, which the test's server does not offer.
  const char* const mysql_shell =
      vow::testing::MysqlServer::is_mariadb() ? "mariadb --no-defaults --skip-ssl" : "mysql --no-defaults";
  const std::string money =
      fmt::format("{} -N --socket={} --user=root {}", mysql_shell, mysql_.socket(), mysql_.new_database());
  ASSERT_TRUE(shell(money + " <dump/money-db.sql"));
  ASSERT_TRUE(shell(money + " -e 'SELECT sum(balance) FROM account; CALL count_accounts(); SHOW TRIGGERS; "
                            "SHOW EVENTS' >rows"));
  EXPECT_THAT(contents("rows"),
              AllOf(::testing::StartsWith("10\n1\ncheck_balance"), HasSubstr("monthly_fee")));

  // The insert would fail if the prepared branch still held the database.
  ASSERT_TRUE(
      shell("cp dump/stock-db.db stock.db && sqlite3 stock.db 'INSERT INTO item DEFAULT VALUES; "
            "SELECT count(*) FROM item; SELECT state FROM vow_branch' >rows"));
  EXPECT_EQ(contents("rows"), "2\ncommitted\n");
}

TEST_F(Dumps, DescribeTheirPrivateFilesInTheManifest) {
  const std::string seata_name = "jdbc:postgresql://db/orders?currentSchema=shop";
  const CliResult result =
      dump({"--db", seata_name + "=" + postgres_url(), "--db", "orders-db=" + postgres_url(), "--db",
            "stock-db=" + stock_.url(), "-o", "json"});
  ASSERT_EQ(result.exit, Exit::ok) << result.err;
  EXPECT_EQ(result.err, "");
  EXPECT_EQ(result.out, contents("dump/manifest.json"));

  const std::vector<Json> entries = Json::parse(result.out).list("databases");
  ASSERT_EQ(entries.size(), 2u);
  const json::Array resources = entries[0].object->getArray("resources");
  ASSERT_EQ(resources->size(), 2u);
  EXPECT_EQ(resources->getElement<std::string>(0), seata_name);
  EXPECT_EQ(entries[0].text("file"), "jdbc_postgresql___db_orders_currentSchema_shop.dump");
  EXPECT_EQ(entries[1].text("kind"), "sqlite");

  for (const Json& entry : entries) {
    const std::string file = "dump/" + entry.text("file");
    EXPECT_EQ(entry.number("bytes"), fs::file_size(path(file)));
    EXPECT_TRUE(shell(fmt::format("echo '{}  {}' | sha256sum --check --quiet", entry.text("sha256"), file)));
  }
  EXPECT_EQ(fs::status(path("dump")).permissions(), fs::perms::owner_all);
  for (const std::string& file : dumped_files()) {
    EXPECT_EQ(fs::status(path("dump/" + file)).permissions(), fs::perms::owner_read | fs::perms::owner_write);
  }
}

TEST_F(Dumps, KeepPasswordsOutOfArgumentsAndOutput) {
  const std::string account = fmt::format("'{}'@'localhost'", mysql_database_);
  query_mysql("CREATE USER " + account + " IDENTIFIED BY 's3c/ret'");
  query_mysql(fmt::format("GRANT SELECT, SHOW VIEW, TRIGGER, EVENT ON {}.* TO {}", mysql_database_, account));
  precede("pg_dump", "echo \"$*\" >>arguments; echo \"$PGPASSWORD\" >password");
  precede(mysql_tool(), "echo \"$*\" >>arguments");

  const CliResult result = dump({"--db", "orders-db=" + postgres_url("vow:s3c%2Fret"), "--db",
                                 "money-db=" + mysql_url(mysql_database_ + ":s3c%2Fret")});
  ASSERT_EQ(result.exit, Exit::ok) << result.err;
  EXPECT_EQ(contents("password"), "s3c/ret\n");  // the server trusts every client
  EXPECT_THAT(contents("arguments"), AllOf(HasSubstr("--snapshot"), HasSubstr("--single-transaction")));
  EXPECT_THAT(contents("arguments") + result.out + result.err + contents("dump/manifest.json"),
              Not(HasSubstr("s3c")));
}

TEST_F(Dumps, NameTablesWithoutSnapshots) {
  query_mysql("CREATE TABLE visit (id INT) ENGINE=MyISAM");
  query_mysql("CREATE VIEW balances AS SELECT balance FROM account");

  const CliResult result = dump({"--db", "money-db=" + mysql_url()});
  EXPECT_EQ(result.exit, Exit::degraded);
  EXPECT_THAT(result.err, AllOf(HasSubstr("VOW-4053"), HasSubstr("(money-db.sql): visit\n")));
  EXPECT_THAT(contents("dump/manifest.json"), HasSubstr("\"visit\""));
}

TEST_F(Dumps, RejectUnusableArgumentsAndTools) {
  const std::vector<std::string> orders{"--db", "orders-db=" + postgres_url()};
  expect_failure(dump({"--db", postgres_url()}), "VOW-4005", "no resource name");
  expect_failure(dump({"--db", "a=" + postgres_url(), "--endpoints", "a=host;b=host", "--cluster", "a"}),
                 "VOW-5088", "several clusters");

  const vow::testing::PgBouncer pooler(postgres_, 2);
  vow::testing::PgBouncer::wait_until_serving(pooler.dsn(postgres_dsn_));
  const std::string pooler_port = pqxx::connection(pooler.dsn(postgres_dsn_)).port();
  expect_failure(dump({"--db", "orders-db=" + postgres_url() + "?port=" + pooler_port}), "VOW-4052",
                 "pooler");

  search_path_ = path("bin");
  expect_failure(dump(orders), "VOW-4052", "pg_dump is not in PATH");
  install_script("pg_dump", "echo 'pg_dump (PostgreSQL) 11.22'");
  expect_failure(dump(orders), "VOW-4052", "older than the server");

  fs::create_directory(path("dump"));
  std::ofstream(path("dump/orders-db.dump")) << "earlier";
  EXPECT_THAT(dump(orders).err, AllOf(HasSubstr("VOW-4031"), HasSubstr("is not empty")));
  EXPECT_EQ(contents("dump/orders-db.dump"), "earlier");
}

TEST_F(Dumps, FailWithTheirFirstTool) {
  // pg_dump fails for a user without privileges, while the other tool lingers after its dump.
  const std::string user = "guest_" + mysql_database_;
  query_postgres("create user " + user);
  precede(mysql_tool(), fmt::format("{} \"$@\"; {}", mysql_tool(), hang));
  precede("pg_dump", "until [ -e pid ]; do sleep 0.05; done");

  const CliResult result = dump({"--db", "money-db=" + mysql_url(), "--db", "orders-db=" + postgres_url(user),
                                 "--db", "stock-db=" + stock_.url()});
  expect_failure(result, "VOW-4052", "permission denied for table purchase");
  EXPECT_TRUE(hanging_tool_ends());
}

TEST_F(Dumps, FailIfTheHoldExpiresBeforeAToolHasItsSnapshot) {
  precede(mysql_tool(), "sleep 1.6");
  expect_failure(dump({"--db", "money-db=" + mysql_url(), "--timeout", "2s"}), "VOW-5087", "2000 ms");
}

TEST_F(Dumps, FailWhileACommitIsUnfinished) {
  const preparation stuck = cluster_.new_preparation();
  prepare_in_postgres(stuck);
  cluster_.commit({stuck});

  // Every name of the database is held, not only the first.
  const CliResult result =
      dump({"--db", "orders-db=" + postgres_url(), "--db", "unserved=" + postgres_url(), "--timeout", "1s"});
  expect_failure(result, "VOW-5087", "1000 ms");
}

TEST_F(Dumps, RejectADatabaseWithWritersThatAreNotHeld) {
  prepare_in_postgres(cluster_.new_preparation());
  query_postgres("commit prepared '" + postgres_prepared_names().at(0) + "'");
  expect_failure(dump({"--db", "orders-db=" + postgres_url()}), "VOW-5088", "a name that was left out");

  const preparation foreign = TestCluster::foreign_preparation(cluster_.id() ^ 1, /*age_ms=*/0);
  prepare_in_mysql(foreign);
  // The branch can be committed only once the server has closed its session.
  ASSERT_TRUE(eventually(
      [&] { return !sdk::capture_exception([&] { query_mysql("XA COMMIT " + mysql::xa_name(foreign)); }); }));
  expect_failure(dump({"--db", "unserved=" + mysql_url()}), "VOW-5088", "the endpoints lead to cluster");

  // Old markers do not count.
  query_mysql("UPDATE vow_xa SET deadline = deadline - 24 * 3600000");
  const CliResult result = dump({"--db", "unserved=" + postgres_url(), "--db", "money-db=" + mysql_url()});
  EXPECT_EQ(result.exit, Exit::ok) << result.err;
}

TEST_F(Dumps, NameFilesWithoutThePasswordsOfResources) {
  const CliResult result = dump({"--db", "jdbc:postgresql://db/orders?password=secret=" + postgres_url()});
  ASSERT_EQ(result.exit, Exit::ok) << result.err;
  EXPECT_THAT(result.out + contents("dump/manifest.json"), Not(HasSubstr("secret")));
}

TEST_F(Dumps, EndTheirToolsAfterASignal) {
  precede("pg_dump", hang);
  const auto dump_until = [&](int signal_number) {
    fs::remove(path("pid"));
    const pid_t child =
        start_dump({"--db", "orders-db=" + postgres_url(), "--db", "stock-db=" + stock_.url()});
    EXPECT_TRUE(eventually([&] { return fs::exists(path("pid")); })) << contents("err");
    ::kill(child, signal_number);
    return await_dump(child);
  };

  expect_failure(dump_until(SIGINT), "VOW-4052", "interrupted");
  EXPECT_TRUE(hanging_tool_ends());

  dump_until(SIGKILL);
  EXPECT_TRUE(hanging_tool_ends());
  EXPECT_THAT(dumped_files(), Not(::testing::Contains("manifest.json")));
}

TEST(DumpTools, ReportTheirReleasesInSeveralForms) {
  const auto release_of = [](std::string_view banner) {
    const ReleaseNumber found = parse_release(banner);
    return fmt::format("{}.{}", found.major_number, found.minor_number);
  };
  EXPECT_EQ(release_of("pg_dump (PostgreSQL) 15.18 (Debian 15.18-0+deb12u1)"), "15.18");
  EXPECT_EQ(release_of("pg_dump (PostgreSQL) 18beta1"), "18.0");
  EXPECT_EQ(release_of("mariadb-dump  Ver 10.19 Distrib 10.4.34-MariaDB, for debian-linux-gnu"), "10.4");
  EXPECT_EQ(release_of("mariadb-dump from 11.8.2-MariaDB, client 10.19 for debian-linux-gnu"), "11.8");
  EXPECT_EQ(release_of("mysqldump  Ver 8.4.3 for Linux on x86_64"), "8.4");
}

}  // namespace
}  // namespace vow::cli
