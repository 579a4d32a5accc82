#include "coordinator/service/delivery/delivery_state.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <span>

namespace vow::services {

std::optional<DeliveryState::Progress> DeliveryState::progress_of(const txn::Xid& xid,
                                                                  const WorkKey& key) const {
  const Slot slot = table_.find(xid, key);
  if (slot == no_slot) return std::nullopt;
  const Undelivered& record = table_[slot];
  Progress progress{.place = record.place,
                    .action = record.action,
                    .attempts = record.attempts,
                    .last_error = record.error ? *record.error : "",
                    .next_attempt_in_ms = 0,
                    .session = {}};
  if (record.place == Place::backing_off)
    progress.next_attempt_in_ms = record.when_ms - std::min(record.when_ms, now_ms_);
  if (record.place == Place::queued || record.place == Place::in_flight) {
    progress.session = txn::SessionNumber(record.holder);
  }
  return progress;
}

bool DeliveryState::is_overloaded(const std::string& name) const {
  const auto number = resources_.find(name);
  return number && resources_[*number].all.size() >= options_.backlog_max;
}

std::string DeliveryState::process_of(txn::SessionNumber number) const {
  const Session* const session = sessions_.find(number);
  return session == nullptr ? std::string() : session->process;
}

std::size_t DeliveryState::instances_of(const std::string& name) const {
  const auto number = resources_.find(name);
  return number ? resources_[*number].instances.size() : 0;
}

std::size_t DeliveryState::served_count_with(const std::vector<Served>& serves) const {
  return served_ +
         static_cast<std::size_t>(std::count_if(serves.begin(), serves.end(), [&](const Served& served) {
           return instances_of(served.resource) == 0;
         }));
}

std::vector<SessionShown> DeliveryState::sessions(std::uint64_t now_ms) const {
  now_ms = std::max(now_ms, now_ms_);
  std::vector<const Session*> all;
  for (const auto& [number, session] : sessions_.all()) all.push_back(&session);
  std::sort(all.begin(), all.end(), [](const auto* a, const auto* b) { return a->number < b->number; });
  std::vector<SessionShown> shown;
  std::size_t names_left = served_shown_max;
  for (const Session* each : all) {
    const Session& session = *each;
    SessionShown& one = shown.emplace_back();
    one.session = number(session.number.value());
    one.process = session.process;
    one.silent_ms = number(session.poll ? 0 : now_ms - session.last_sign_ms);
    one.polling = session.poll.has_value();
    one.in_flight = number(session.in_flight.size());
    one.queued = number(session.queue.size());
    const std::size_t names = std::min(names_left, session.serves.size());
    names_left -= names;
    one.serves_left_out = number(session.serves.size() - names);
    for (const ServedResource& served : std::span(session.serves).first(names)) {
      const Resource& resource = resources_[served.resource];
      wire::Served& serves = one.serves.emplace_back();
      serves.resource = resource.name;
      serves.weight = static_cast<std::int32_t>(resource.instances[served.at].weight);
    }
  }
  return shown;
}

std::vector<ResourceShown> DeliveryState::resources(std::uint64_t now_ms) const {
  now_ms = std::max(now_ms, now_ms_);
  std::vector<ResourceShown> shown;
  resources_.for_each([&](const Resource& resource) {
    // A running saga step may take long, so it does not count as waiting.
    const Undelivered* const oldest = resource.all.empty() ? nullptr : &table_[resource.all.front()];
    const bool waits = oldest != nullptr && !(oldest->key.is_step() && oldest->place == Place::in_flight);
    const std::uint64_t since_ms = waits ? oldest->since_ms : now_ms;
    ResourceShown& one = shown.emplace_back();
    one.resource = resource.name;
    one.instances = number(resource.instances.size());
    one.backlog = number(resource.all.size());
    one.failing = number(resource.failing);
    one.oldest_ms = number(now_ms - since_ms);
    one.done = number(resource.done);
    one.confirms_in_ms = std::llround(resource.confirms_in_ms);
    if (resource.failing > 0) one.last_error = resource.last_error;
    if (oldest != nullptr && !oldest->key.is_step()) one.oldest_xid = to_string(oldest->xid);
    if (!resource.instances.empty() || resource.lost_process.empty()) return;
    one.lost_process = resource.lost_process;
    one.lost_for_ms = number(now_ms - resource.lost_at_ms);
  });
  std::sort(shown.begin(), shown.end(), [](const auto& a, const auto& b) { return a.resource < b.resource; });
  return shown;
}

void DeliveryState::check_places() const {
  std::size_t in_backlogs = 0;
  std::size_t waiting = 0;
  resources_.for_each([&](const Resource& resource) {
    in_backlogs += resource.all.size();
    waiting += resource.waiting.size();
    std::uint64_t since_ms = 0;
    std::size_t failing = 0;
    for (Slot at = resource.all.front(); at != no_slot; at = AgeList::next(table_, at)) {
      VOW_CHECK(table_[at].since_ms >= since_ms, "the backlog of {} is not sorted by age", resource.name);
      since_ms = table_[at].since_ms;
      failing += table_[at].failures > 0 ? 1 : 0;
    }
    VOW_CHECK(failing == resource.failing, "{} has {} failing commands but its counter is {}", resource.name, failing,
              resource.failing);
    for (Slot at = resource.waiting.front(); at != no_slot; at = PlaceList::next(table_, at)) {
      VOW_CHECK(table_[at].place == Place::waiting, "slot {} is in a waiting list but has another state", at);
    }
  });
  std::size_t assigned = 0;
  const auto check_lists = [&](txn::SessionNumber number, const PlaceList& queue,
                               const PlaceList& in_flight) {
    assigned += queue.size() + in_flight.size();
    for (const auto& [list, place] :
         {std::pair(&queue, Place::queued), std::pair(&in_flight, Place::in_flight)}) {
      for (Slot at = list->front(); at != no_slot; at = PlaceList::next(table_, at)) {
        VOW_CHECK(table_[at].place == place && table_[at].holder == number.value(),
                  "slot {} is in a list of session {} but has another state or holder", at, number.value());
      }
    }
  };
  for (const auto& [number, session] : sessions_.all()) check_lists(number, session.queue, session.in_flight);
  for (const auto& [number, left] : orphans_) check_lists(number, left.queue, left.in_flight);
  VOW_CHECK(in_backlogs == table_.size(), "{} of {} records are in a backlog", in_backlogs, table_.size());
  VOW_CHECK(waiting + assigned + wheel_.size() == table_.size(),
            "{} waiting, {} assigned and {} backing off do not add up to {}", waiting, assigned, wheel_.size(),
            table_.size());
}

void DeliveryState::check_invariants() const {
  check_places();
  std::map<Place, std::size_t> places;
  table_.for_each([&](Slot slot, const Undelivered& record) {
    ++places[record.place];
    VOW_CHECK(table_.find(record.xid, record.key) == slot, "slot {} is not found by its key", slot);
    VOW_CHECK(record.place != Place::backing_off || record.when_ms <= now_ms_ + options_.backoff.cap_ms,
              "slot {} backs off until {} ms, more than {} ms from now", slot, record.when_ms,
              options_.backoff.cap_ms);
  });
  VOW_CHECK(places[Place::backing_off] == wheel_.size(), "the timer wheel has {} records, but {} are backing off", wheel_.size(),
            places[Place::backing_off]);
  for (const auto& [number, session] : sessions_.all()) {
    VOW_CHECK(session.load.outstanding == session.queue.size() + session.in_flight.size(),
              "session {} has {} queued and {} in flight, but its counter is {}", number.value(),
              session.queue.size(), session.in_flight.size(), session.load.outstanding);
    VOW_CHECK(session.in_flight.size() <= options_.in_flight_max, "session {} has {} commands in flight",
              number.value(), session.in_flight.size());
    VOW_CHECK(session.wakes_at_ms != Session::never, "session {} has no timer", number.value());
  }
  check_instances();
}

void DeliveryState::check_instances() const {
  std::size_t instances = 0;
  std::size_t serves = 0;
  for (const auto& [number, session] : sessions_.all()) {
    for (std::size_t nth = 0; nth < session.serves.size(); ++nth) {
      const ServedResource& served = session.serves[nth];
      const Instance& instance = resources_[served.resource].instances.at(served.at);
      VOW_CHECK(
          instance.session == number && instance.nth == nth && session.served(served.resource) == &served,
          "session {} has a stale reference to its instance of {}", number.value(), resources_[served.resource].name);
    }
    serves += session.serves.size();
  }
  resources_.for_each([&](const Resource& resource) {
    instances += resource.instances.size();
    const bool has_taker = std::any_of(resource.instances.begin(), resource.instances.end(),
                                       [&](const Instance& instance) { return has_room(*instance.load); });
    VOW_CHECK(resource.waiting.empty() || !has_taker || !freed_.empty(),
              "{} commands for {} wait while an instance could take them", resource.waiting.size(),
              resource.name);
  });
  std::size_t served = 0;
  resources_.for_each([&](const Resource& resource) { served += resource.instances.empty() ? 0 : 1; });
  VOW_CHECK(served == served_, "{} resources are served, but the counter is {}", served, served_);
  VOW_CHECK(instances == serves, "resources have {} instances, but sessions have {}", instances, serves);
}

}  // namespace vow::services
