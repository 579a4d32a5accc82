// What a delivery does by itself in a turn. It carries out what is due, passes on what ended sessions had,
// fills sessions that have room, and answers polls. Each part has a limit of steps; the next turn continues.
#include <utility>

#include "coordinator/service/delivery/delivery.h"

namespace vow::services {

void Delivery::tick(std::uint64_t now_ms) {
  pass(now_ms);
  catch_up();
}

// Carries out what is due by now.
void Delivery::catch_up() {
  begin_part();
  wheel_.advance(table_, now_ms_, [this](Slot slot) {
    assign(slot);
    step();
    return may_go_on();
  });
  for (; may_go_on(); step()) {
    Session* session = sessions_.next_awake(now_ms_);
    if (session == nullptr) break;
    awake(*session);
  }
  is_behind_ = !may_go_on();
}

Delivery::Output Delivery::take_output() {
  if (is_behind_) catch_up();
  pass_on_left();
  fill_freed();
  hand_out_ready();
  return std::exchange(output_, {});
}

void Delivery::pass_on_left() {
  begin_part();
  while (!orphans_.empty()) {
    Orphans& left = orphans_.begin()->second;
    for (PlaceList* list : {&left.in_flight, &left.queue}) {
      for (; !list->empty(); step()) {
        if (!may_go_on()) return;
        const Slot slot = list->front();
        if (list == &left.in_flight && is_of_saga(table_[slot].action) && left.lost) {
          step_lost(slot, *left.lost);
          continue;
        }
        list->erase(table_, slot);
        table_[slot].holder = 0;
        assign(slot);
      }
    }
    orphans_.erase(orphans_.begin());
  }
}

// Gives waiting commands to sessions that have room.
void Delivery::fill_freed() {
  begin_part();
  while (!freed_.empty() && may_go_on()) {
    if (Session* session = sessions_.find(freed_.front())) {
      for (const ServedResource& served : session->serves) assign_waiting(resources_[served.resource]);
      if (!may_go_on()) return;  // perhaps it can take more
      session->is_freed = false;
      step(session->serves.size());
    }
    freed_.pop_front();
  }
}

void Delivery::hand_out_ready() {
  begin_part();
  while (!ready_.empty() && may_go_on()) {
    Session* session = sessions_.find(ready_.front());
    ready_.pop_front();
    if (session == nullptr) continue;
    session->is_ready = false;
    hand_out(*session);
  }
}

}  // namespace vow::services
