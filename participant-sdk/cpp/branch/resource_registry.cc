#include "participant-sdk/cpp/branch/resource_registry.h"

#include <fmt/format.h>
#include <pthread.h>

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

void ResourceRegistry::add(const ResourceRef& resource, std::function<void(const Entry&)> recover) {
  {
    const auto lock = runtime_.lock();
    const auto [it, is_new] =
        entries_.try_emplace(resource.name, resource, clusters_, runtime_.options().workers);
    if (!is_new) {
      throw bad_options(fmt::format("resource '{}' is already registered with this client", resource.name),
                        "create one resource per database, each with a unique name");
    }
    it->second.recovery = std::thread(std::move(recover), std::cref(it->second));
    pthread_setname_np(it->second.recovery.native_handle(), "vow-sdk-recover");
  }
  announce();
}

void ResourceRegistry::add_step(const std::string& resource, const std::string& step) {
  {
    const auto lock = runtime_.lock();
    entries_.at(resource).steps.push_back(step);
  }
  announce();
}

void ResourceRegistry::set_outbox_conflict(const std::string& resource, std::string conflict) {
  const auto lock = runtime_.lock();
  const auto it = entries_.find(resource);
  if (it != entries_.end()) it->second.outbox_conflict = std::move(conflict);
}

ResourceRegistry::Entries::node_type ResourceRegistry::remove(
    const std::string& name, const std::function<void(const Runtime::Lock&)>& on_removed) {
  auto lock = runtime_.lock();
  Entry& entry = entries_.at(name);
  entry.is_removing = true;
  entry.removal.request_stop();
  lock.unlock();

  runtime_.changed().notify_all();
  announce();  // First, or new commands could keep the resource pinned forever.
  entry.recovery.join();

  lock.lock();
  runtime_.changed().wait(lock, [&] { return entry.pins == 0; });
  on_removed(lock);
  return entries_.extract(name);
}

ResourceRegistry::Pin ResourceRegistry::pin(const std::string& name) {
  const auto lock = runtime_.lock();
  const auto it = entries_.find(name);
  if (it == entries_.end()) return {nullptr, {runtime_}};
  ++it->second.pins;
  return {&it->second, {runtime_}};
}

void ResourceRegistry::Unpin::operator()(Entry* entry) const {
  const auto lock = runtime.lock();
  --entry->pins;
  if (entry->pins == 0 && entry->is_removing) runtime.changed().notify_all();
}

std::vector<std::string> ResourceRegistry::names() const {
  const auto lock = runtime_.lock();
  std::vector<std::string> names;
  for (const auto& [name, entry] : entries_) names.push_back(name);
  return names;
}

void ResourceRegistry::announce() {
  const std::lock_guard announce_lock(announce_mutex_);
  for (CoordinatorSession& session : clusters_.sessions()) {
    std::vector<std::string> resources;
    std::vector<std::string> steps;
    auto lock = runtime_.lock();
    for (const auto& [name, entry] : entries_) {
      if (entry.is_removing || !entry.role.is_served_in(session.cluster_id())) continue;
      resources.push_back(name);
      steps.insert(steps.end(), entry.steps.begin(), entry.steps.end());
    }
    lock.unlock();

    session.serve(std::move(resources), std::move(steps));
  }
}

}  // namespace vow::sdk
