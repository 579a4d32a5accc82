#include "coordinator/service/status/diagnostics.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include <fmt/format.h>

#include "coordinator/common/base/units.h"
#include "coordinator/service/txn/txn_view.h"

namespace vow::services {
namespace {

using Findings = std::vector<wire::Finding>;
enum class Severity : std::uint8_t { warning, critical };

// Allows time for participants to find a new leader, and for a retry after a transient failure.
constexpr std::int64_t stuck_after_ms = 2'000;
constexpr std::int64_t slow_after_ms = 10'000;
constexpr std::int64_t long_open_after_ms = 30'000;
// A lost process without pending commands may have been retired, so it is reported only for this long.
constexpr std::int64_t missed_for_ms = 600'000;
constexpr std::int64_t hot_from_waiting = 3;
constexpr std::int64_t many_rollbacks = 10;

wire::Finding& note(Findings& to, std::string kind, Severity severity, std::string what, std::string advice) {
  wire::Finding& one = to.emplace_back();
  one.kind = std::move(kind);
  one.critical = severity == Severity::critical;
  one.what = std::move(what);
  one.advice = std::move(advice);
  return one;
}

std::string counted(std::int64_t count, std::string_view one, std::string_view several) {
  return fmt::format("{} {}", count, count == 1 ? one : several);
}

std::string lasting(std::int64_t ms) { return about(static_cast<std::uint64_t>(ms)); }

// Returns the node's HTTP address if known, which operators recognize more easily than its ID.
std::string node_named(const StatusService& in, NodeId node) {
  const auto known = in.machine().members().find(node);
  return known == in.machine().members().end() || known->second.http.empty() ? to_string(node)
                                                                             : known->second.http;
}

void find_in_checks(const StatusService& in, Findings& all) {
  for (const Check& check : in.checks()) {
    if (check.ok || check.name == "capacity") continue;
    if (check.name == "leader") {
      note(all, "no_leader", Severity::critical, "The cluster has no leader, so transactions cannot commit.",
           "No data is lost. An election takes a few seconds. If this persists, start the nodes that are "
           "down: a majority must be up and able to reach each other.");
      continue;
    }
    note(all, "node_not_ready", Severity::warning,
         fmt::format("Node {} is not ready: {}.", node_named(in, in.node().self()), check.detail),
         "See the node's log for details.")
        .__set_node(to_string(in.node().self()));
  }
}

void find_in_members(const StatusService& in, const Trends& trends, Findings& all) {
  const raft::Status status = in.node().raft().status();
  for (const raft::FollowerStatus& each : status.followers) {
    const std::string name = node_named(in, each.node);
    if (!each.active) {
      note(all, "node_silent", Severity::warning, fmt::format("Node {} is unreachable.", name),
           "The cluster is available while a majority is up. Restart the node with its data, or check the "
           "network between it and the leader.");
    } else if (each.match < trends.committed_before) {
      note(all, "node_lags", Severity::warning,
           fmt::format("Node {} is lagging {} behind the leader.", name,
                       counted(number(status.commit.value() - each.match.value()), "entry", "entries")),
           "A restarted node catches up automatically. Otherwise, check for a slow or full disk or a slow "
           "network; see the node's /readyz?verbose and its log.");
    } else if (const auto astray_ms = in.node().clock_astray_ms(each.node)) {
      note(all, "node_not_ready", Severity::warning,
           fmt::format("Node {} is not ready: its clock is {} most members' clocks.", name,
                       distance(*astray_ms)),
           "Fix time synchronization on its host. Until then, it should not be the leader.");
    } else {
      continue;
    }
    all.back().__set_node(to_string(each.node));
  }
}

void find_in_limits(const Leader& leader, Findings& all) {
  for (const Limit& limit : leader.limits()) {
    if (limit.standing() == Limit::Standing::far) continue;
    note(all, "limit", limit.standing() == Limit::Standing::reached ? Severity::critical : Severity::warning,
         words_of(limit) + ".", "Identify the clients that cause the load, or raise this setting on all nodes.");
  }
}

// Returns true if the resource's backlog is stuck and a finding was added.
bool find_in_backlog(const ResourceShown& of, Findings& all) {
  if (of.oldest_ms < stuck_after_ms) return false;
  const bool is_step = of.oldest_xid.empty();
  const std::string waiting = fmt::format("{} waited for {}{}",
                                          is_step ? counted(of.backlog, "saga has", "sagas have")
                                                  : counted(of.backlog, "branch has", "branches have"),
                                          of.backlog == 1 ? "" : "up to ", lasting(of.oldest_ms));
  if (of.instances == 0) {
    note(all, "participant_down", is_step ? Severity::warning : Severity::critical,
         fmt::format("No process serves {}: {}.", of.resource, waiting),
         fmt::format("Start {}, or check its connection to the coordinators. Pending work then completes "
                     "automatically{}.",
                     of.lost_process.empty() ? "its service" : of.lost_process + " again",
                     is_step ? "" : "; until then its rows stay locked"));
  } else if (of.failing > 0) {
    note(all, "resource_fails", Severity::critical,
         fmt::format("{} is failing to finish transactions: {}.", of.resource, waiting),
         "Fix its database. Vow retries automatically, and the affected rows stay locked until it succeeds.")
        .__set_error(of.last_error);
  } else if (of.oldest_ms >= slow_after_ms) {
    note(all, "resource_slow", Severity::warning, fmt::format("{} is falling behind: {}.", of.resource, waiting),
         "Start more instances of its service, or check its database for slow queries.");
  } else {
    return false;
  }
  all.back().__set_resource(of.resource);
  if (!is_step) all.back().__set_xid(of.oldest_xid);
  return true;
}

void find_in_resources(std::vector<ResourceShown> resources, Findings& all) {
  std::erase_if(resources,
                [](const ResourceShown& each) { return each.backlog == 0 && each.lost_process.empty(); });
  std::stable_sort(resources.begin(), resources.end(),
                   [](const auto& a, const auto& b) { return a.oldest_ms > b.oldest_ms; });
  std::set<std::string> named{""};  // report each lost process once, even if it served several resources
  for (const ResourceShown& each : resources) {
    if (all.size() > findings_max) return;
    const bool is_stuck = find_in_backlog(each, all);
    if (!is_stuck && each.lost_for_ms >= missed_for_ms) continue;
    if (!named.insert(each.lost_process).second || is_stuck) continue;
    note(all, "participant_down", Severity::warning,
         fmt::format("No process serves {}: {} disconnected {} ago.", each.resource, each.lost_process,
                     lasting(each.lost_for_ms)),
         "The process crashed or cannot reach the coordinators. Work that needs it is blocked until it "
         "reconnects.")
        .__set_resource(each.resource);
  }
}

void find_in_sagas(const StatusService& in, Findings& all) {
  struct Group {
    sagas::SagaId oldest;
    sagas::Attempts::Progress progress;
    std::int64_t count = 0;
  };
  std::map<std::tuple<std::string, std::string, bool>, Group>
      groups;  // by saga name, step name and phase
  const sagas::Attempts& attempts = in.leading()->sagas().attempts();
  const std::vector<sagas::SagaId> failing = attempts.failing().again;
  for (const sagas::SagaId& id : failing) {
    const sagas::Saga* const saga = in.machine().sagas().find(id);
    if (saga == nullptr || saga->is_paused()) continue;
    for (const auto& each : attempts.progress_of(id)) {
      if (each.errors < sagas::Attempts::several_errors) continue;
      const std::tuple key(saga->definition().name, saga->definition().steps[each.task.step].name,
                           each.task.compensates);
      if (groups.size() <= findings_max || groups.contains(key))
        ++groups.try_emplace(key, Group{id, each}).first->second.count;
    }
  }
  for (const auto& [key, group] : groups) {
    const auto& [saga, step, undoes] = key;
    const std::string others =
        group.count == 1 ? ""
                         : fmt::format(", and is also failing in {}{}",
                                       failing.size() == sagas::Attempts::named_max ? "at least " : "",
                                       counted(group.count - 1, "other saga", "other sagas"));
    wire::Finding& one =
        note(all, "step_fails", undoes ? Severity::critical : Severity::warning,
             fmt::format("{} {} of {} has failed {} times in a row{}.", undoes ? "Compensation of step" : "Step",
                         step, saga, group.progress.errors, others),
             fmt::format("Fix the service that {0}s the step; Vow retries automatically. If it can never "
                         "succeed, {0} the step manually and skip it.",
                         undoes ? "compensate" : "execute"));
    one.__set_error(group.progress.last_error);
    one.__set_saga(to_string(group.oldest));
  }
}

void find_in_waits(const Trends& trends, Findings& all) {
  std::set<std::string> named;  // report only the hottest row of each resource
  for (const wire::HotRow& each : trends.hot_rows) {
    if (each.waiting < hot_from_waiting || !named.insert(each.resource).second) continue;
    note(all, "hot_row", Severity::warning,
         fmt::format("{} transactions are waiting for {} in {}.", each.waiting,
                     each.row.empty() ? "locks or connections" : each.row, each.resource),
         "A transaction holds its locks until all of its branches commit. Lock a hot row as late as possible, or "
         "use a TCC reservation instead.")
        .__set_resource(each.resource);
  }
}

void find_in_transactions(const StatusService& in, const Trends& trends, Findings& all) {
  for (const TransactionShown& oldest :
       in.list_transactions({.state = "open", .resource = {}, .limit = 1, .unfinished = true})) {
    const std::int64_t age_ms = number(in.leading()->clock_ms()) - oldest.begun_ms;
    if (age_ms < long_open_after_ms) continue;
    note(all, "stays_open", Severity::warning,
         fmt::format("A transaction has been open for {}.", lasting(age_ms)),
         "The application that began it is slow, hung or has crashed. Its branches keep their locks until its "
         "deadline, "
         "when it is rolled back.")
        .__set_xid(oldest.xid);
  }
  std::int64_t commits = 0;
  std::int64_t rollbacks = 0;
  for (const wire::Sample& each : trends.samples) {
    commits += each.commits;
    rollbacks += each.rollbacks;
  }
  if (rollbacks < many_rollbacks || rollbacks <= commits) return;
  note(all, "rollbacks", Severity::warning,
       fmt::format("More transactions are rolled back than committed: {} versus {} in the last {}.",
                   rollbacks, commits, format_duration(Trends::samples_ms)),
       "See the history for the reasons. A common cause is a service or database that is down.");
}

}  // namespace

std::vector<wire::Finding> findings_of(const StatusService& status, const Trends& trends) {
  Findings all;
  find_in_checks(status, all);
  if (const Leader* const leader = status.leading()) {
    find_in_members(status, trends, all);
    find_in_limits(*leader, all);
    find_in_resources(status.list_resources(), all);
    find_in_sagas(status, all);
    find_in_waits(trends, all);
    find_in_transactions(status, trends, all);
  }
  std::stable_partition(all.begin(), all.end(), [](const wire::Finding& each) { return each.critical; });
  return all;
}

}  // namespace vow::services
