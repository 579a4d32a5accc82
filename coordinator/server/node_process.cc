#include "coordinator/server/node_process.h"

#include <future>
#include <random>
#include <thread>

#include "coordinator/api/http/relay.h"
#include "coordinator/api/http/server.h"
#include "coordinator/api/thrift/handler.h"
#include "coordinator/cluster/discovery/bootstrap.h"
#include "coordinator/cluster/peers/links.h"
#include "coordinator/cluster/peers/service.h"
#include "coordinator/common/base/strings.h"
#include "coordinator/common/net/server.h"
#include "coordinator/history/history_store.h"
#include "coordinator/node/boot.h"
#include "coordinator/node/disk_thread.h"
#include "coordinator/server/audit_writer.h"
#include "coordinator/server/certificate_watcher.h"
#include "coordinator/server/election_log.h"
#include "coordinator/server/fd_limits.h"
#include "coordinator/server/http_step_sender.h"
#include "coordinator/server/node_options.h"
#include "coordinator/server/node_store.h"
#include "coordinator/service/coordinator_loop.h"

namespace vow::server {
namespace {

using namespace std::chrono_literals;

std::uint64_t random_seed() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device();
}

std::string with_code(const std::string& message, const char* code) {
  return fmt::format("{} (`vow explain {}`)", message, code);
}

// Adds a code to a storage error at startup, unless its message has a more specific one.
std::string with_code(const storage::Error& error) {
  if (error.message.find("VOW-") != std::string::npos) return error.message;
  if (error.fault == storage::Fault::wrong_version) return with_code(error.message, "VOW-1009");
  const bool is_io_error = error.fault == storage::Fault::failed || error.fault == storage::Fault::no_space;
  return is_io_error ? with_code(error.message, "VOW-1006") : error.message;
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
  [[nodiscard]] MaybeError ensure_cluster(const std::atomic<bool>& stop);
  [[nodiscard]] MaybeError init_cluster(const discovery::InitCluster& init);
  [[nodiscard]] MaybeError run(const std::atomic<bool>& stop);
  void enable_authentication();
  void start_history();
  [[nodiscard]] MaybeError start_client_servers();
  [[nodiscard]] MaybeError await_old_address_vacated(const std::atomic<bool>& stop) const;
  [[nodiscard]] std::string duplicate_error() const;
  void apply_membership(const raft::Configuration& configuration, const machine::Members& members);
  void refresh_membership();
  void publish_addresses();

  [[nodiscard]] std::function<void(std::string)> log_at(LogLevel level) const {
    return [log = log, level](const std::string& message) { log(level, message); };
  }

  const ServeConfig config;
  const Log log;
  Random random{random_seed()};
  // Distinguishes this process from one that runs on a copy of the disk.
  const std::uint64_t process_id = random_seed() | 1;
  std::unique_ptr<AuditWriter> audit;                 // must outlive every call
  std::shared_ptr<api::Authenticator> authenticator;  // null if authentication is disabled
  std::shared_ptr<tls::Context> tls;                  // null if TLS is disabled
  std::unique_ptr<CertificateWatcher> certificate_watcher;
  std::unique_ptr<NodeStore> store;
  std::shared_ptr<peers::PeerService> peer_service;
  std::unique_ptr<net::Server> peer_server;
  MemberAddresses own_addresses;
  std::unique_ptr<services::Replica> replica;
  std::unique_ptr<services::NodeCoordinator> coordinator;
  std::unique_ptr<services::CoordinatorLoop> loop;
  std::unique_ptr<HttpStepSender> step_sender;
  std::unique_ptr<http::Relay> relay;
  const std::shared_ptr<http::AllowedHosts> allowed_hosts =
      std::make_shared<http::AllowedHosts>(config.http.allowed_hosts);
  std::unique_ptr<services::HistorySink> history;
  std::unique_ptr<node::DiskThread> disk;
  std::unique_ptr<peers::PeerLinks> links;
  std::unique_ptr<net::Server> client_server;
  std::unique_ptr<http::Server> http_server;
  // The membership last passed to the links. Used on the loop.
  raft::Configuration linked_configuration;
  machine::Members linked_members;
  // The membership in the log at startup. It applies until the log is applied up to `logged_until`.
  machine::Members logged_members;
  Index logged_until;
  std::chrono::steady_clock::time_point last_published_at;
};

NodeProcess::Impl::~Impl() {
  if (http_server) http_server->stop();
  if (client_server) client_server->stop();
  if (peer_service) peer_service->stop_delivery();
  if (peer_server) peer_server->stop();
  if (loop) loop->stop();
}

NodeProcess::Impl::MaybeError NodeProcess::Impl::load_certificates() {
  if (!config.tls.is_enabled()) return std::nullopt;
  auto loaded = tls::Context::load(tls_options(config));
  if (!loaded) return with_code(loaded.error(), "VOW-1015");
  tls = *std::move(loaded);
  certificate_watcher = std::make_unique<CertificateWatcher>(tls, log);
  return std::nullopt;
}

void NodeProcess::Impl::configure(net::ListenOptions& options, int max_descriptors) const {
  options.max_descriptors = max_descriptors;
  options.log = log_at(LogLevel::warning);
  options.tls = tls;
  options.on_handshake_failure = [this](const std::string& address, const std::string& reason) {
    audit->audit_log()->record_rejection({.address = address}, {.call = "tls_handshake"},
                                         {services::Code::unauthenticated, reason, {}});
  };
}

NodeProcess::Impl::MaybeError NodeProcess::Impl::start_peer_server() {
  peer_service =
      std::make_shared<peers::PeerService>(store->identity().node, log_at(LogLevel::warning), process_id);
  net::ServerOptions options = peers::peer_server_options();
  options.address = config.peer.listen.host;
  options.port = config.peer.listen.port;
  configure(options, fd_thresholds(max_open_files()).peers);
  peer_server = std::make_unique<net::Server>(options, peer_service);
  const auto port = peer_server->start();
  if (!port) return with_code(port.error(), "VOW-1010");
  own_addresses.peer = with_port(config.peer.advertise, *port);
  return std::nullopt;
}

NodeProcess::Impl::MaybeError NodeProcess::Impl::ensure_cluster(const std::atomic<bool>& stop) {
  if (store->has_cluster()) return std::nullopt;
  std::vector<std::string> addresses;
  for (const Endpoint& endpoint : config.cluster.initial) addresses.push_back(to_string(endpoint));
  if (addresses.empty()) addresses.push_back(own_addresses.peer);
  auto initial = peers::parse_peer_list(addresses);
  if (!initial) return initial.error();
  const discovery::DiscoveryOptions options{
      .self = store->identity().node,
      .initial = *initial,
      .process_id = process_id,
      .tls = tls,
      .log = log_at(config.cluster.join ? LogLevel::warning : LogLevel::info)};
  auto discovered = config.cluster.join ? discovery::wait_to_join(options, *peer_service, stop)
                                        : discovery::discover_cluster(options, *peer_service, stop);
  if (!discovered) return discovered.error();
  if (!*discovered) return "stopped before joining a cluster";
  return init_cluster(**discovered);
}

NodeProcess::Impl::MaybeError NodeProcess::Impl::init_cluster(const discovery::InitCluster& init) {
  const discovery::FormedCluster& cluster = init.cluster;
  services::Replica initial_replica(decision_options(config));
  raft::Configuration configuration;
  if (init.has_initial_members) {
    machine::Members members;
    for (const auto& [node, address] : cluster.members) {
      members[node].peer = address;
      configuration.voters.insert(node);
    }
    initial_replica.initialize({cluster.identity.cluster_id, cluster.identity.incarnation}, members);
  }
  const auto initialized = store->init_cluster(cluster.identity.cluster_id, cluster.identity.incarnation,
                                               initial_replica, configuration);
  if (!initialized) return with_code(initialized.error());
  set_log_identity(store->identity().cluster_id, store->identity().node.value());
  log(LogLevel::info,
      fmt::format("node {} joined cluster {} with {} initial members", store->identity().node.value(),
                  cluster.identity.cluster_id, cluster.members.size()));
  return std::nullopt;
}

NodeProcess::Impl::MaybeError NodeProcess::Impl::run(const std::atomic<bool>& stop) {
  if (const auto opened = store->open_log(); !opened) return with_code(opened.error());
  const NodeId self = store->identity().node;
  replica = std::make_unique<services::Replica>(decision_options(config));
  auto restored = node::recover(store->log(), store->snapshots(), *replica);
  if (!restored) return with_code(restored.error());

  own_addresses.name = config.node.name;
  own_addresses.client = to_string(config.client.advertise);
  own_addresses.http = to_string(config.http.advertise);
  coordinator = std::make_unique<services::NodeCoordinator>(coordinator_options(config, own_addresses),
                                                            *replica, random.fork());
  coordinator->on_warning(log_at(LogLevel::warning));
  if (tls) enable_authentication();
  if (tls) coordinator->status().set_certificates([this] { return certificate_status(*tls); });
  loop = std::make_unique<services::CoordinatorLoop>(
      node::Runner::Options{.tick = std::chrono::milliseconds(config.raft.tick_ms)}, *coordinator);
  step_sender = std::make_unique<HttpStepSender>(step_sender_options(config), *loop);
  coordinator->set_http_step_client(*step_sender);
  start_history();
  disk = std::make_unique<node::DiskThread>(
      store->log(), store->snapshots(), [this](node::DiskEvent event) { loop->report(std::move(event)); });
  if (auto error = start_client_servers()) return error;
  const peers::PeerLinkOptions link_options{.tls = tls};
  links = std::make_unique<peers::PeerLinks>(
      peers::PeerLinks::Options{.self = self,
                                .cluster_id = ClusterId(store->identity().cluster_id),
                                .address = own_addresses.peer,
                                .client_address = own_addresses.client,
                                .http_address = own_addresses.http,
                                .name = own_addresses.name,
                                .process_id = process_id,
                                .seed = random.next(),
                                .link = link_options,
                                .log = log_at(LogLevel::info),
                                .alarm = log_at(LogLevel::error)});
  logged_members = replica->latest_members(*restored);
  if (!restored->entries.empty()) logged_until = restored->entries.back().index;
  apply_membership(restored->configuration, logged_members);
  if (auto error = await_old_address_vacated(stop)) return error;
  auto node = std::make_unique<node::Node>(node_options(config, self), *std::move(restored),
                                           node::Node::Dependencies{*links, *disk, *replica}, random.fork());
  loop->on_iteration_end([this] { refresh_membership(); });
  loop->on_iteration_end([this, elections = ElectionLog(self, log)]() mutable {
    elections.observe(coordinator->node().raft(), coordinator->machine().members());
  });
  coordinator->status().on_disk_changed([log = log](const services::Check& check) {
    log(check.ok ? LogLevel::info : LogLevel::warning, check.detail);
  });
  loop->start(std::move(node));
  peer_service->start_delivery(
      *links, [this](std::vector<node::PeerMessage> messages) { return loop->deliver(std::move(messages)); });
  return std::nullopt;
}

void NodeProcess::Impl::enable_authentication() {
  api::AuthenticatorOptions options;
  for (const std::string_view admin : split_at(config.auth.admins, ','))
    options.admins.emplace(trim_blanks(admin));
  authenticator = std::make_shared<api::Authenticator>(std::move(options));
  authenticator->set_stale(true);
  coordinator->on_access_changed([this](const auto& table) { authenticator->publish(table); });
}

void NodeProcess::Impl::start_history() {
  if (config.history.max_bytes == 0) return;
  auto opened = store->open_history();
  if (!opened) return log(LogLevel::warning, "history is disabled: " + opened.error().message);
  const history::StoreOptions options{.max_bytes = config.history.max_bytes,
                                      .retention_ms = config.history.retention_ms,
                                      .warn = log_at(LogLevel::warning)};
  history = history::open_store(options, *std::move(opened), *loop);
  coordinator->set_history(*history);
}

// Handles a restart at a new peer address. Normally the other members detect whether the original process is
// still running and this one has a copied disk. A sole voter must check the old address itself.
NodeProcess::Impl::MaybeError NodeProcess::Impl::await_old_address_vacated(
    const std::atomic<bool>& stop) const {
  const NodeId self = store->identity().node;
  const auto known = linked_members.find(self);
  if (known == linked_members.end() || known->second.peer.empty() || known->second.peer == own_addresses.peer)
    return std::nullopt;
  log(LogLevel::warning,
      fmt::format(
          "this node's peer address changed from {} to {}. It rejoins once the old address has been "
          "unresponsive for several seconds and a majority of the voters, not counting this node, agrees. If "
          "too many voters are down, start them first, or restart this node at its old address",
          known->second.peer, own_addresses.peer));
  const bool is_alone =
      linked_configuration.voters == std::set<NodeId>{self} && !linked_configuration.joint();
  while (is_alone && !links->is_old_address_vacated()) {
    if (stop) return "stopped while checking that this node is not also running at its old address";
    if (std::string reason = duplicate_error(); !reason.empty()) return reason;
    std::this_thread::sleep_for(20ms);
  }
  return std::nullopt;
}

// Returns an error message if another process is accepted as this node, or an empty string.
std::string NodeProcess::Impl::duplicate_error() const {
  const auto other = links->replaced_by();
  if (!other) return {};
  return fmt::format(
      "VOW-1013: node {} is running twice, here at {} and at {}, because its data directory was copied. The "
      "other process remains the member. Restart this node with an empty directory instead of {} and with "
      "cluster.join = true, then add it as a new member (`vow explain VOW-1013`)",
      store->identity().node.value(), own_addresses.peer, *other, config.node.data);
}

// The servers accept calls before the loop starts; such calls are queued.
NodeProcess::Impl::MaybeError NodeProcess::Impl::start_client_servers() {
  const FdThresholds thresholds = fd_thresholds(max_open_files());
  net::ServerOptions options = client_server_options(config);
  configure(options, thresholds.clients);
  options.requires_authentication = authenticator != nullptr;
  const rpc::HandlerOptions handler_options{.limits = {},
                                            .budget = coordinator->call_budget(),
                                            .allow_admin = config.client.allow_admin,
                                            .authenticator = authenticator,
                                            .audit = audit->audit_log()};
  client_server = std::make_unique<net::Server>(
      options, std::make_shared<rpc::Handler>(handler_options, *loop, options.io_threads));
  const auto client_port = client_server->start();
  if (!client_port) return with_code(client_port.error(), "VOW-1010");
  own_addresses.client = with_port(config.client.advertise, *client_port);

  http::Options http_options = http_server_options(config);
  http_options.budget = coordinator->call_budget();
  configure(http_options, thresholds.http);
  http_options.process_metrics = [this] {
    std::vector<services::Metric> metrics = connection_metrics(client_server->stats(), peer_server->stats());
    for (services::Metric& metric : audit->audit_log()->metrics()) metrics.push_back(std::move(metric));
    return metrics;
  };
  http_options.authenticator = authenticator;
  http_options.requires_authentication = authenticator != nullptr;
  http_options.audit = audit->audit_log();
  http::Relay::Options relay_options;
  relay_options.client.max_connections = max_outgoing_connections(max_open_files());
  relay_options.client.tls = tls;
  relay = std::make_unique<http::Relay>(relay_options, *loop, coordinator->call_budget());
  http_options.relay = relay.get();
  http_options.allowed_hosts = allowed_hosts;
  http_server = std::make_unique<http::Server>(http_options, *loop);
  const auto http_port = http_server->start();
  if (!http_port) return with_code(http_port.error(), "VOW-1010");
  own_addresses.http = with_port(config.http.advertise, *http_port);
  coordinator->set_own_addresses(own_addresses);
  return std::nullopt;
}

void NodeProcess::Impl::refresh_membership() {
  const raft::Configuration& configuration = coordinator->node().raft().configuration();
  const Index applied = coordinator->machine().applied().index;
  // The log may have been truncated since startup.
  if (applied >= std::min(logged_until, coordinator->node().raft().log().last().index))
    logged_until = Index();
  if (authenticator) authenticator->set_stale(logged_until != Index() || applied == Index());
  const machine::Members& members =
      logged_until == Index() ? coordinator->machine().members() : logged_members;
  if (configuration != linked_configuration || members != linked_members)
    apply_membership(configuration, members);
  publish_addresses();
}

// Only the leader replicates the addresses that members advertise.
void NodeProcess::Impl::publish_addresses() {
  const auto now = std::chrono::steady_clock::now();
  if (!coordinator->is_leader() || now < last_published_at + 500ms) return;
  last_published_at = now;
  for (const auto& [node, addresses] : links->advertised_addresses()) {
    if (linked_configuration.is_member(node)) coordinator->on_peer_addresses(node, addresses);
  }
}

void NodeProcess::Impl::apply_membership(const raft::Configuration& configuration,
                                         const machine::Members& members) {
  linked_configuration = configuration;
  linked_members = members;
  std::vector<std::string> addresses{to_string(config.http.listen), own_addresses.http, own_addresses.client,
                                     own_addresses.peer};
  for (const auto& [node, member] : members)
    addresses.insert(addresses.end(), {member.http, member.client, member.peer});
  allowed_hosts->set_node_addresses(addresses);
  std::map<NodeId, std::string> peers;
  discovery::FormedCluster cluster{{store->identity().cluster_id, store->identity().incarnation}, {}};
  for (const NodeId node : configuration.members()) {
    const auto known = members.find(node);
    peers[node] = known == members.end() ? std::string() : known->second.peer;
    cluster.members[node] = peers[node];
  }
  std::set<NodeId> voters = configuration.voters;
  voters.insert(configuration.voters_outgoing.begin(), configuration.voters_outgoing.end());
  links->set_peers(peers, voters);
  peer_service->set_discovery_response(discovery::formed_response(store->identity().node, cluster));
}

Result<std::unique_ptr<NodeProcess>, std::string> NodeProcess::start(const ServeConfig& config, Log log,
                                                                     const std::atomic<bool>& stop) {
  auto impl = std::make_unique<Impl>(config, std::move(log));
  if (auto error = impl->load_certificates()) return Failure{*error};
  auto opened = NodeStore::open(config.node.data, impl->random.fork());
  if (!opened) return Failure{with_code(opened.error())};
  impl->store = *std::move(opened);
  set_log_identity(impl->store->identity().cluster_id, impl->store->identity().node.value());
  auto audit = AuditWriter::start(config.audit.file, impl->log);
  if (!audit) return Failure{audit.error()};
  impl->audit = *std::move(audit);
  if (auto error = impl->start_peer_server()) return Failure{*error};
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
    if (posted && future.wait_until(deadline) == std::future_status::ready && !future.get()) return;
    std::this_thread::sleep_for(20ms);
  }
}

NodeId NodeProcess::node() const { return impl_->store->identity().node; }
std::string NodeProcess::client_address() const { return impl_->own_addresses.client; }
std::string NodeProcess::peer_address() const { return impl_->own_addresses.peer; }
std::string NodeProcess::http_address() const { return impl_->own_addresses.http; }
services::Loop& NodeProcess::loop() { return *impl_->loop; }

std::uint64_t NodeProcess::log_syncs() const { return impl_->disk->log_syncs(); }

std::string NodeProcess::stop_reason() const {
  const auto reason = impl_->loop->fatal_error();
  return reason ? reason->message : impl_->duplicate_error();
}

}  // namespace vow::server
