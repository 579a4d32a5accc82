#include "participant-sdk/cpp/core/client_core.h"

#include <pthread.h>

namespace vow::sdk {

ClientCore::ClientCore(client_options config, SessionKind kind, RunSagaStep run_saga_step)
    : Runtime(std::move(config)),
      dispatcher_(*this, clusters_, resources_, phase_two_, shared_, tasks_,
                  std::bind_front(run_saga_step, std::ref(*this))),
      clusters_(*this, kind, std::bind_front(&ClientCore::accept, this)) {
  shared_recovery_ = std::thread([this] { shared_.run_cleanup(); });
  pthread_setname_np(shared_recovery_.native_handle(), "vow-sdk-shared");
  if (probe() != nullptr) probe()->begin(*this);
}

ClientCore::~ClientCore() {
  // Stop the users of the sessions first: they may still send requests.
  sagas_.finish();
  late_votes_.finish();
  tasks_.finish();
  deadlocks_.stop();
  leases_.finish();

  if (probe() != nullptr) probe()->end();
  set_stopping(lock());
  changed().notify_all();
  clusters_.stop();
  for (CoordinatorSession& session : clusters_.sessions()) session.finish();
  shared_recovery_.join();
}

bool ClientCore::accept(CoordinatorSession& session, std::vector<wire::Command> commands) {
  const bool has_new_runs = sagas_.accept(session, commands);
  const bool has_new_commands = dispatcher_.accept(std::move(commands));
  return has_new_commands || has_new_runs;
}

void ClientCore::add(const ResourceRef& resource) {
  resources_.add(resource, [this](const ResourceRegistry::Entry& entry) { recovery_.run(entry); });
}

void ClientCore::await_pending_votes() const {
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(5);
  while (pending_votes_ > 0 && std::chrono::steady_clock::now() < until)
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
}

void ClientCore::remove(const std::string& resource) {
  if (!is_owner_process()) return;
  await_pending_votes();

  std::vector<std::shared_ptr<HeldBranch>> prepared;
  const auto entry =
      resources_.remove(resource, [&](const Lock& lock) { prepared = phase_two_.take_all(lock, resource); });
  prepared.clear();

  // The work of shared branches is lost. The coordinator learns that when it requests their votes.
  for (const auto& item : shared_.take_all(resource)) item->work->notify_completion(false);
}

void ClientCore::run_parallel(std::vector<std::function<void()>> functions) {
  if (probe() == nullptr) {
    sdk::run_parallel(helpers_, std::move(functions));
    return;
  }
  for (const auto& item : functions) item();
}

// Leaves the databases as a killed process would: the branches only lose their connections.
void ClientCore::die() {
  Lock lock = this->lock();
  set_dead(lock);
  const auto prepared = phase_two_.take_all(lock, std::nullopt);
  lock.unlock();

  for (const std::string& resource : resources_.names()) (void)shared_.take_all(resource);
  changed().notify_all();
  clusters_.stop();
}

void ClientCore::time_jumped() {
  lock().unlock();  // Ensures that no thread is between reading the clock and waiting.
  changed().notify_all();
  for (CoordinatorSession& session : clusters_.sessions()) session.time_jumped();
  leases_.time_jumped();
}

}  // namespace vow::sdk
