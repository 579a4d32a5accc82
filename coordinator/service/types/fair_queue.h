// A queue that serves its clients in turn, so that the backlog of one client does not delay the others.
#pragma once

#include <cstddef>
#include <deque>
#include <list>
#include <map>
#include <utility>

namespace vow::services {

template <class Client, class Item>
class FairQueue {
 public:
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] std::size_t count(const Client& client) const {
    const auto it = backlogs_.find(client);
    return it == backlogs_.end() ? 0 : it->second.size();
  }

  void push(const Client& client, Item item) {
    const auto [it, is_new] = backlogs_.try_emplace(client);
    if (is_new) turns_.push_back(client);
    it->second.push_back(std::move(item));
    ++size_;
  }
  // Removes the oldest item of the client that has waited longest for its turn. Requires !empty().
  [[nodiscard]] Item pop() {
    const auto it = backlogs_.find(turns_.front());
    turns_.pop_front();
    Item item = std::move(it->second.front());
    it->second.pop_front();
    --size_;
    if (it->second.empty())
      backlogs_.erase(it);
    else
      turns_.push_back(it->first);
    return item;
  }

 private:
  std::map<Client, std::list<Item>> backlogs_;
  std::deque<Client> turns_;
  std::size_t size_ = 0;
};

}  // namespace vow::services
