// The pages of the list calls. A page is bounded in bytes as well as in entries, so that it fits the call
// budget of the smallest node and is cheap to build on the loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <thrift/TBase.h>

namespace vow::services {

// The encoded size of a page. Only a page with a single entry can be larger.
inline constexpr std::size_t max_page_bytes = 1u << 20;

// Returns the size of an IDL struct in Thrift's binary protocol.
[[nodiscard]] std::size_t encoded_bytes(const apache::thrift::TBase& value);

// The parts of a list of transactions or sagas, in their order.
enum class ListSection : std::uint8_t { unfinished, tombstones, finished };

// The position after an entry. In the first section, its text is just the entry's ID.
struct Cursor {
  ListSection section = ListSection::unfinished;
  std::string id{};
};
[[nodiscard]] std::string cursor_text(const Cursor& cursor);
// Does not validate the ID.
[[nodiscard]] Cursor parse_cursor(std::string_view text);

template <class Info>
struct Page : std::vector<Info> {
  std::string next{};  // the cursor of the next page; empty if the list is complete
};

template <class Info>
class PageBuilder {
 public:
  explicit PageBuilder(std::size_t limit, std::size_t max_bytes = max_page_bytes)
      : limit_(limit), max_bytes_(max_bytes) {}

  // Adds an entry if it fits, and ends the page if it is full. `cursor` is the position after the entry.
  void add(Info entry, std::string cursor) {
    bytes_ += encoded_bytes(entry);
    if (bytes_ > max_bytes_ && !page_.empty()) return end_at(last_cursor_);

    page_.push_back(std::move(entry));
    last_cursor_ = std::move(cursor);
    if (page_.size() >= limit_) end_at(last_cursor_);
  }
  void end_at(const std::string& cursor) { page_.next = cursor; }

  [[nodiscard]] bool has_ended() const { return !page_.next.empty(); }
  [[nodiscard]] Page<Info> take() { return std::move(page_); }

 private:
  const std::size_t limit_;
  const std::size_t max_bytes_;
  Page<Info> page_;
  std::size_t bytes_ = 0;
  std::string last_cursor_;
};

}  // namespace vow::services
