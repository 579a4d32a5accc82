// Precedence and validation of settings.
#include "coordinator/server/config/config.h"

#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator/server/config/config_keys.h"
#include "coordinator/server/config/memory_limit.h"
#include "coordinator/server/console_links.h"
#include "tests/support/temporary_directory.h"

namespace vow::config {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Pair;
using ::testing::SizeIs;

server::ServeConfig resolve_config(const std::vector<RawSetting>& settings) {
  const auto effective = resolve(settings);
  EXPECT_TRUE(effective.ok()) << (effective.ok() ? "" : to_string(effective.error().front()));
  return effective.ok() ? effective->config : server::ServeConfig{};
}

// Returns all errors as they are printed.
std::string resolve_errors(const std::vector<RawSetting>& settings) {
  const auto effective = resolve(settings);
  if (effective.ok()) return "(accepted)";
  std::string text;
  for (const Diagnostic& diagnostic : effective.error()) text += to_string(diagnostic) + "\n";
  return text;
}

RawSetting find_setting(const std::vector<RawSetting>& settings, const std::string& key) {
  const auto effective = resolve(settings);
  for (const RawSetting& setting : effective->settings) {
    if (setting.key == key) return setting;
  }
  return {};
}

const RawSetting in_file{"client.threads", "3", "vow.toml:7"};
const RawSetting in_variable{"client.threads", "4", "VOW_CLIENT_THREADS"};
const RawSetting in_flag{"client.threads", "5", "--client.threads"};

TEST(Config, PrecedenceIsFlagVariableFileDefault) {
  EXPECT_EQ(resolve_config({}).client.threads, 2u);
  EXPECT_EQ(resolve_config({in_file}).client.threads, 3u);
  EXPECT_EQ(resolve_config({in_file, in_variable}).client.threads, 4u);
  EXPECT_EQ(resolve_config({in_file, in_variable, in_flag}).client.threads, 5u);
}

TEST(Config, RecordsOriginOfEachValue) {
  EXPECT_EQ(find_setting({}, "client.threads").origin, "default");
  EXPECT_EQ(find_setting({in_file}, "client.threads").origin, "vow.toml:7");
  EXPECT_EQ(find_setting({in_file, in_variable}, "client.threads").origin, "VOW_CLIENT_THREADS");
  EXPECT_THAT(resolve({})->settings, SizeIs(config_keys().size()));
}

TEST(Config, DefaultsAreValidAndListenOnLoopback) {
  const server::ServeConfig config = resolve_config({});
  EXPECT_EQ(config.client.listen, (Endpoint{"127.0.0.1", 7400}));
  EXPECT_EQ(config.peer.listen, (Endpoint{"127.0.0.1", 7401}));
  EXPECT_EQ(config.http.listen, (Endpoint{"127.0.0.1", 7480}));
  EXPECT_EQ(config.transactions.max_timeout_ms, 24u * 3600 * 1000);
  EXPECT_EQ(config.memory.budget_bytes, default_memory_budget().bytes);
  EXPECT_THAT(config.cluster.initial, IsEmpty());
}

TEST(Config, SeataPortsBeyondLoopbackNeedAllowedNetworks) {
  const RawSetting listen{"seata.listen", "0.0.0.0:8091", "f:1"}, allow{"seata.allow", "10.0.0.0/8", "f:2"};
  const RawSetting metadata{"seata.metadata_listen", "0.0.0.0:7091", "f:3"};
  EXPECT_THAT(resolve_errors({listen, {"node.insecure", "true", "f:4"}}),
              AllOf(HasSubstr("VOW-1014"), HasSubstr("without seata.allow")));
  EXPECT_THAT(resolve_errors({{"seata.listen", "127.0.0.1:8091", "f:1"}, metadata}),
              AllOf(HasSubstr("VOW-1014"), HasSubstr("without seata.allow")));
  EXPECT_THAT(resolve_errors({listen, {"seata.allow", "10.0.0.0/33", "f:2"}}),
              HasSubstr("invalid seata.allow"));
  EXPECT_THAT(resolve_errors({listen, {"seata.tls", "true", "f:2"}}),
              HasSubstr("needs the node's certificate"));
  EXPECT_THAT(resolve_errors({listen, allow, {"client.max_frame_bytes", "64KiB", "f:4"}}),
              HasSubstr("at least 1MiB"));
  EXPECT_THAT(resolve_errors({allow, metadata}), HasSubstr("but seata.listen is not"));
  EXPECT_THAT(resolve_errors({listen, allow, metadata}), HasSubstr("seata.advertise is not set"));
  EXPECT_EQ(resolve_config({listen, allow, metadata, {"seata.advertise", "a:8091", "f:4"}})
                .seata.metadata_advertise,
            (Endpoint{"a", 7091}));
}

TEST(Config, ConsoleLinksAreHttpUrlsOfDistinctClusters) {
  const std::string valid = "17=https://a.example/vow/, 4294967295 = http://[::1]:7480";
  EXPECT_THAT(*server::parse_console_links(resolve_config({{"http.consoles", valid, "f:1"}}).http.consoles),
              ElementsAre(Pair(17u, "https://a.example/vow/"), Pair(4294967295u, "http://[::1]:7480")));
  for (const char* invalid :
       {"https://a", "17", "b=https://a", "0=https://a", "4294967296=https://a", "17=a:7480",
        "17=javascript:alert(1)", "17=https://", "17=https:///a", "17=https://ada:secret@a",
        "17=https://a/#/sagas", "17=https://a,", "17=https://a,17=https://b"}) {
    EXPECT_THAT(resolve_errors({{"http.consoles", invalid, "f:1"}}), HasSubstr("invalid http.consoles"))
        << invalid;
  }
}

TEST(MemoryBudget, HasAMinimum) {
  EXPECT_THAT(resolve_errors({{"memory.budget", "511MiB", "f:1"}}),
              AllOf(HasSubstr("511MiB is too small"), HasSubstr("at least 512MiB"), HasSubstr("VOW-1027")));
}

TEST(MemoryBudget, LowersOnlySettingsThatExceedTheirShare) {
  const std::vector<RawSetting> settings{{"memory.budget", "512MiB", "f:1"},
                                         {"sessions.max_sessions", "50", "f:2"}};
  EXPECT_EQ(resolve_config(settings).sessions.max_sessions, 50u);
  EXPECT_EQ(resolve_config(settings).client.max_connections, 471u);
  EXPECT_EQ(find_setting(settings, "client.max_connections").origin, "memory.budget");
}

TEST(MemoryBudget, SharesFitTheBudget) {
  using Case = std::pair<std::size_t, bool>;
  for (const auto& [mib, has_seata] :
       {Case(512, false), Case(512, true), Case(2'048, false), Case(65'536, true)}) {
    const server::MemoryShares s = server::divide_memory(mib << 20, has_seata);
    const std::size_t buffers = s.log + s.calls + s.client_requests + s.client_responses + s.http_requests +
                                s.http_responses + s.client_connections + s.http_connections + s.strangers +
                                s.step_connections + s.forward_connections + s.sessions + s.resources +
                                s.recent + s.history + s.seata_connections + s.seata_requests +
                                s.seata_responses + s.seata_strangers;
    EXPECT_LE(2 * s.state + buffers, (mib - 48) << 20);
    EXPECT_GT(s.client_requests, 2 * resolve_config({}).client.max_frame_bytes) << "a principal gets half";
  }
}

TEST(MemoryBudget, DefaultsToLowestCgroupLimit) {
  const testing::TemporaryDirectory root;
  const auto budget_with = [&](const std::string& name, const std::string& content) {
    const std::filesystem::path path = root.path() + name;
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << content << '\n';
    return default_memory_budget(root.path());
  };
  EXPECT_EQ(budget_with("/proc/self/cgroup", "0::/pods/vow").origin, "half of the physical memory");
  EXPECT_EQ(budget_with("/sys/fs/cgroup/pods/vow/memory.max", "max").origin, "half of the physical memory");
  EXPECT_EQ(budget_with("/sys/fs/cgroup/pods/memory.max", "3000").bytes, 3'000u);
  EXPECT_EQ(budget_with("/sys/fs/cgroup/pods/vow/memory.max", "2000").bytes, 2'000u);

  (void)budget_with("/proc/self/cgroup", "5:cpu,cpuacct:/docker/a\n4:memory:/docker/a");
  const std::string v1 = "/sys/fs/cgroup/memory/memory.limit_in_bytes";
  EXPECT_EQ(budget_with(v1, "9223372036854771712").origin, "half of the physical memory");
  EXPECT_EQ(budget_with(v1, "4000").bytes, 4'000u);
}

TEST(Config, AdvertiseDefaultsToListenAddress) {
  EXPECT_EQ(resolve_config({{"peer.listen", "127.0.0.2:1", "f:1"}}).peer.advertise,
            (Endpoint{"127.0.0.2", 1}));
  EXPECT_EQ(resolve_config({{"peer.advertise", "a:2", "f:1"}}).peer.advertise, (Endpoint{"a", 2}));
}

TEST(Config, EveryKeyHasDistinctField) {
  std::set<const void*> members;
  server::ServeConfig config;
  for (const Key& key : config_keys()) {
    const Target target = key.target(config);
    members.insert(std::visit([](auto* member) -> const void* { return member; }, target));
    EXPECT_FALSE(key.help.empty()) << key.name;
  }
  EXPECT_THAT(members, SizeIs(config_keys().size()));
}

TEST(Config, SuggestsNearestKey) {
  EXPECT_THAT(
      resolve_errors({{"client.lisen", "a:1", "vow.toml:3"}}),
      AllOf(HasSubstr("client.lisen"), HasSubstr("(vow.toml:3)"), HasSubstr("Did you mean client.listen?")));
}

TEST(Config, InvalidValueErrorHasKeyOriginAndRange) {
  EXPECT_THAT(resolve_errors({{"client.threads", "65", "VOW_CLIENT_THREADS"}}),
              AllOf(HasSubstr("client.threads"), HasSubstr("'65'"), HasSubstr("(VOW_CLIENT_THREADS)"),
                    HasSubstr("1 to 64")));
  EXPECT_THAT(resolve_errors({{"raft.tick", "50", "vow.toml:1"}}), HasSubstr("250ms"));
  EXPECT_THAT(resolve_errors({{"delivery.default_policy", "fastest", "f:1"}}), HasSubstr("least_latency"));
  EXPECT_THAT(resolve_errors({{"node.insecure", "yes", "f:1"}}), HasSubstr("true or false"));
  EXPECT_THAT(resolve_errors({{"client.listen", "", "f:1"}}), HasSubstr("an address"));
}

TEST(Config, BoundsAreInclusive) {
  EXPECT_EQ(resolve_config({{"client.threads", "64", "f:1"}}).client.threads, 64u);
  EXPECT_EQ(resolve_config({{"client.threads", "1", "f:1"}}).client.threads, 1u);
}

TEST(Config, ReportsAllErrors) {
  EXPECT_THAT(
      resolve({{"a.b", "1", "f:1"}, {"client.threads", "0", "f:2"}, {"log.level", "loud", "f:3"}}).error(),
      SizeIs(3));
}

TEST(Config, SupportsPerResourcePolicy) {
  const server::ServeConfig config = resolve_config({{"delivery.policy.payments-db", "weighted", "f:1"}});
  EXPECT_EQ(config.delivery.default_policy, "round_robin");
  EXPECT_THAT(config.delivery.resource_policies, ElementsAre(Pair("payments-db", "weighted")));
  EXPECT_THAT(resolve_errors({{"delivery.policy.payments-db", "fair", "f:1"}}),
              HasSubstr("payments-db value 'fair'"));
}

TEST(Config, ReadsNamedServices) {
  const ParsedSettings parsed = parse_config_file(R"([services.payments]
      url = "https://pay.example/v1"
      ca_file = "ca.crt"
      cert_file = "vow.crt"
      key_file = "vow.key"
      max_concurrent_requests = 50
      allowed_headers = "x-tenant"
      header_files.Authorization = "/run/secrets/pay"
      header_env.x-api-key = "PAY_KEY"
      headers.api-version = "2")",
                                                  "f");
  std::string printed;
  for (const RawSetting& setting : parsed.settings) printed += to_toml(setting.key, setting.value) + "\n";
  const server::ServiceConfig service =
      resolve_config(parse_config_file(printed, "f").settings).services["payments"];
  EXPECT_EQ(service.url + service.ca_file + service.cert_file + service.key_file,
            "https://pay.example/v1ca.crtvow.crtvow.key");
  EXPECT_EQ(service.max_concurrent_requests, 50u);
  EXPECT_EQ(service.allowed_headers, "x-tenant");
  EXPECT_THAT(service.header_files, ElementsAre(Pair("authorization", "/run/secrets/pay")));
  EXPECT_THAT(service.header_env, ElementsAre(Pair("x-api-key", "PAY_KEY")));
  EXPECT_THAT(service.headers, ElementsAre(Pair("api-version", "2")));
}

TEST(Config, RejectsInvalidServicesWithoutQuotingValues) {
  const struct {
    const char *key, *value, *error;
  } cases[] = {{"a.url", "https://user:hunter2@pay", "without credentials"},
               {"a.url", "https://pay/?key=hunter2", "without credentials"},
               {"a.url", "file:///hunter2", "an http or https URL"},
               {"a.headers.authorization", "hunter2", "expected header_files or header_env"},
               {"a.headers.x-note", "hunter2\r\nhost: b", "without control characters"},
               {"a.header_env.authorization", "Bearer hunter2", "the name of an environment variable"},
               {"a.header_files.authorization", "Bearer hunter2", "the path of a file"},
               {"a.header_files.idempotency-key", "f", "that Vow does not set itself"},
               {"a.max_concurrent_requests", "0", "an integer, 1 to"},
               {"a.token", "hunter2", "unknown setting services.a.token"},
               {"a", "hunter2", "unknown setting services.a"},
               {"b.ca_file", "f", "service b has no url"},
               {"a.cert_file", "f", "incomplete client certificate"},
               {"a.ca_file", "f", "does not use TLS"}};
  for (const auto& [key, value, error] : cases) {
    EXPECT_THAT(resolve_errors({{"services.a.url", "http://pay", "f:1"},
                                {std::string("services.") + key, value, "f:2"}}),
                AllOf(HasSubstr(error), ::testing::Not(HasSubstr("hunter2"))));
  }
}

TEST(Config, InitialMembersNeedNotIncludeSelf) {
  const RawSetting initial{"cluster.initial", "a:7401,b:7401,c:7401", "f:1"};
  EXPECT_TRUE(resolve({initial}).ok());
  EXPECT_THAT(resolve_config({initial, {"peer.advertise", "b:7401", "f:2"}}).cluster.initial, SizeIs(3));
}

TEST(Config, WildcardListenRequiresAdvertise) {
  const RawSetting join{"cluster.initial", "b:7401", "f:1"};
  const RawSetting wildcard{"http.listen", "0.0.0.0:7480", "f:2"};
  const RawSetting insecure{"node.insecure", "true", "f:4"};
  EXPECT_THAT(resolve_errors({join, wildcard, insecure}), HasSubstr("http.advertise is not set"));
  EXPECT_TRUE(resolve({join, wildcard, insecure, {"http.advertise", "a:7480", "f:3"}}).ok());
  EXPECT_TRUE(resolve({wildcard, insecure}).ok()) << "a single node needs no advertised address";
}

TEST(Config, ListeningBeyondLoopbackRequiresTlsOrInsecure) {
  const RawSetting ca{"tls.ca_file", "ca.crt", "f"}, cert{"tls.cert_file", "node.crt", "f"},
      key{"tls.key_file", "node.key", "f"};
  const RawSetting insecure{"node.insecure", "true", "f"};
  for (const char* setting : {"client.listen", "peer.listen", "http.listen"}) {
    for (const char* address : {"0.0.0.0:1", "[::]:1", "192.0.2.1:1"}) {
      const RawSetting listen{setting, address, "f"};
      EXPECT_THAT(resolve_errors({listen}), HasSubstr("vow cert create-ca")) << setting << " " << address;
      EXPECT_TRUE(resolve({listen, insecure}).ok());
      EXPECT_TRUE(resolve({listen, ca, cert, key}).ok());
    }
    for (const char* address : {"127.0.0.2:1", "[::1]:1", "localhost:1"})
      EXPECT_TRUE(resolve({{setting, address, "f"}}).ok()) << address;
  }
  EXPECT_THAT(resolve_errors({cert, key}), HasSubstr("TLS settings are incomplete"));
  EXPECT_THAT(resolve_errors({ca}), HasSubstr("TLS settings are incomplete"));
  EXPECT_THAT(resolve_errors({ca, cert, key, insecure}), HasSubstr("mutually exclusive"));
}

TEST(Config, LimitsTheLengthOfTheNodeName) {
  EXPECT_TRUE(resolve({{"node.name", std::string(128, 'n'), "f:1"}}).ok());
  EXPECT_THAT(resolve_errors({{"node.name", std::string(129, 'n'), "f:1"}}),
              HasSubstr("node.name is 129 bytes"));
}

TEST(Config, RejectsConflictingSettings) {
  EXPECT_THAT(resolve_errors({{"raft.heartbeat_ticks", "5", "f:1"}}), HasSubstr("raft.election_ticks"));
  EXPECT_THAT(resolve_errors({{"transactions.max_timeout", "30s", "f:1"}}), HasSubstr("default_timeout"));
}

TEST(Variables, AreNamedAfterTheirKeys) {
  const ParsedSettings parsed = settings_from_environment({{"VOW_CLIENT_LISTEN", "a:1"}, {"PATH", "/bin"}});
  EXPECT_THAT(parsed.settings, ElementsAre(RawSetting{"client.listen", "a:1", "VOW_CLIENT_LISTEN"}));
  EXPECT_THAT(parsed.errors, IsEmpty());
}

TEST(Variables, RejectsLikelyTypos) {
  EXPECT_THAT(settings_from_environment({{"VOW_CLIENT_LISTNE", "a:1"}}).errors, SizeIs(1));
  EXPECT_THAT(settings_from_environment({{"VOW_NODE_DTA", "/x"}}).errors.at(0).remedy,
              HasSubstr("VOW_NODE_DATA"));
  EXPECT_THAT(settings_from_environment({{"VOW_CLEINT_THREADS", "2"}}).errors, SizeIs(1));
}

TEST(Variables, IgnoresUnrelatedVariables) {
  EXPECT_THAT(settings_from_environment({{"VOW_ENDPOINTS", "a:1"},
                                         {"VOW_SERVICE_HOST", "10.0.0.1"},
                                         {"VOW_CLIENT_SERVICE_HOST", "10.0.0.1"},
                                         {"VOW_CLIENT_SERVICE_PORT", "7400"},
                                         {"VOW_CLIENT_PORT", "tcp://10.0.0.1:7400"},
                                         {"VOW_CLIENT_PORT_7400_TCP_ADDR", "10.0.0.1"},
                                         {"VOW_REWRITE_DOCS", "1"}})
                  .errors,
              IsEmpty());
}

}  // namespace
}  // namespace vow::config
