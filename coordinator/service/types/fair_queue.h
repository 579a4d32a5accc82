// Containers that serve their clients in turn, so that the backlog of one client does not delay the others.
#pragma once

#include <cstddef>
#include <list>
#include <map>
#include <tuple>
#include <utility>

namespace vow::services {

// A map whose entries take turns. A new entry waits for all others.
template <class Key, class Value>
class Rotation {
 public:
  using Entry = std::pair<const Key, Value>;

  Rotation() = default;
  Rotation(const Rotation&) = delete;
  Rotation& operator=(const Rotation&) = delete;

  [[nodiscard]] bool empty() const { return turns_.empty(); }
  [[nodiscard]] std::size_t size() const { return turns_.size(); }
  // Returns null if the key has no entry.
  [[nodiscard]] const Value* find(const Key& key) const {
    const auto it = positions_.find(key);
    return it == positions_.end() ? nullptr : &it->second->second;
  }

  // Adds an entry if the key has none.
  Value& operator[](const Key& key) {
    const auto [it, is_new] = positions_.try_emplace(key);
    if (is_new)
      it->second = turns_.emplace(turns_.end(), std::piecewise_construct, std::tie(key), std::tuple());
    return it->second->second;
  }
  // Removes the key's entry, which must exist. `key` may refer to that entry.
  void erase(const Key& key) { turns_.erase(positions_.extract(key).mapped()); }
  // Returns the entry whose turn it is. Requires !empty().
  [[nodiscard]] Entry& front() { return turns_.front(); }
  // The same, but moves the entry behind all others.
  Entry& next() {
    turns_.splice(turns_.end(), turns_, turns_.begin());
    return turns_.back();
  }

 private:
  std::list<Entry> turns_;
  std::map<Key, typename std::list<Entry>::iterator> positions_;
};

template <class Client, class Item>
class FairQueue {
 public:
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] std::size_t count(const Client& client) const {
    const std::list<Item>* const backlog = backlogs_.find(client);
    return backlog == nullptr ? 0 : backlog->size();
  }

  void push(const Client& client, Item item) {
    backlogs_[client].push_back(std::move(item));
    ++size_;
  }
  // Removes the oldest item of the client that has waited longest for its turn. Requires !empty().
  [[nodiscard]] Item pop() {
    auto& [client, backlog] = backlogs_.next();
    Item item = std::move(backlog.front());
    backlog.pop_front();
    --size_;

    if (backlog.empty()) backlogs_.erase(client);
    return item;
  }

 private:
  Rotation<Client, std::list<Item>> backlogs_;
  std::size_t size_ = 0;
};

}  // namespace vow::services
