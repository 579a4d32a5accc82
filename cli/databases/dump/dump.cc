// vow dump
#include <algorithm>
#include <atomic>
#include <cctype>
#include <chrono>
#include <filesystem>
#include <future>
#include <memory>
#include <set>
#include <stop_token>
#include <thread>

#include <Poco/String.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/client/progress_line.h"
#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/databases/database_flags.h"
#include "cli/databases/dump/directory.h"
#include "cli/databases/dump/plan.h"
#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/base/scope_exit.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "common/types/xid.h"
#include "coordinator/server/serve.h"
#include "coordinator/service/types/routes.h"
#include "database-tools/participant_database.h"

#include "vow/client.h"
#include "vow/snapshot.h"

namespace vow::cli {
namespace {

// The longest pause that the coordinator allows, because mysqldump has to start within it.
constexpr std::chrono::milliseconds dump_pause_limit{1'500};
constexpr std::chrono::milliseconds dump_poll_interval{50};
constexpr const char* dump_error_prefix = "cannot dump the databases";

struct DumpFlags {
  DatabaseFlags databases;
  std::string directory;
  std::string timeout = "2m";
  bool allow_unknown = false;
};

struct DumpFormat {
  const char* kind;
  const char* suffix;
  DumpPlan (*plan)(const DumpRequest&);
};

DumpFormat dump_format(const DatabaseUrl& url) {
  if (url.kind == DatabaseUrl::Kind::postgres) return {"postgres", ".dump", plan_postgres_dump};
  if (url.kind == DatabaseUrl::Kind::mysql) return {"mysql", ".sql", plan_mysql_dump};
  return {"sqlite", ".db", plan_sqlite_dump};
}

struct DatabaseDump {
  NamedDatabase target;
  std::string file_name{};
  std::string path{};
  DumpPlan plan{};
  std::unique_ptr<vow::reader> source{};

  // Set once the file is complete.
  FileDigest digest{};
  std::string warnings{};
};
using DatabaseDumps = std::vector<DatabaseDump>;

// The moment that a dump shows.
struct DumpMoment {
  std::int64_t time_ms = 0;
  std::int64_t paused_ms = 0;
};

std::string format_dump_size(std::uint64_t bytes) {
  const auto value = static_cast<double>(bytes);
  if (value < 1e6) return fmt::format("{:.1f} kB", value / 1e3);
  return value < 1e9 ? fmt::format("{:.1f} MB", value / 1e6) : fmt::format("{:.2f} GB", value / 1e9);
}

// Runs `task`, and names the database in its failure.
template <class Task>
void with_dump_errors(const DatabaseDump& dump, Task&& task) {
  try {
    task();
  } catch (const std::exception& exception) {
    const auto* coded = dynamic_cast<const vow::error*>(&exception);
    throw CommandFailed({"cannot dump " + sanitize(dump.target.resources.front()), dump.target.url.redacted,
                         error_message(exception), coded != nullptr ? coded->remedy() : std::string(),
                         coded != nullptr ? coded->code() : std::string(codes::dump_failed)});
  }
}

// Returns the name of a database's file. The name of a Seata resource is a JDBC URL.
std::string dump_file_name(const NamedDatabase& target) {
  std::string stem = target.resources.front().substr(0, 200);
  for (char& character : stem) {
    const bool is_plain = std::isalnum(static_cast<unsigned char>(character)) != 0;
    const bool is_inner_mark = &character != &stem.front() && (character == '-' || character == '.');
    if (!is_plain && !is_inner_mark) character = '_';
  }
  return stem + dump_format(target.url).suffix;
}

DatabaseDumps select_dumps(const Context& context, const DatabaseFlags& flags) {
  DatabaseDumps dumps;
  std::set<std::string> file_names;
  for (NamedDatabase& target : parse_databases(context, flags)) {
    if (target.resources.empty()) {
      throw CommandFailed(
          {"the database has no resource name", target.url.redacted,
           "a dump pauses the commits of named resources",
           "Pass --db RESOURCE=URL for each name that the services use; see `vow participants`.",
           codes::invalid_arguments});
    }

    // The names appear in the output. The coordinator compares Seata's without their passwords.
    for (std::string& name : target.resources) {
      if (name.starts_with("jdbc:")) name = services::display_resource(name);
    }

    std::string file_name = dump_file_name(target);
    if (!file_names.insert(file_name).second) {
      throw CommandFailed({"two databases would be written to " + file_name, target.url.redacted, "",
                           "Give each resource one URL. The first resource of a database names its file.",
                           codes::invalid_arguments});
    }

    limit_connect_time(context, target.url);
    dumps.push_back({.target = std::move(target), .file_name = std::move(file_name)});
  }
  return dumps;
}

vow::misuse snapshot_rejected(const std::string& cause, const std::string& remedy) {
  return vow::misuse({.code = codes::snapshot_rejected,
                      .message = "cannot open a snapshot: " + cause,
                      .remedy = remedy,
                      .xid = {}});
}

// Throws if the database has a recent commit that the hold would not have paused. Unlike the SDK's check, this
// also rejects other clusters, and names that belong to another file of the dump.
void require_all_writers(const NamedDatabase& target, std::uint32_t cluster_id) {
  const auto database = participant_database(target.url);
  const auto run = [&](const std::string& query) { return database->query(query); };
  auto writers = sql::recent_writers(run, std::to_string(now_ms()));
  for (const std::string& name : target.resources) writers.erase(sql::scope_of(cluster_id, name));

  for (const auto& [scope, text] : writers) {
    const std::optional<txn::Xid> xid = txn::parse_xid(text);
    if (!xid || xid->cluster_id == 0) continue;  // a one-phase commit

    if (xid->cluster_id == cluster_id) {
      throw snapshot_rejected(
          fmt::format("transaction {} has written the database under a name that was left out", text),
          fmt::format(
              "Repeat the URL for each of its names. `vow tx show {}` lists the transaction's resources",
              text));
    }
    throw snapshot_rejected(
        fmt::format(
            "cluster {} has written the database in the last minutes, but the endpoints lead to cluster {}",
            xid->cluster_id, cluster_id),
        "Pass the endpoints of the one cluster that writes it. If a cluster was replaced, retry in five "
        "minutes");
  }
}

client_options dump_client_options(const Context& context) {
  // A hold on one cluster does not pause the others, so --cluster must not hide them.
  Context unrestricted = context;
  unrestricted.cluster.clear();
  if (unrestricted.clusters().size() > 1) {
    throw CommandFailed({dump_error_prefix, "", "the endpoints list several clusters",
                         "Stop the services, and dump each database with its own tool.",
                         codes::snapshot_rejected});
  }

  client_options options = context.sdk_options();
  for (const Endpoint& address : context.client().client_addresses(dump_error_prefix)) {
    options.endpoints.push_back(to_string(address));
  }
  return options;
}

std::uint64_t dumped_bytes(const DatabaseDumps& dumps) {
  std::uint64_t total = 0;
  for (const DatabaseDump& dump : dumps) {
    std::error_code missing;
    const std::uintmax_t size = std::filesystem::file_size(dump.path, missing);
    if (!missing) total += size;
  }
  return total;
}

// Completes and syncs all files in parallel. The first failure stops the others.
void write_dump_files(const Context& context, DatabaseDumps& dumps, const vow::snapshot& view,
                      std::stop_source& stopping) {
  std::vector<std::future<void>> running;
  const ScopeExit stop_others([&] {
    if (!running.empty()) stopping.request_stop();  // the destructors of the futures wait
  });

  const std::stop_token stop = stopping.get_token();
  for (DatabaseDump& dump : dumps) {
    running.push_back(std::async(std::launch::async, [&dump, stop, handle = view.handle(*dump.source)] {
      with_dump_errors(dump, [&] {
        dump.warnings = dump.plan.write_file(handle);
        dump.digest = seal_dump_file(dump.path, stop);
      });
    }));
  }

  ProgressLine progress(context);
  const auto started = std::chrono::steady_clock::now();
  while (!running.empty()) {
    const auto elapsed =
        std::chrono::duration_cast<std::chrono::seconds>(std::chrono::steady_clock::now() - started);
    progress.show(fmt::format("Dumping: {} of {} databases complete, {} written in {} s",
                              dumps.size() - running.size(), dumps.size(),
                              format_dump_size(dumped_bytes(dumps)), elapsed.count()));

    running.front().wait_for(dump_poll_interval);
    for (std::future<void>& task : running) {
      if (task.wait_for(std::chrono::seconds(0)) == std::future_status::ready) task.get();
    }
    std::erase_if(running, [](const std::future<void>& task) { return !task.valid(); });
  }
}

DumpMoment dump_snapshot(const Context& context, const client_options& connection,
                         const snapshot_options& options, DatabaseDumps& dumps, std::stop_source& stopping) {
  reader_list readers;
  for (const DatabaseDump& dump : dumps) readers.emplace_back(*dump.source);

  if (!context.as_json()) context.err << "Opening a consistent snapshot.\n" << std::flush;
  vow::client sdk_client(connection);
  return sdk_client.snapshot(readers, options, [&](vow::snapshot& view) {
    const DumpMoment moment{.time_ms = now_ms(), .paused_ms = view.paused().count()};
    if (!context.as_json()) {
      context.err << fmt::format("The snapshot is open. Commits were paused for {} ms.\n", moment.paused_ms);
    }

    write_dump_files(context, dumps, view, stopping);
    return moment;
  });
}

Poco::JSON::Array manifest_strings(const std::vector<std::string>& strings) {
  Poco::JSON::Array array;
  for (const std::string& text : strings) array.add(sanitize_utf8(text));
  return array;
}

// The manifest has no URLs, so that it cannot reveal credentials.
JsonObject dump_manifest(const DatabaseDumps& dumps, const DumpMoment& moment) {
  Poco::JSON::Array entries;
  for (const DatabaseDump& dump : dumps) {
    entries.add(json_object({{"resources", manifest_strings(dump.target.resources)},
                             {"kind", std::string(dump_format(dump.target.url).kind)},
                             {"server_version", dump.plan.server_version},
                             {"file", dump.file_name},
                             {"bytes", dump.digest.bytes},
                             {"sha256", dump.digest.sha256},
                             {"uncovered_tables", manifest_strings(dump.plan.uncovered_tables)}}));
  }
  return json_object({{"format", 1},
                      {"time", fmt::format("{:%Y-%m-%dT%H:%M:%S}Z", fmt::gmtime(moment.time_ms / 1'000))},
                      {"time_ms", moment.time_ms},
                      {"paused_ms", moment.paused_ms},
                      {"databases", entries}});
}

Exit report_dump(const Context& context, const DatabaseDumps& dumps, const JsonObject& manifest,
                 const std::string& directory) {
  Table files({"FILE", "SIZE", "RESOURCES"});
  for (const DatabaseDump& dump : dumps) {
    files.row({dump.file_name, format_dump_size(dump.digest.bytes),
               fmt::format("{}", fmt::join(dump.target.resources, ", "))});
  }
  context.print(manifest,
                files.text(context.color) + fmt::format("The dump in {} is complete.\n", directory));

  Exit result = Exit::ok;
  for (const DatabaseDump& dump : dumps) {
    if (!dump.warnings.empty())
      context.report({"the tool has warned", dump.file_name, sanitize(dump.warnings)});
    if (dump.plan.uncovered_tables.empty()) continue;

    context.report({"the snapshot does not cover the tables that do not use InnoDB", dump.file_name,
                    sanitize(fmt::format("{}", fmt::join(dump.plan.uncovered_tables, ", "))),
                    "Their rows may be from a later moment. Convert them with ALTER TABLE ... ENGINE=InnoDB.",
                    codes::tables_not_covered});
    result = Exit::degraded;
  }
  return result;
}

Exit write_dump(const Context& context, const DumpFlags& flags, std::stop_source& stopping) {
  const snapshot_options options{.timeout = parse_duration_flag("--timeout", flags.timeout),
                                 .pause_limit = dump_pause_limit,
                                 .allow_unknown = flags.allow_unknown,
                                 .stop = stopping.get_token()};

  // Check everything that needs no hold, so that a dump that cannot succeed pauses no commit.
  DatabaseDumps dumps = select_dumps(context, flags.databases);
  const client_options connection = dump_client_options(context);
  const auto cluster = context.client().call(dump_error_prefix, calls::show_cluster);

  DumpDirectory directory(flags.directory);
  for (DatabaseDump& dump : dumps) {
    dump.path = directory.add(dump.file_name);
    const DumpRequest request{dump.target.url, dump.path, context.environment, options.stop};
    with_dump_errors(dump, [&] {
      dump.plan = dump_format(request.url).plan(request);
      require_all_writers(dump.target, static_cast<std::uint32_t>(cluster->cluster_id));
    });
    dump.source = std::make_unique<vow::reader>(dump.target.resources, dump.plan.begin_reading);
  }

  // Write the manifest only after the snapshot has returned, because that checks the readers once more.
  const DumpMoment moment = dump_snapshot(context, connection, options, dumps, stopping);
  const JsonObject manifest = dump_manifest(dumps, moment);
  directory.commit(pretty(manifest));

  return report_dump(context, dumps, manifest, flags.directory);
}

// Replaces the remedies that name options of the SDK.
std::string dump_remedy(const vow::error& failure) {
  if (failure.code() == codes::no_consistent_snapshot) {
    return "See `vow status`. If the holds expire, run the dump closer to the databases.";
  }
  return Poco::replace(failure.remedy(), "allow_unknown", "--allow-unknown");
}

Exit run_dump(const Context& context, const DumpFlags& flags) {
  // Turn SIGINT and SIGTERM into a stop request, which releases the hold, ends the tools and removes the files.
  const std::atomic<bool>& is_signalled = server::handle_stop_signals();
  std::stop_source stopping;
  const std::jthread watcher([&](const std::stop_token& finished) {
    while (!finished.stop_requested() && !is_signalled) std::this_thread::sleep_for(dump_poll_interval);
    stopping.request_stop();
  });

  try {
    return write_dump(context, flags, stopping);
  } catch (const vow::error& thrown) {
    const vow::error failure = is_signalled ? dump_interrupted() : thrown;
    throw CommandFailed(
        {dump_error_prefix, "", error_message(failure), dump_remedy(failure), failure.code()});
  }
}

}  // namespace

void add_dump(CLI::App& app, Context& context) {
  const auto flags = std::make_shared<DumpFlags>();
  CLI::App* subcommand =
      add_subcommand(app, context, "dump",
                     "Dump participant databases at one consistent point (exit 2 if tables are not covered); "
                     "`vow backup` saves the coordinator",
                     "vow dump --db orders-db=postgresql://backup@db.example/orders "
                     "--db payments-db=mysql://backup@db.example/payments /backups/monday",
                     [&context, flags] { return run_dump(context, *flags); });

  subcommand
      ->add_option("directory", flags->directory, "New or empty directory for the files and the manifest")
      ->required()
      ->option_text("DIRECTORY");
  add_database_flags(*subcommand, flags->databases);
  subcommand
      ->add_option("--timeout", flags->timeout,
                   "Time limit for opening the snapshot, but not for writing the files (default: 2m)")
      ->option_text("DURATION");
  subcommand->add_flag("--allow-unknown", flags->allow_unknown,
                       "Accept a resource that the cluster does not know, such as that of a stopped service");
}

}  // namespace vow::cli
