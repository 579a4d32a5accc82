#include "tests/sim/coordinator/identity_workload.h"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "coordinator/service/node_coordinator.h"
#include "coordinator/service/status/diagnostics.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {
namespace {

constexpr const char* checked_resource = "checked";
constexpr NodeId first_checker{5'000};

bool reports_loss(const services::NodeCoordinator& leader) {
  services::Findings findings;
  services::diagnose_recovery(*leader.leader_state(), findings);
  return std::ranges::any_of(findings, [](const wire::Finding& finding) {
    return finding.kind == "database_behind" && finding.message.find("half applied") != std::string::npos;
  });
}

}  // namespace

// A process that repeats the check of its database.
class IdentityWorkload::Checker final : public Client {
 public:
  Checker(IdentityWorkload& workload, const Environment& env, NodeId id, std::string name,
          const Timeouts& timeouts, Database& database, bool is_agent)
      : Client(env, id, std::move(name), timeouts, workload.random_.fork()),
        workload_(workload),
        database_(database) {
    first_.resource = checked_resource;
    first_.process = this->name();
    first_.is_agent = is_agent;
  }

 private:
  using Response = Result<wire::CheckDatabaseResponse, services::Error>;
  using Handler = std::function<void(const wire::CheckDatabaseResponse&)>;

  void on_start() override { schedule_check(); }

  void schedule_check() {
    after(jitter(random_, second), [this] {
      if (workload_.is_stopped_) return;
      if (!workload_.may_check(database_)) return schedule_check();
      send(first_, [this](const wire::CheckDatabaseResponse& cluster) {
        first_.is_agent ? write(cluster) : read(cluster);
      });
    });
  }

  void read(const wire::CheckDatabaseResponse& cluster) { report_later(cluster, database_.position); }

  void write(const wire::CheckDatabaseResponse& cluster) {
    const bool is_current =
        database_.table_id == cluster.expected.table_id && database_.position >= cluster.expected.position;
    if (is_current) database_.position = std::max(database_.position, cluster.next_position);

    // The standby acknowledges the write later, unless a failover comes first.
    const Database written = database_;
    after(jitter(random_, 400 * millisecond), [this, cluster, written] {
      if (database_.timeline != written.timeline) return schedule_check();

      database_.acknowledged = std::max(database_.acknowledged, written.position);
      if (written.position == cluster.next_position && written.position != 0) {
        first_.stored.table_id = written.table_id;
        first_.stored.position = written.position;
      }
      report_later(cluster, written.position);
    });
  }

  // A process may pause between its read and its report.
  void report_later(const wire::CheckDatabaseResponse& cluster, std::int64_t position) {
    wire::DatabaseState found;
    found.table_id = database_.table_id;
    found.position = position;

    wire::CheckDatabaseRequest request = first_;
    request.__set_expected(cluster.expected);
    request.__set_found(found);

    const Time pause = random_.chance(0.1) ? jitter(random_, 3 * second) : 0;
    after(pause, [this, request] {
      send(request, [this](const wire::CheckDatabaseResponse&) { schedule_check(); });
    });
  }

  void send(const wire::CheckDatabaseRequest& request, Handler done) {
    const auto serve = [this, request](services::NodeCoordinator& node,
                                       const std::function<void(Response)>& respond) {
      // A deposed leader may never have learned of the database.
      const bool is_deposed =
          node.is_leader() && node.leader_state()->term() < cluster_.checker().highest_term();
      if (workload_.is_stopped_ || (is_deposed && &database_ != &workload_.original_)) return;

      const Response response = node.sessions().check_database({.check = request});
      workload_.observe(node);
      if (request.__isset.found) workload_.verify(database_, node, request, *response);
      respond(response);
    };

    send_request<Response>(pick_target(), timeouts_.request, serve,
                           [this, done = std::move(done)](const std::optional<Response>& response) {
                             response && response->ok() ? done(**response) : schedule_check();
                           });
  }

  IdentityWorkload& workload_;
  Database& database_;
  wire::CheckDatabaseRequest first_;
};

IdentityWorkload::IdentityWorkload(const Client::Environment& env, const Client::Timeouts& timeouts,
                                   Random random)
    : world_(env.world), random_(random) {
  NodeId id = first_checker;
  const auto add = [&](const char* name, Database& database, bool is_agent) {
    processes_.push_back(std::make_unique<Checker>(*this, env, id, name, timeouts, database, is_agent));
    processes_.back()->start();
    id = id.next();
  };

  add("original/agent0", original_, /*is_agent=*/true);
  add("original/agent1", original_, /*is_agent=*/true);
  add("original/service", original_, /*is_agent=*/false);
  add("copy/agent", copy_, /*is_agent=*/true);
  add("stray/service", stray_, /*is_agent=*/false);
  schedule_fault();
}

IdentityWorkload::~IdentityWorkload() = default;

void IdentityWorkload::schedule_fault() {
  world_.clock.after(jitter(random_, second), [this] {
    if (is_stopped_) return;
    schedule_fault();

    // A restore goes to a position that the copy does not have.
    const bool restores = is_remembered_ && !is_restored_ && random_.chance(0.04);
    if (restores) original_.acknowledged = 1;
    is_restored_ |= restores;

    world_.trace.line("the original database {}", restores ? "is restored" : "fails over");
    original_.position = original_.acknowledged;
    ++original_.timeline;
  });
}

bool IdentityWorkload::may_check(const Database& database) const {
  return &database == &original_ || is_remembered_;
}

// The applied state is committed, so every later leader has it.
void IdentityWorkload::observe(const services::NodeCoordinator& leader) {
  const Term term = leader.leader_state()->term();
  if (loss_replicated_in_ && term >= *loss_replicated_in_ && !reports_loss(leader)) {
    throw Violation("the loss of a database's commits is reported until an operator acknowledges it",
                    fmt::format("the leader of term {} has no such finding", term.value()));
  }

  const auto found = leader.machine().resources().find(checked_resource);
  if (found == leader.machine().resources().end()) return;

  const machine::DatabaseRecord& record = found->second.database;
  is_remembered_ |= record.is_confirmed && record.position > 0;
  if (record.has_loss() && !loss_replicated_in_) loss_replicated_in_ = term;
}

void IdentityWorkload::verify(const Database& database, const services::NodeCoordinator& leader,
                              const wire::CheckDatabaseRequest& request,
                              const wire::CheckDatabaseResponse& response) {
  const bool is_accepted = !response.__isset.wrong_database;
  const std::string details = fmt::format("{} found the position {}, and expected {}", request.process,
                                          request.found.position, request.expected.position);

  if (&database != &original_) {
    if (is_accepted) throw Violation("a copy and a stray database are rejected", details);
    world_.record_event(Rare::other_database_rejected);
  } else if (!is_restored_) {
    if (!is_accepted || reports_loss(leader))
      throw Violation("a failover without a loss raises no alarm", details);
  } else if (is_accepted && request.found.position < request.expected.position) {
    if (!reports_loss(leader))
      throw Violation("a restored database is accepted only with a finding", details);
    world_.record_event(Rare::restored_database_accepted);
  }
}

}  // namespace vow::sim::coordinator
