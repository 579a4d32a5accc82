#include "tests/storage/raft_snapshot/snapshot_crashes.h"

#include <fmt/format.h>

#include "storage/raft_snapshot/snapshot_names.h"
#include "tests/storage/raft_snapshot/snapshot_samples.h"
#include "tests/support/faulty_disk.h"

namespace vow::storage {
namespace {

using vow::testing::DiskFault;
using vow::testing::FaultyDisk;

constexpr std::size_t transfer_chunk_bytes = 700;

// One run: installs the newer snapshot under a fault, then checks the recovered state.
class Run {
 public:
  Run(const CrashScenario& scenario, std::uint64_t seed, CrashReport& report)
      : scenario_(scenario), seed_(seed), report_(report), disk_(Random(seed)) {
    store_ = open_store(disk_);
    if (scenario.has_older) older_ = must_install(*store_, sample(10));
  }

  FaultyDisk& disk() { return disk_; }

  void install_newer() { acknowledged_ = try_install(); }

  // Returns the violated invariant, or an empty string.
  std::string find_violation() {
    if (auto violation = restart(); !violation.empty()) return violation;
    if (auto violation = check_latest(); !violation.empty()) return violation;
    if (auto violation = check_files(); !violation.empty()) return violation;
    const bool returned_newer = has_newer();
    ++(returned_newer ? report_.found_newer : report_.kept_older);
    // A snapshot that latest() returned must survive a later power loss. An undone rename may reappear.
    if (seed_ % 8 >= 4)
      if (auto violation = lose_power_later(); !violation.empty()) return violation;
    if (returned_newer && !has_newer()) return "a later power loss lost the snapshot that latest() returned";
    count_resumption();
    acknowledged_ = try_install();
    if (!acknowledged_) return "the installation could not be repeated";
    return lose_power_later();
  }

 private:
  bool try_install() {
    const auto result =
        scenario_.receives ? send(*store_, newer_, transfer_chunk_bytes) : install(*store_, sample(20));
    return result.ok() && result->id == newer_.id;
  }

  // Simulates kill -9 or a power loss and reopens the store.
  std::string restart() {
    if (seed_ % 4 == 1) disk_.lose_power(FaultyDisk::PowerLoss::drop_all);
    if (seed_ % 4 >= 2) disk_.lose_power();
    if (seed_ % 4 == 0) disk_.crash_process();
    disk_.heal();
    return reopen();
  }

  std::string lose_power_later() {
    disk_.lose_power();
    auto violation = reopen();
    if (violation.empty()) violation = check_latest();
    return violation.empty() ? violation : "after a later power loss: " + violation;
  }

  std::string reopen() {
    store_.reset();
    auto opened = FileSnapshotStore::open_on(disk_);
    if (!opened.ok()) return "cannot open the store: " + opened.error().message;
    store_ = std::move(opened).value();
    return {};
  }

  std::string check_latest() {
    const auto latest = store_->latest();
    if (!latest.ok()) return "latest() failed: " + latest.error().message;
    if (!latest->has_value()) {
      if (older_ || acknowledged_) return "the snapshot was lost";
      return {};
    }
    const SnapshotId id = (*latest)->id;
    const bool is_newer = id == newer_.id;
    if (!is_newer && !(older_ && id == older_->id)) return "latest() returned an unknown snapshot";
    if (!is_newer && acknowledged_)
      return "latest() returned the older snapshot after the newer one was acknowledged";
    const auto content = read_back(*store_, id);
    if (!content.ok()) return "cannot read the snapshot: " + content.error().message;
    if (*content != sample(is_newer ? 20 : 10)) return "the snapshot has the wrong content";
    return {};
  }

  bool has_newer() {
    const auto latest = must_have_latest(*store_);
    return latest && latest->id == newer_.id;
  }

  std::string check_files() {
    std::uint64_t partials = 0;
    std::uint64_t installed = 0;
    for (const std::string& name : disk_.names()) {
      const bool is_partial = snapshot_names::parse_partial(name).has_value();
      const bool is_installed = snapshot_names::parse_installed(name).has_value();
      if (!is_partial && !is_installed) return "stray file: " + name;
      partials += is_partial ? 1 : 0;
      installed += is_installed ? 1 : 0;
    }
    if (installed > 1 || partials > 1) return "more than one installed or partial file";
    return {};
  }

  void count_resumption() {
    if (!scenario_.receives) return;
    const auto received = store_->receive(newer_.id, newer_.id.size, "");
    if (received.ok() && !received->installed && received->offset > 0) ++report_.resumed;
  }

  CrashScenario scenario_;
  std::uint64_t seed_;
  CrashReport& report_;
  FaultyDisk disk_;
  std::unique_ptr<FileSnapshotStore> store_;
  std::optional<SnapshotMeta> older_;
  PeerFile newer_ = peer_file(sample(20));
  bool acknowledged_ = false;
};

// Injects the fault after more and more calls, until the installation completes before it triggers.
template <class Inject, class Triggered>
void inject_at_every_call(const CrashScenario& scenario, std::uint64_t outcomes, CrashReport& report,
                          std::string_view label, Inject inject, Triggered triggered) {
  for (std::uint64_t skip = 0;; ++skip) {
    bool any = false;
    for (std::uint64_t seed = 0; seed < outcomes; ++seed) {
      Run run(scenario, seed, report);
      inject(run.disk(), skip);
      run.install_newer();
      any = any || triggered(run.disk());
      ++report.runs;
      const std::string violation = run.find_violation();
      if (violation.empty() || report.violation) continue;
      report.violation = fmt::format("{} after {} calls, outcome {}: {}", label, skip, seed, violation);
    }
    if (!any || report.violation) return;
  }
}

}  // namespace

CrashReport crash_at_every_step(const CrashScenario& scenario, std::uint64_t outcomes) {
  CrashReport report;
  inject_at_every_call(
      scenario, outcomes, report, "crash",
      [](FaultyDisk& disk, std::uint64_t skip) { disk.halt_after(skip); },
      [](const FaultyDisk& disk) { return disk.halted(); });
  return report;
}

CrashReport fail_at_every_call(const CrashScenario& scenario, std::uint64_t outcomes) {
  CrashReport report;
  for (std::size_t fault = 0; fault < vow::testing::disk_fault_count; ++fault)
    inject_at_every_call(
        scenario, outcomes, report, fmt::format("fault {}", fault),
        [&](FaultyDisk& disk, std::uint64_t skip) { disk.inject(static_cast<DiskFault>(fault), skip); },
        [](const FaultyDisk& disk) { return disk.counters().faults > 0; });
  return report;
}

}  // namespace vow::storage
