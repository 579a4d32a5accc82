#include "coordinator/server/node_process.h"

#include <future>
#include <random>
#include <thread>

#include "coordinator/api/http/server.h"
#include "coordinator/api/thrift/handler.h"
#include "coordinator/cluster/discovery/bootstrap.h"
#include "coordinator/cluster/peers/links.h"
#include "coordinator/cluster/peers/service.h"
#include "coordinator/common/net/server.h"
#include "coordinator/history/history_store.h"
#include "coordinator/node/boot.h"
#include "coordinator/node/disk_thread.h"
#include "coordinator/server/fd_limits.h"
#include "coordinator/server/http_step_sender.h"
#include "coordinator/server/node_options.h"
#include "coordinator/server/node_store.h"
#include "coordinator/service/coordinator_loop.h"

namespace vow::server {
namespace {

using namespace std::chrono_literals;

std::uint64_t draw() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device();
}

std::string with_port(const Endpoint& advertised, std::uint16_t port) {
  Endpoint endpoint = advertised;
  if (endpoint.port == 0) endpoint.port = port;
  return to_string(endpoint);
}

}  // namespace

// Members are declared in construction order. They are destroyed in reverse, after the destructor has stopped
// the servers and the loop.
struct NodeProcess::Parts {
  using Failed = std::optional<std::string>;

  Parts(const ServeConfig& the_config, Log the_log) : config(the_config), log(std::move(the_log)) {}
  ~Parts();

  [[nodiscard]] Failed open_store();
  [[nodiscard]] Failed listen_to_peers();
  [[nodiscard]] Failed have_a_cell(const std::atomic<bool>& stop);
  [[nodiscard]] Failed begin(const discovery::BeginCell& beginning);
  [[nodiscard]] Failed run(const std::atomic<bool>& stop);
  void keep_history();
  [[nodiscard]] Failed open_doors();
  [[nodiscard]] Failed leave_old_address(const std::atomic<bool>& stop) const;
  [[nodiscard]] std::string replaced() const;
  void members_changed(const raft::Configuration& configuration, const machine::Members& members);
  void look_at_members();
  void pass_on_addresses();

  [[nodiscard]] std::function<void(std::string)> say(LogLevel level) const {
    return [log = log, level](const std::string& what) { log(level, what); };
  }

  const ServeConfig config;
  const Log log;
  Random random{draw()};
  // Distinguishes this process from one that runs on a copy of the disk.
  const std::uint64_t process = draw() | 1;
  std::unique_ptr<NodeStore> store;
  std::shared_ptr<peers::PeerService> peer_service;
  std::unique_ptr<net::Server> peer_server;
  MemberAddresses own;
  std::unique_ptr<services::Replica> replica;
  std::unique_ptr<services::NodeCoordinator> coordinator;
  std::unique_ptr<services::CoordinatorLoop> loop;
  std::unique_ptr<StepRequests> step_requests;
  std::unique_ptr<http::Sender> to_members;
  std::unique_ptr<history::Keeper> history;
  std::unique_ptr<node::DiskThread> disk;
  std::unique_ptr<peers::PeerLinks> links;
  std::unique_ptr<net::Server> client_server;
  std::unique_ptr<http::Server> http_server;
  // The membership last passed to the links. Used on the loop.
  raft::Configuration linked;
  machine::Members linked_members;
  // The membership in the log at startup. It applies until the log is applied up to `logged_until`.
  machine::Members logged_members;
  Index logged_until;
  std::chrono::steady_clock::time_point passed_on_at;
};

NodeProcess::Parts::~Parts() {
  if (http_server) http_server->stop();
  if (client_server) client_server->stop();
  if (peer_service) peer_service->stop_delivery();
  if (peer_server) peer_server->stop();
  if (loop) loop->stop();
}

NodeProcess::Parts::Failed NodeProcess::Parts::open_store() {
  auto opened = NodeStore::open(config.node.data, random.fork());
  if (!opened) return opened.error().what;
  store = *std::move(opened);
  return std::nullopt;
}

NodeProcess::Parts::Failed NodeProcess::Parts::listen_to_peers() {
  peer_service =
      std::make_shared<peers::PeerService>(store->identity().node, say(LogLevel::warning), process);
  net::ServerOptions options = peers::peer_server_options();
  options.address = config.peer.listen.host;
  options.port = config.peer.listen.port;
  options.descriptors_max = share_open_files(open_files_max()).peers;
  options.log = say(LogLevel::warning);
  peer_server = std::make_unique<net::Server>(options, peer_service);
  const auto port = peer_server->start();
  if (!port) return port.error();
  own.peer = with_port(config.peer.advertise, *port);
  return std::nullopt;
}

NodeProcess::Parts::Failed NodeProcess::Parts::have_a_cell(const std::atomic<bool>& stop) {
  if (store->has_cell()) return std::nullopt;
  std::vector<std::string> addresses;
  for (const Endpoint& endpoint : config.cluster.initial) addresses.push_back(to_string(endpoint));
  if (addresses.empty()) addresses.push_back(own.peer);
  auto initial = peers::parse_peer_list(addresses);
  if (!initial) return initial.error();
  const discovery::DiscoveryOptions options{
      .self = store->identity().node,
      .initial = *initial,
      .process = process,
      .log = say(config.cluster.join ? LogLevel::warning : LogLevel::info)};
  auto met = config.cluster.join ? discovery::wait_to_be_added(options, *peer_service, stop)
                                 : discovery::discover_cell(options, *peer_service, stop);
  if (!met) return met.error();
  if (!*met) return "stopped before joining a cluster";
  return begin(**met);
}

NodeProcess::Parts::Failed NodeProcess::Parts::begin(const discovery::BeginCell& beginning) {
  const discovery::FormedCell& cell = beginning.cell;
  services::Replica first(decision_options(config));
  raft::Configuration configuration;
  if (beginning.with_first_members) {
    machine::Members members;
    for (const auto& [node, address] : cell.members) {
      members[node].peer = address;
      configuration.voters.insert(node);
    }
    first.found({cell.identity.cell, cell.identity.incarnation}, members);
  }
  const auto begun = store->begin(cell.identity.cell, cell.identity.incarnation, first, configuration);
  if (!begun) return begun.error().what;
  log(LogLevel::info, fmt::format("node {} joined cluster {} with {} initial members",
                                  store->identity().node.value(), cell.identity.cell, cell.members.size()));
  return std::nullopt;
}

NodeProcess::Parts::Failed NodeProcess::Parts::run(const std::atomic<bool>& stop) {
  if (const auto opened = store->open_log(); !opened) return opened.error().what;
  const NodeId self = store->identity().node;
  replica = std::make_unique<services::Replica>(decision_options(config));
  auto restored = node::recover(store->log(), store->snapshots(), *replica);
  if (!restored) return restored.error().what;

  own.name = config.node.name;
  own.client = to_string(config.client.advertise);
  own.http = to_string(config.http.advertise);
  coordinator =
      std::make_unique<services::NodeCoordinator>(coordinator_options(config, own), *replica, random.fork());
  coordinator->on_warning(say(LogLevel::warning));
  loop = std::make_unique<services::CoordinatorLoop>(
      node::Runner::Options{.tick = std::chrono::milliseconds(config.raft.tick_ms)}, *coordinator);
  step_requests = std::make_unique<StepRequests>(step_request_options(config), *loop);
  coordinator->set_step_caller(*step_requests);
  keep_history();
  disk = std::make_unique<node::DiskThread>(
      store->log(), store->snapshots(), [this](node::DiskEvent event) { loop->report(std::move(event)); });
  if (auto failed = open_doors()) return failed;
  links = std::make_unique<peers::PeerLinks>(peers::PeerLinks::Options{.self = self,
                                                                       .cell = CellId(store->identity().cell),
                                                                       .address = own.peer,
                                                                       .client_address = own.client,
                                                                       .http_address = own.http,
                                                                       .name = own.name,
                                                                       .process = process,
                                                                       .seed = random.next(),
                                                                       .link = {},
                                                                       .log = say(LogLevel::info),
                                                                       .alarm = say(LogLevel::error)});
  logged_members = replica->members_in(*restored);
  if (!restored->entries.empty()) logged_until = restored->entries.back().index;
  members_changed(restored->configuration, logged_members);
  if (auto failed = leave_old_address(stop)) return failed;
  auto node = std::make_unique<node::Node>(node_options(config, self), *std::move(restored),
                                           node::Node::Ports{*links, *disk, *replica}, random.fork());
  loop->at_turn_end([this] { look_at_members(); });
  coordinator->status().on_disk_changed([log = log](const services::Check& disk) {
    log(disk.ok ? LogLevel::info : LogLevel::warning, disk.detail);
  });
  loop->start(std::move(node));
  peer_service->start_delivery(
      *links, [this](std::vector<node::PeerMessage> messages) { return loop->deliver(std::move(messages)); });
  return std::nullopt;
}

void NodeProcess::Parts::keep_history() {
  if (config.history.bytes_max == 0) return;
  auto opened = store->open_history();
  if (!opened) return log(LogLevel::warning, "history is disabled: " + opened.error().what);
  const history::Keeper::Options options{.bytes_max = config.history.bytes_max,
                                         .keep_ms = config.history.keep_ms,
                                         .warn = say(LogLevel::warning)};
  history = std::make_unique<history::Keeper>(options, *std::move(opened), *loop);
  coordinator->set_history(*history);
}

// Handles a restart at a new peer address. Normally the other members detect whether the original process is
// still running and this one has a copied disk. A sole voter must check the old address itself.
NodeProcess::Parts::Failed NodeProcess::Parts::leave_old_address(const std::atomic<bool>& stop) const {
  const NodeId self = store->identity().node;
  const auto known = linked_members.find(self);
  if (known == linked_members.end() || known->second.peer.empty() || known->second.peer == own.peer)
    return std::nullopt;
  log(LogLevel::warning,
      fmt::format(
          "this node's peer address changed from {} to {}. It rejoins once the old address has been "
          "unresponsive for several seconds and a majority of the voters, not counting this node, agrees. If "
          "too many voters are down, start them first, or restart this node at its old address",
          known->second.peer, own.peer));
  const bool is_alone = linked.voters == std::set<NodeId>{self} && !linked.joint();
  while (is_alone && !links->old_address_is_left()) {
    if (stop) return "stopped while checking that this node is not also running at its old address";
    if (std::string why = replaced(); !why.empty()) return why;
    std::this_thread::sleep_for(20ms);
  }
  return std::nullopt;
}

// Returns an error message if another process is accepted as this node, or an empty string.
std::string NodeProcess::Parts::replaced() const {
  const auto other = links->replaced_by();
  if (!other) return {};
  return fmt::format(
      "VOW-1013: node {} is running twice, here at {} and at {}, because its data directory was copied. The "
      "other process remains the member. Restart this node with an empty directory instead of {} and with "
      "cluster.join = true, then add it as a new member (`vow explain VOW-1013`)",
      store->identity().node.value(), own.peer, *other, config.node.data);
}

// The servers accept calls before the loop starts; such calls are queued.
NodeProcess::Parts::Failed NodeProcess::Parts::open_doors() {
  const OpenFilesShares files = share_open_files(open_files_max());
  net::ServerOptions options = client_server_options(config);
  options.descriptors_max = files.clients;
  options.log = say(LogLevel::warning);
  const rpc::HandlerOptions handler_options{
      .limits = {}, .takes_operator_acts = config.client.operators, .on_operator_act = say(LogLevel::info)};
  client_server = std::make_unique<net::Server>(
      options, std::make_shared<rpc::Handler>(handler_options, *loop, options.io_threads));
  const auto client_port = client_server->start();
  if (!client_port) return client_port.error();
  own.client = with_port(config.client.advertise, *client_port);

  http::Options http_options = http_server_options(config);
  http_options.descriptors_max = files.http;
  http_options.log = say(LogLevel::warning);
  http_options.process_metrics = [this] {
    return metrics_of_connections(client_server->figures(), peer_server->figures());
  };
  http_options.on_operator_act = say(LogLevel::info);
  to_members = std::make_unique<http::Sender>(http::Sender::Options{.thread = "vow-relay"}, *loop);
  http_options.to_members = to_members.get();
  http_server = std::make_unique<http::Server>(http_options, *loop);
  const auto http_port = http_server->start();
  if (!http_port) return http_port.error();
  own.http = with_port(config.http.advertise, *http_port);
  coordinator->set_own_addresses(own);
  return std::nullopt;
}

void NodeProcess::Parts::look_at_members() {
  const raft::Configuration& configuration = coordinator->node().raft().configuration();
  const Index applied = coordinator->machine().applied().index;
  // The log may have been truncated since startup.
  if (applied >= std::min(logged_until, coordinator->node().raft().log().last().index))
    logged_until = Index();
  const machine::Members& members =
      logged_until == Index() ? coordinator->machine().members() : logged_members;
  if (configuration != linked || members != linked_members) members_changed(configuration, members);
  pass_on_addresses();
}

// Only the leader replicates the addresses that members advertise.
void NodeProcess::Parts::pass_on_addresses() {
  const auto now = std::chrono::steady_clock::now();
  if (!coordinator->is_leading() || now < passed_on_at + 500ms) return;
  passed_on_at = now;
  for (const auto& [node, addresses] : links->what_peers_say()) {
    if (linked.is_member(node)) coordinator->described(node, addresses);
  }
}

void NodeProcess::Parts::members_changed(const raft::Configuration& configuration,
                                         const machine::Members& members) {
  linked = configuration;
  linked_members = members;
  std::map<NodeId, std::string> peers;
  discovery::FormedCell cell{{store->identity().cell, store->identity().incarnation}, {}};
  for (const NodeId node : configuration.members()) {
    const auto known = members.find(node);
    peers[node] = known == members.end() ? std::string() : known->second.peer;
    cell.members[node] = peers[node];
  }
  std::set<NodeId> voters = configuration.voters;
  voters.insert(configuration.voters_outgoing.begin(), configuration.voters_outgoing.end());
  links->set_peers(peers, voters);
  peer_service->set_discovery_answer(discovery::formed_answer(store->identity().node, cell));
}

Result<std::unique_ptr<NodeProcess>, std::string> NodeProcess::start(const ServeConfig& config, Log log,
                                                                     const std::atomic<bool>& stop) {
  auto parts = std::make_unique<Parts>(config, std::move(log));
  for (const auto& step : {std::function([&] { return parts->open_store(); }),
                           std::function([&] { return parts->listen_to_peers(); }),
                           std::function([&] { return parts->have_a_cell(stop); }),
                           std::function([&] { return parts->run(stop); })}) {
    if (auto failed = step()) return Failure{*std::move(failed)};
  }
  return std::unique_ptr<NodeProcess>(new NodeProcess(std::move(parts)));
}

NodeProcess::NodeProcess(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
NodeProcess::~NodeProcess() = default;

void NodeProcess::drain(std::chrono::milliseconds at_most) {
  const auto end = std::chrono::steady_clock::now() + at_most;
  while (std::chrono::steady_clock::now() < end && stopped().empty()) {
    const auto asked = std::make_shared<std::promise<bool>>();
    auto answer = asked->get_future();
    const bool posted = parts_->loop->post(
        [this, asked](services::Coordinator&) { asked->set_value(parts_->coordinator->drain()); });
    if (posted && answer.wait_until(end) == std::future_status::ready && !answer.get()) return;
    std::this_thread::sleep_for(20ms);
  }
}

NodeId NodeProcess::node() const { return parts_->store->identity().node; }
std::string NodeProcess::client_address() const { return parts_->own.client; }
std::string NodeProcess::peer_address() const { return parts_->own.peer; }
std::string NodeProcess::http_address() const { return parts_->own.http; }
services::Loop& NodeProcess::loop() { return *parts_->loop; }

std::uint64_t NodeProcess::log_syncs() const { return parts_->disk->log_syncs(); }

std::string NodeProcess::stopped() const {
  const auto why = parts_->loop->stopped();
  return why ? why->what : parts_->replaced();
}

}  // namespace vow::server
