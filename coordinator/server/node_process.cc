#include "coordinator/server/node_process.h"

#include <future>
#include <thread>

#include "common/base/random.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "common/net/server.h"
#include "common/process/certificate_watcher.h"
#include "coordinator/api/http/forwarder.h"
#include "coordinator/api/http/server.h"
#include "coordinator/api/seata/listener.h"
#include "coordinator/api/thrift/handler.h"
#include "coordinator/cluster/discovery/bootstrap.h"
#include "coordinator/history/history_store.h"
#include "coordinator/node/boot.h"
#include "coordinator/node/disk_thread.h"
#include "coordinator/server/fd_limits.h"
#include "coordinator/server/http_step_sender.h"
#include "coordinator/server/logging/audit_writer.h"
#include "coordinator/server/logging/election_log.h"
#include "coordinator/server/node_options.h"
#include "coordinator/server/node_store.h"
#include "coordinator/server/peer_network.h"
#include "coordinator/server/process_memory.h"
#include "coordinator/server/supported_version.h"
#include "coordinator/service/coordinator_loop.h"
#include "coordinator/service/iteration_timer.h"

namespace vow::server {
namespace {

using namespace std::chrono_literals;

std::string with_code(const std::string& message, const char* code) {
  return fmt::format("{} (`vow explain {}`)", message, code);
}

// Adds a code to a storage error at startup, unless its message has a more specific one.
std::string with_code(const storage::Error& error) {
  if (error.has_code) return error.message;
  if (error.fault == storage::Fault::wrong_version)
    return with_code(error.message, codes::data_from_a_newer_version);
  const bool is_io_error = error.fault == storage::Fault::failed || error.fault == storage::Fault::no_space;
  return is_io_error ? with_code(error.message, codes::data_directory_unusable) : error.message;
}

std::string with_port(Endpoint endpoint, std::uint16_t port) {
  if (endpoint.port == 0) endpoint.port = port;
  return to_string(endpoint);
}

std::vector<services::CertificateStatus> certificate_status(const tls::Context& context) {
  const auto loaded = context.current();
  return {{"node", loaded->certificate.renewal_ms, loaded->certificate.expiry_ms},
          {"authority", loaded->authority.renewal_ms, loaded->authority.expiry_ms}};
}

}  // namespace

// Members are declared in construction order. They are destroyed in reverse, after the destructor has stopped
// the servers and the loop.
struct NodeProcess::Impl {
  using MaybeError = std::optional<std::string>;

  Impl(const ServeConfig& serve_config, Log logger) : config(serve_config), log(std::move(logger)) {}
  ~Impl();

  [[nodiscard]] MaybeError load_certificates();
  // Sets the options that all listeners share.
  void configure(net::ListenOptions& options, int max_descriptors) const;
  [[nodiscard]] MaybeError start_peer_server();
  void create_coordinator();
  void enable_authentication();
  [[nodiscard]] MaybeError start_discovery();
  [[nodiscard]] MaybeError start_http_server();
  // Returns the metrics that do not need the loop. Thread-safe.
  [[nodiscard]] std::vector<Metric> process_metrics() const;
  void create_forwarder();
  // Describes a node whose loop has not started. Thread-safe.
  [[nodiscard]] std::optional<std::string> startup_state() const;
  [[nodiscard]] MaybeError ensure_cluster(const std::atomic<bool>& stop);
  [[nodiscard]] MaybeError run(const std::atomic<bool>& stop);
  void start_history();
  // Installs the callbacks that follow the membership, log changes of state, and time the iterations.
  void install_loop_hooks(std::uint32_t cluster_version);
  void enable_debug_log();
  [[nodiscard]] MaybeError start_client_server();
  [[nodiscard]] MaybeError start_seata_listener();
  void allow_member_hosts(const machine::Members& members) const;

  const ServeConfig config;
  const Log log;
  const FdThresholds descriptors = fd_thresholds(max_open_files(), max_seata_connections(config));
  Random random{random_seed()};
  // Distinguishes this process from one that runs on a copy of the disk.
  const std::uint64_t process_id = random_seed() | 1;
  std::unique_ptr<AuditWriter> audit;                 // must outlive every call
  std::shared_ptr<api::Authenticator> authenticator;  // null if authentication is disabled
  std::shared_ptr<tls::Context> tls;                  // null if TLS is disabled
  std::shared_ptr<seata::AccessKeys> access_keys;     // null if Seata initiators need none
  HttpStepSender::Options step_options;
  std::unique_ptr<CertificateWatcher> certificate_watcher;
  std::unique_ptr<NodeStore> store;
  NodeId self;
  std::unique_ptr<PeerNetwork> network;
  std::unique_ptr<discovery::ClusterDiscovery> cluster_discovery;  // null if the node started with a cluster
  MemberAddresses own_addresses;
  std::unique_ptr<services::Replica> replica;
  std::unique_ptr<services::NodeCoordinator> coordinator;
  services::IterationTimer iteration_timer;
  std::unique_ptr<services::CoordinatorLoop> loop;
  std::unique_ptr<HttpStepSender> step_sender;
  std::unique_ptr<http::Forwarder> forwarder;
  const std::shared_ptr<http::AllowedHosts> allowed_hosts =
      std::make_shared<http::AllowedHosts>(config.http.allowed_hosts);
  std::unique_ptr<services::HistorySink> history;
  std::unique_ptr<node::DiskThread> disk;
  std::unique_ptr<net::Server> client_server;
  std::unique_ptr<seata::Listener> seata_listener;  // null if it is disabled
  std::unique_ptr<http::Server> http_server;
  std::atomic<bool> is_running = false;
};

NodeProcess::Impl::~Impl() {
  if (http_server) http_server->stop();
  if (seata_listener) seata_listener->stop();
  if (client_server) client_server->stop();
  if (network) network->stop();
  if (loop) loop->stop();
}

NodeProcess::Impl::MaybeError NodeProcess::Impl::load_certificates() {
  std::vector<CertificateWatcher::Watched> watched;
  if (config.tls.is_enabled()) {
    auto loaded = tls::Context::load(tls_options(config));
    if (!loaded) return with_code(loaded.error(), codes::invalid_certificate_or_secret);
    tls = *std::move(loaded);
    watched.push_back({"the TLS certificates", codes::invalid_certificate_or_secret,
                       std::bind_front(&tls::Context::reload, tls)});
  }

  if (config.seata.listen.is_set() && !config.seata.access_keys_file.empty()) {
    access_keys = std::make_shared<seata::AccessKeys>(config.seata.access_keys_file);
    if (const auto loaded = access_keys->reload(); !loaded)
      return with_code(loaded.error(), codes::invalid_certificate_or_secret);
    watched.push_back({"the Seata access keys", codes::invalid_certificate_or_secret,
                       std::bind_front(&seata::AccessKeys::reload, access_keys)});
  }

  step_options = step_sender_options(config);
  for (const auto& [name, service] : step_options.named_services)
    watched.push_back(load_service(service, log));

  if (!watched.empty()) certificate_watcher = std::make_unique<CertificateWatcher>(std::move(watched), log);
  return std::nullopt;
}

void NodeProcess::Impl::configure(net::ListenOptions& options, int max_descriptors) const {
  options.max_descriptors = max_descriptors;
  options.max_strangers =
      std::min(options.max_strangers, config.memory.shares.strangers / 3 / item_bytes::stranger);
  options.log = log_at(log, LogLevel::warning);
  options.tls = tls;
  options.on_handshake_failure = [this](const std::string& address, const std::string& reason) {
    audit->audit_log()->record_rejection({.address = address}, {.call = "tls_handshake"},
                                         {services::Code::unauthenticated, reason, {}});
  };
}

NodeProcess::Impl::MaybeError NodeProcess::Impl::start_peer_server() {
  net::ServerOptions options = peers::peer_server_options();
  options.address = config.peer.listen.host;
  options.port = config.peer.listen.port;
  configure(options, descriptors.peers);
  network = std::make_unique<PeerNetwork>(PeerNetwork::Options{
      .self = self,
      .process_id = process_id,
      .data_directory = config.node.data,
      .server = options,
      .log = log,
      .on_members = [this](const machine::Members& members) { allow_member_hosts(members); }});

  const auto port = network->listen();
  if (!port) return with_code(port.error(), codes::cannot_listen);

  // Members are matched with the declared addresses by their canonical form.
  const auto address = peers::parse_peer_address(with_port(config.peer.advertise, *port));
  if (!address) return address.error();
  own_addresses.peer = to_string(*address);
  return std::nullopt;
}

void NodeProcess::Impl::create_coordinator() {
  own_addresses.name = config.node.name;
  own_addresses.client = to_string(config.client.advertise);
  own_addresses.http = to_string(config.http.advertise);

  replica = std::make_unique<services::Replica>(decision_options(config), config.memory.shares.state);
  coordinator = std::make_unique<services::NodeCoordinator>(coordinator_options(config, own_addresses),
                                                            *replica, random.fork());
  coordinator->on_warning(log_at(log, LogLevel::warning));
  coordinator->on_membership_change(log_at(log, LogLevel::info));
  if (tls) {
    enable_authentication();
    coordinator->status().set_certificates([this] { return certificate_status(*tls); });
  }

  loop = std::make_unique<services::CoordinatorLoop>(
      node::Runner::Options{.tick = std::chrono::milliseconds(config.raft.tick_ms)}, *coordinator);
}

NodeProcess::Impl::MaybeError NodeProcess::Impl::start_discovery() {
  if (store->has_cluster()) return std::nullopt;

  std::vector<std::string> addresses;
  for (const Endpoint& endpoint : config.cluster.initial) addresses.push_back(to_string(endpoint));
  if (addresses.empty()) addresses.push_back(own_addresses.peer);
  auto initial = peers::parse_peer_list(addresses);
  if (!initial) return initial.error();

  peers::PeerList standbys;
  for (const Endpoint& endpoint : config.cluster.standbys) standbys.insert(to_string(endpoint));
  cluster_discovery = std::make_unique<discovery::ClusterDiscovery>(
      discovery::DiscoveryOptions{.self = self,
                                  .address = own_addresses.peer,
                                  .initial = *initial,
                                  .standbys = std::move(standbys),
                                  .is_manual = config.cluster.bootstrap == "manual",
                                  .process_id = process_id,
                                  .supported_version = supported_version(),
                                  .tls = tls,
                                  .log = log_at(log, LogLevel::info)},
      network->service());
  return std::nullopt;
}

std::optional<std::string> NodeProcess::Impl::startup_state() const {
  if (is_running) return std::nullopt;
  if (cluster_discovery) {
    if (auto blocked_on = cluster_discovery->blocked_on()) return blocked_on;
  }
  return fmt::format("node {} is starting", self.value());
}

NodeProcess::Impl::MaybeError NodeProcess::Impl::ensure_cluster(const std::atomic<bool>& stop) {
  if (!cluster_discovery) return std::nullopt;
  const auto discovered = cluster_discovery->wait(stop);
  if (!discovered) return discovered.error();
  if (!*discovered) return "stopped before joining a cluster";

  // Build the first snapshot. Initial members all derive the same state, whereas a new member starts empty
  // and receives its state from the leader.
  const discovery::InitCluster& init = **discovered;
  const discovery::FormedCluster& cluster = init.cluster;
  services::Replica initial_replica(decision_options(config));
  raft::Configuration configuration;
  if (init.has_initial_members) {
    machine::Members members;
    for (const auto& [node, address] : cluster.members) {
      members[node].peer = address;
      configuration.voters.insert(node);
    }
    configuration.version = cluster.version;
    initial_replica.initialize({cluster.identity.cluster_id, cluster.identity.incarnation}, members);
  }

  const auto initialized = store->init_cluster(cluster.identity.cluster_id, cluster.identity.incarnation,
                                               initial_replica, configuration);
  if (!initialized) return with_code(initialized.error());

  set_log_identity(store->identity().cluster_id, store->identity().node.value());
  log(LogLevel::info,
      fmt::format("node {} joined cluster {} as {}", self.value(), cluster.identity.cluster_id,
                  init.has_initial_members ? "an initial member" : "a new member"));
  return std::nullopt;
}

NodeProcess::Impl::MaybeError NodeProcess::Impl::run(const std::atomic<bool>& stop) {
  if (const auto opened = store->open_log(); !opened) return with_code(opened.error());
  auto restored = node::recover(store->log(), store->snapshots(), *replica);
  if (!restored) return with_code(restored.error());

  step_sender = std::make_unique<HttpStepSender>(step_options, *loop);
  coordinator->set_http_step_client(*step_sender);
  start_history();
  disk = std::make_unique<node::DiskThread>(
      store->log(), store->snapshots(), [this](node::DiskEvent event) { loop->report(std::move(event)); });

  // The listeners determine the addresses that this node announces to its peers.
  if (auto error = start_client_server()) return error;
  if (auto error = start_seata_listener()) return error;
  coordinator->set_own_addresses(own_addresses);
  network->connect(store->identity(), own_addresses, *replica, *restored, random.next());
  if (auto error = network->await_old_address_vacated(stop)) return error;

  auto node = std::make_unique<node::Node>(node_options(config, self), *std::move(restored),
                                           node::Node::Dependencies{network->transport(), *disk, *replica},
                                           random.fork());
  install_loop_hooks(node->raft().configuration().version);
  loop->start(std::move(node));
  network->start_delivery(*loop, *coordinator);
  is_running = true;
  return std::nullopt;
}

void NodeProcess::Impl::install_loop_hooks(std::uint32_t cluster_version) {
  loop->on_iteration_end([this] {
    network->refresh(*coordinator);
    if (authenticator)
      authenticator->set_stale(network->is_replaying() || coordinator->machine().applied().index == Index());
  });

  loop->on_iteration_end([this, elections = ElectionLog(self, log)]() mutable {
    elections.observe(coordinator->node().raft(), coordinator->machine().members());
  });

  loop->on_iteration_end([this, logged = cluster_version]() mutable {
    const std::uint32_t version = coordinator->node().raft().configuration().version;
    if (version > logged) {
      log(LogLevel::info,
          fmt::format("the cluster version rises to {}; older releases can no longer run", version));
    }
    logged = version;
  });

  coordinator->status().on_disk_changed([log = log](const services::Check& check) {
    log(check.ok ? LogLevel::info : LogLevel::warning, check.detail);
  });
  if (is_logged(LogLevel::debug)) enable_debug_log();

  loop->on_iteration_end([this] { iteration_timer.end_iteration(); });
}

void NodeProcess::Impl::enable_debug_log() {
  coordinator->on_debug(log_at(log, LogLevel::debug));

  loop->on_iteration_end([this, logged = Index()]() mutable {
    const storage::LogPosition snapshot = coordinator->node().snapshot();
    if (snapshot.index == logged) return;
    logged = snapshot.index;
    log(LogLevel::debug, fmt::format("the latest snapshot covers the log up to index {} of term {}",
                                     snapshot.index.value(), snapshot.term.value()));
  });
}

void NodeProcess::Impl::enable_authentication() {
  api::AuthenticatorOptions options;
  for (const std::string& name : admin_names(config)) options.admins.insert(name);
  authenticator = std::make_shared<api::Authenticator>(std::move(options));

  // The grants are stale until the node has applied its log.
  authenticator->set_stale(true);
  coordinator->on_access_changed([this](const auto& table) { authenticator->publish(table); });
}

void NodeProcess::Impl::start_history() {
  if (config.history.max_bytes == 0) return;
  auto opened = store->open_history();
  if (!opened) {
    log(LogLevel::warning, "history is disabled: " + opened.error().message);
    return;
  }

  const history::StoreOptions options{.max_bytes = config.history.max_bytes,
                                      // One batch fills while another is encoded and written.
                                      .max_buffered_bytes = config.memory.shares.history / 3,
                                      .retention_ms = config.history.retention_ms,
                                      .warn = log_at(log, LogLevel::warning)};
  history = history::open_store(options, *std::move(opened), *loop);
  coordinator->set_history(*history);
}

// The server accepts calls before the loop starts; such calls are queued.
NodeProcess::Impl::MaybeError NodeProcess::Impl::start_client_server() {
  net::ServerOptions options = client_server_options(config);
  configure(options, descriptors.clients);
  options.requires_authentication = authenticator != nullptr;

  // The row hashes of a branch need at most 800,000 bytes.
  const rpc::HandlerOptions handler_options{.limits = {.max_string_bytes = 1u << 20},
                                            .budget = coordinator->call_budget(),
                                            .allow_admin = config.client.allow_admin,
                                            .authenticator = authenticator,
                                            .audit = audit->audit_log()};
  client_server = std::make_unique<net::Server>(
      options, std::make_shared<rpc::Handler>(handler_options, *loop, options.io_threads));

  const auto client_port = client_server->start();
  if (!client_port) return with_code(client_port.error(), codes::cannot_listen);
  own_addresses.client = with_port(config.client.advertise, *client_port);
  return std::nullopt;
}

NodeProcess::Impl::MaybeError NodeProcess::Impl::start_seata_listener() {
  if (!config.seata.listen.is_set()) return std::nullopt;

  seata::Options options = seata_options(config);
  configure(options.server, descriptors.clients);
  if (!config.seata.tls) options.server.tls = nullptr;
  if (options.metadata) {
    configure(*options.metadata, descriptors.clients);
    options.metadata->tls = nullptr;
  }

  options.access_keys = access_keys;
  options.authenticator = authenticator;
  options.member_tls = tls;
  options.audit = audit->audit_log();
  options.budget = coordinator->call_budget();
  seata_listener = std::make_unique<seata::Listener>(std::move(options), *loop, *coordinator);

  const auto addresses = seata_listener->start(self);
  if (!addresses) return with_code(addresses.error(), codes::cannot_listen);
  own_addresses.seata = addresses->seata;
  own_addresses.seata_metadata = addresses->seata_metadata;
  return std::nullopt;
}

// The server starts before the node has a cluster, so that probes succeed and an admin can bootstrap one.
NodeProcess::Impl::MaybeError NodeProcess::Impl::start_http_server() {
  http::Options http_options = http_server_options(config);
  http_options.budget = coordinator->call_budget();
  configure(http_options, descriptors.http);

  http_options.process_metrics = [this] { return process_metrics(); };
  http_options.startup_state = [this] { return startup_state(); };
  http_options.request_init = [this] {
    return cluster_discovery ? cluster_discovery->request_init() : std::nullopt;
  };

  http_options.authenticator = authenticator;
  http_options.requires_authentication = authenticator != nullptr;
  http_options.audit = audit->audit_log();

  create_forwarder();
  http_options.forwarder = forwarder.get();
  http_options.allowed_hosts = allowed_hosts;
  allow_member_hosts({});

  http_server = std::make_unique<http::Server>(http_options, *loop);
  const auto http_port = http_server->start();
  if (!http_port) return with_code(http_port.error(), codes::cannot_listen);
  own_addresses.http = with_port(config.http.advertise, *http_port);
  return std::nullopt;
}

std::vector<Metric> NodeProcess::Impl::process_metrics() const {
  std::vector<Metric> metrics{gauge(
      "process_max_fds", "Maximum number of open file descriptors, including connections", max_open_files())};

  std::map<std::string, net::ServerStats> ports{{"client", client_server->stats()},
                                                {"peer", network->server_stats()}};
  if (seata_listener) ports["seata"] = seata_listener->stats();
  for (const auto& [port, stats] : ports) {
    metrics.push_back(gauge("vow_connections", "Open connections on the client, peer and Seata ports",
                            stats.connections, {{"port", port}}));
    metrics.push_back(
        counter("vow_connections_rejected_total",
                "Connections rejected or displaced because of a limit on connections or open files",
                stats.rejected, {{"port", port}}));
  }

  for (Metric& metric : audit->audit_log()->metrics()) metrics.push_back(std::move(metric));
  metrics.push_back(iteration_timer.metric());
  metrics.push_back(
      gauge("process_resident_memory_bytes", "Resident memory of the process", resident_bytes()));
  metrics.push_back(gauge("vow_heap_bytes", "Heap in use, as the allocator measures it", allocated_bytes()));
  return metrics;
}

void NodeProcess::Impl::create_forwarder() {
  http::Forwarder::Options forwarder_options;
  forwarder_options.client.max_connections =
      std::min(max_outgoing_connections(max_open_files()),
               config.memory.shares.forward_connections / item_bytes::outgoing_connection);
  forwarder_options.client.tls = tls;
  forwarder = std::make_unique<http::Forwarder>(forwarder_options, *loop, coordinator->call_budget());
}

void NodeProcess::Impl::allow_member_hosts(const machine::Members& members) const {
  std::vector<std::string> addresses{to_string(config.http.listen), own_addresses.http, own_addresses.client,
                                     own_addresses.peer};
  for (const auto& [node, member] : members)
    addresses.insert(addresses.end(), {member.http, member.client, member.peer});
  allowed_hosts->set_node_addresses(addresses);
}

Result<std::unique_ptr<NodeProcess>, std::string> NodeProcess::start(const ServeConfig& config, Log log,
                                                                     const std::atomic<bool>& stop) {
  auto impl = std::make_unique<Impl>(config, std::move(log));
  if (auto error = impl->load_certificates()) return Failure{*error};

  auto opened = NodeStore::open(config.node.data, impl->random.fork());
  if (!opened) return Failure{with_code(opened.error())};
  impl->store = *std::move(opened);
  set_log_identity(impl->store->identity().cluster_id, impl->store->identity().node.value());
  impl->self = impl->store->identity().node;

  auto audit = AuditWriter::start(config.audit.file, impl->log);
  if (!audit) return Failure{audit.error()};
  impl->audit = *std::move(audit);

  // The peer and HTTP ports open first, because a node without a cluster needs them to find one.
  if (auto error = impl->start_peer_server()) return Failure{*error};
  impl->create_coordinator();
  if (auto error = impl->start_discovery()) return Failure{*error};
  if (auto error = impl->start_http_server()) return Failure{*error};

  if (auto error = impl->ensure_cluster(stop)) return Failure{*error};
  if (auto error = impl->run(stop)) return Failure{*error};
  return std::unique_ptr<NodeProcess>(new NodeProcess(std::move(impl)));
}

NodeProcess::NodeProcess(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
NodeProcess::~NodeProcess() = default;

void NodeProcess::drain(std::chrono::milliseconds timeout) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (std::chrono::steady_clock::now() < deadline && stop_reason().empty()) {
    const auto promise = std::make_shared<std::promise<bool>>();
    auto future = promise->get_future();
    const bool posted = impl_->loop->post(
        [this, promise](services::Coordinator&) { promise->set_value(impl_->coordinator->drain()); });

    const bool has_responded = posted && future.wait_until(deadline) == std::future_status::ready;
    const bool is_drained = has_responded && !future.get();
    if (is_drained) break;
    std::this_thread::sleep_for(20ms);
  }

  if (impl_->seata_listener) impl_->seata_listener->drain(deadline);
}

void NodeProcess::set_heap_bytes(std::size_t bytes) { impl_->coordinator->set_heap_bytes(bytes); }

NodeId NodeProcess::node() const { return impl_->self; }
const machine::MemberAddresses& NodeProcess::addresses() const { return impl_->own_addresses; }
services::Loop& NodeProcess::loop() { return *impl_->loop; }

std::uint64_t NodeProcess::log_syncs() const { return impl_->disk->log_syncs(); }

std::string NodeProcess::stop_reason() const {
  const auto reason = impl_->loop->fatal_error();
  return reason ? reason->message : impl_->network->duplicate_error();
}

}  // namespace vow::server
