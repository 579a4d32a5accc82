#include "tests/sim/coordinator/scenario.h"

#include <array>

#include <fmt/format.h>

#include "tests/sim/coordinator/program.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

constexpr machine::Bootstrap identity{.cluster_id = 7, .incarnation = 3};
// Client process ids are above all node ids.
constexpr NodeId first_process{1'000};

Rare policy_event(services::Policy policy) {
  using services::Policy;
  switch (policy) {
    case Policy::round_robin:
      return Rare::policy_round_robin;
    case Policy::weighted:
      return Rare::policy_weighted;
    case Policy::random:
      return Rare::policy_random;
    case Policy::least_outstanding:
      return Rare::policy_least_outstanding;
    case Policy::consistent_hash:
      return Rare::policy_consistent_hash;
    case Policy::least_latency:
      return Rare::policy_least_latency;
  }
  return Rare::policy_round_robin;
}

services::NodeCoordinator& coordinator_of(Host& host) {
  return dynamic_cast<CoordinatorProgram&>(host.program()).coordinator();
}

}  // namespace

CoordinatorScenario::CoordinatorScenario(World& world)
    : world_(world),
      options_(draw_scenario_options(world.options)),
      checker_(world, identity),
      saga_workload_(world, checker_.sagas(), Random(world.options.seed ^ 0x5a9a5a9a5a9a5a9aULL)),
      next_process_(first_process) {
  if (world.options.declares_members) membership_.emplace(world, Random(world.options.seed));
  if (varies_placement(world.options)) placement_.emplace(world, Random(world.options.seed));
  if (world.options.has_registered_workload)
    registered_.emplace(world, checker_, identity, options_.decisions,
                        Random(world.options.seed ^ 0x5ea7a5ea7a5ea7a5ULL));
  if (world.options.has_hold_workload)
    holds_.emplace(world, checker_, registered_->checker(),
                   Random(world.options.seed ^ 0x401d401d401d401dULL));
}

CoordinatorScenario::~CoordinatorScenario() = default;

std::unique_ptr<Program> CoordinatorScenario::make(NodeId node, Random random) {
  services::CoordinatorOptions options = options_.coordinator;
  options.own_addresses.client = to_string(node);
  if (membership_) options.own_addresses.peer = membership_->address_of(node);
  if (placement_) options.home_cluster_id = placement_->draw_home();
  options.leader.replace_after_ms = 2'000;
  auto program = std::make_unique<CoordinatorProgram>(world_, access_checker_, saga_workload_.rest(),
                                                      options_.decisions, options, random);
  program->on_leader_ready([this](NodeId leader) {
    for (const auto& process : initiators_) process->retry_at(leader);
    if (holds_) holds_->on_leader_ready(leader);
  });
  program->on_leader_iteration([this](const services::Leader& leader) {
    for (const auto& database : databases_)
      abandonment_checker_.check(leader, cluster_->checker().highest_term(), *database);
  });
  return program;
}

std::unique_ptr<Program> CoordinatorScenario::make_initial(bool is_initial_member) {
  auto program = std::make_unique<CoordinatorProgram>(world_, access_checker_, saga_workload_.rest(),
                                                      options_.decisions, options_.coordinator, Random(0));
  if (is_initial_member)
    program->machine().initialize(identity,
                                  membership_ ? membership_->initial_members() : machine::Members());
  return program;
}

void CoordinatorScenario::start(const Context& context) {
  Random random = context.random;
  cluster_ = &context.cluster;
  wire_ = std::make_unique<Wire>(world_, context.network, options_.wire, random.fork());
  const Client::Environment env{world_, *wire_, context.cluster, checker_};
  add_participants(env, random);
  if (options_.has_agents) add_agents(env, random);
  add_initiators(env, random);
  for (std::size_t index = 0; index < options_.lock_clients; ++index) {
    lock_clients_.push_back(std::make_unique<LockClient>(env, next_process_, fmt::format("locker{}", index),
                                                         options_.timeouts, lock_checker_, registry_,
                                                         random.fork()));
    next_process_ = next_process_.next();
  }
  watcher_ = std::make_unique<Watcher>(env, next_process_, "watcher", options_.timeouts,
                                       options_.watch_interval, registry_, random.fork());

  ClientNemesis::Victims victims;
  victims.processes = saga_workload_.start(env, options_.timeouts, options_.starters, next_process_);
  if (registered_) {
    const std::vector<Client*> applications =
        registered_->start(env, options_.timeouts, registry_, victims.processes.back()->id());
    victims.processes.insert(victims.processes.end(), applications.begin(), applications.end());
  }
  std::vector<Database*> databases;
  for (const auto& process : participants_) victims.processes.push_back(process.get());
  for (const auto& process : initiators_) victims.processes.push_back(process.get());
  for (const auto& process : lock_clients_) victims.processes.push_back(process.get());
  for (const auto& database : databases_) databases.push_back(database.get());
  victims.databases = databases;
  for (Client* process : victims.processes) process->start();
  watcher_->start();
  restorer_ = std::make_unique<Restorer>(
      context, *this, Restorer::Checkers{checker_, lock_checker_, access_checker_, saga_workload_.effects()},
      Restorer::Configuration{identity.cluster_id, options_.decisions}, victims.processes, databases,
      random.fork());
  restorer_->on_restored([this](services::Replica& state) {
    abandonment_checker_.restored();
    if (registered_) registered_->restored(state);
    if (holds_) holds_->checker().restored();
    if (placement_) placement_->restored(state.machine());
    if (identity_) identity_->stop();
  });
  restorer_->start();
  nemesis_ = std::make_unique<ClientNemesis>(context, std::move(victims), random.fork());
  nemesis_->start();
  if (holds_) holds_->start(context.cluster, databases, registered_->resources());
  operator_ = std::make_unique<TransactionOperator>(context, checker_, std::move(databases), random.fork());
  operator_->start();
  if (membership_) membership_->start(context);
  if (placement_) placement_->start(context.cluster);
  if (has_service_outages(world_.options)) {
    outages_.emplace(world_, context.cluster, registry_.participants, random.fork());
    outages_->start();
  }
  if (world_.options.has_identity_workload) identity_.emplace(env, options_.timeouts, random.fork());
}

void CoordinatorScenario::add_participants(const Client::Environment& env, Random& random) {
  for (std::size_t index = 0; index < options_.resources; ++index) {
    const std::string resource = fmt::format("r{}", index);
    databases_.push_back(
        std::make_unique<Database>(world_, checker_, resource, options_.database, random.fork()));
    const std::uint64_t instances = random.between(1, options_.max_instances);
    for (std::uint64_t instance = 0; instance < instances; ++instance) {
      add_participant(env, fmt::format("{}/{}", resource, instance), Participant::Role::service,
                      *databases_.back(), random);
    }
  }
}

void CoordinatorScenario::add_agents(const Client::Environment& env, Random& random) {
  using Role = Participant::Role;
  for (const auto& database : databases_) {
    if (random.chance(0.7))
      add_participant(env, database->resource() + "/agent", Role::agent, *database, random);
  }

  databases_.push_back(std::make_unique<Database>(world_, checker_, "s", options_.database, random.fork()));
  Database& database = *databases_.back();
  add_participant(env, "s/0", Role::stateless, database, random);
  add_participant(env, "s/1", Role::stateless, database, random);
  add_participant(env, "s/agent0", Role::agent, database, random);
  if (random.chance(0.3)) add_participant(env, "s/agent1", Role::agent, database, random);
}

void CoordinatorScenario::add_participant(const Client::Environment& env, const std::string& name,
                                          Participant::Role role, Database& database, Random& random) {
  Participant::Behavior behavior = options_.participant;
  behavior.role = role;
  behavior.policy = policy_event(options_.coordinator.leader.delivery.policy);
  behavior.weight = static_cast<std::uint32_t>(random.between(1, 5));
  participants_.push_back(std::make_unique<Participant>(env, next_process_, name, options_.timeouts, behavior,
                                                        database, random.fork()));
  next_process_ = next_process_.next();

  Participant* const added = participants_.back().get();
  if (role != Participant::Role::agent) registry_.participants.push_back(added);
  if (role == Participant::Role::service) registry_.step_executors.push_back(added);
}

void CoordinatorScenario::add_initiators(const Client::Environment& env, Random& random) {
  for (std::size_t index = 0; index < options_.initiators; ++index) {
    initiators_.push_back(std::make_unique<Initiator>(env, next_process_, fmt::format("i{}", index),
                                                      options_.timeouts, options_.initiator, registry_,
                                                      random.fork()));
    if (options_.has_agents) initiators_.back()->replace_sessions();
    next_process_ = next_process_.next();
  }
}

void CoordinatorScenario::settle() {
  for (const auto& process : participants_) process->disable_faults();
  for (const auto& process : initiators_) process->finish_with(2);
  for (const auto& process : lock_clients_) process->finish();
  saga_workload_.settle();
  if (registered_) registered_->settle();
  if (holds_) holds_->settle();
  operator_->settle();
  restorer_->settle();
  if (membership_) membership_->settle();
  if (placement_) placement_->settle();
  if (outages_) outages_->settle();
  if (identity_) identity_->stop();
  nemesis_->heal_all();
}

std::optional<std::string> CoordinatorScenario::pending_work() {
  if (auto pending = pending_client_work()) return pending;
  if (auto pending = membership_ ? membership_->pending_work() : std::nullopt) return pending;
  if (auto pending = pending_leader_work()) return pending;
  auto retained = retained_decisions();
  if (!retained) return recent_writes();
  // All work is finished, so decisions can be compacted. Several skips are needed if the log's time is ahead
  // of all clocks.
  if (!skipped_at_ || world_.clock.now() > *skipped_at_ + 5 * second) {
    skipped_at_ = world_.clock.now();
    world_.skipped_time += options_.decisions.grace_period_ms * millisecond + 60 * second;
    world_.trace.line("time skips past all deadlines");
  }
  return retained;
}

std::optional<std::string> CoordinatorScenario::pending_client_work() const {
  for (const auto& process : lock_clients_) {
    if (!process->is_finished()) return fmt::format("{} waits for its locks", process->name());
  }
  for (const auto& process : initiators_) {
    if (!process->is_finished()) return fmt::format("{} waits for its transactions", process->name());
  }
  for (const auto& process : participants_) {
    if (auto busy = process->pending_work()) return busy;
  }
  for (const auto& database : databases_) {
    const auto prepared = database->prepared();
    if (!prepared.empty())
      return fmt::format("{} is prepared in {}", brief(prepared.front()), database->resource());
  }
  if (auto pending = registered_ ? registered_->pending_work() : std::nullopt) return pending;
  return saga_workload_.pending_work();
}

std::optional<std::string> CoordinatorScenario::pending_leader_work() const {
  Host* leader = cluster_->leader();
  if (leader == nullptr || !coordinator_of(*leader).is_leader()) return "there is no leader";
  const services::Leader& leader_state = *coordinator_of(*leader).leader_state();
  for (const txn::State state : {txn::State::open, txn::State::preparing, txn::State::deciding,
                                 txn::State::committing, txn::State::rolling_back}) {
    if (leader_state.transactions().open().count(state) > 0)
      return fmt::format("{} transactions are {}", leader_state.transactions().open().count(state),
                         txn::name(state));
  }
  if (const std::size_t running = coordinator_of(*leader).machine().sagas().size(); running > 0)
    return fmt::format("{} sagas are running", running);
  if (const std::size_t entries = coordinator_of(*leader).machine().registered().unfinished(); entries > 0)
    return fmt::format("{} registered transactions are unfinished", entries);
  const locks::LockTable& locks = coordinator_of(*leader).machine().locks();
  if (locks.entries().size() + locks.leases().size() > 0) return "locks or leases remain";
  if (coordinator_of(*leader).machine().restore_info().is_recovering)
    return "the cluster is in recovery mode";
  if (!leader_state.holds().is_idle()) return "holds remain";
  if (leader_state.delivery().undelivered() > 0) return "commands are undelivered";
  const std::size_t unfinished = coordinator_of(*leader).machine().decisions().unfinished();
  if (unfinished > 0) return fmt::format("{} decisions are unfinished", unfinished);
  return std::nullopt;
}

std::optional<std::string> CoordinatorScenario::retained_decisions() const {
  for (Host* host : cluster_->running()) {
    if (!cluster_->checker().configuration().is_member(host->id())) continue;
    const machine::Machine& state = coordinator_of(*host).machine();
    const std::size_t retained = state.decisions().size() + state.registered().finished().size();
    if (retained > 0) return fmt::format("node {} still keeps {} decisions", host->id().value(), retained);

    // A resource name stays charged until the deadline of its last commit request, even after a rollback.
    const services::Leader* const leader = coordinator_of(*host).leader_state();
    if (leader != nullptr && leader->ledger().charged()[services::Limit::decided_names] > 0)
      return fmt::format("node {} still charges for resource names", host->id().value());
  }
  return std::nullopt;
}

// An idle cluster must not write to its log.
std::optional<std::string> CoordinatorScenario::recent_writes() {
  const Index committed = cluster_->checker().committed();
  const Time now = world_.clock.now();
  if (!idle_since_ || idle_since_->second != committed) idle_since_ = {now, committed};
  if (now >= idle_since_->first + 2 * second) return std::nullopt;
  return fmt::format("the idle cluster wrote entry {}", committed.value());
}

// Checks that finished work has released all of its charges.
void CoordinatorScenario::check_charges(const services::Leader& leader) {
  using services::Limit;
  const services::Ledger& ledger = leader.ledger();
  const locks::LockTable& locks = leader.context().machine.locks();

  // These objects may outlive the workload.
  services::Amounts expected;
  expected[Limit::leases] = locks.leases().size();
  expected[Limit::lock_requests] = locks.entries().size();
  expected[Limit::scan_reports] = leader.scan_reports().worst(ledger.usage(Limit::scan_reports).max).size();
  for (const auto& [session, details] : leader.context().owners.open_sessions()) {
    expected[Limit::sessions] += details.weight.amount();
    expected[Limit::served_names] += details.served_names.amount();
  }

  for (std::size_t i = 0; i < services::limit_count; ++i) {
    const auto limit = static_cast<Limit>(i);

    // A session number is not reused within the term.
    if (limit == Limit::session_numbers) continue;
    if (ledger.charged()[limit] == expected[limit]) continue;

    throw Violation("all charges return to zero",
                    fmt::format("the leader charges {} {} instead of {}", ledger.charged()[limit],
                                services::limit_info(limit).unit, expected[limit]));
  }

  const services::LimitUsage state = ledger.usage(Limit::state);
  if (state.used >= state.max)
    throw Violation("admission resumes once all work has finished", services::describe_usage(state));
}

// Queries every node about every transaction, and checks that no earlier outcome is contradicted.
void CoordinatorScenario::check_end() {
  checker_.check_end();
  saga_workload_.effects().check_end();
  std::size_t still_known = 0;
  for (Host* host : cluster_->running()) {
    services::NodeCoordinator& coordinator = coordinator_of(*host);
    coordinator.check_invariants();
    if (const services::Leader* const leader = coordinator.leader_state()) check_charges(*leader);
    for (const txn::Xid& xid : registry_.transactions) {
      const txn::Response response =
          coordinator.transactions().outcome(xid, std::nullopt, txn::CallerRole::watcher);
      checker_.check_response(host->id(), xid, std::nullopt, response);
      still_known += response.verdict == txn::Verdict::committed ? 1 : 0;
      // The first query for a later term of a lost history only starts a confirmation of the leadership.
      if (coordinator.is_leader() && response.verdict == txn::Verdict::not_leader &&
          xid.deciding_term() <= coordinator.leader_state()->term())
        throw Violation("the leader resolves every transaction of its cluster",
                        brief(xid) + " is unresolved");
    }
  }
  if (still_known > 0) world_.record_event(Rare::committed_by_bit);
}

}  // namespace vow::sim::coordinator
