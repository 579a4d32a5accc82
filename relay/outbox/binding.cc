#include "relay/outbox/binding.h"

#include <fmt/format.h>

#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::sql {
namespace {

// The names of the rows, whose values are in the column `token`. A relay of 0.2.0 would take a name that begins
// with "relay/" for that of another resource.
constexpr std::string_view bound_cluster_row = "vow/outbox_cluster";
constexpr std::string_view binding_time_row = "vow/outbox_bound_at";
constexpr std::string_view rejected_cluster_row = "vow/outbox_rejected_cluster";
constexpr std::string_view rejection_time_row = "vow/outbox_rejected_at";

// Selects the relays' tokens. LIKE uses the index, but ignores the case on SQLite.
constexpr std::string_view is_relay_row = "name like 'relay/%' and substr(name, 1, 6) = 'relay/'";

// Added to the ID of a development cluster. One row holds both, so that they change together.
constexpr std::int64_t development_flag = std::int64_t{1} << 32;

}  // namespace

OutboxBinding BindingRows::read() const {
  const auto value_of = [](std::string_view name) {
    return fmt::format("coalesce((select token from vow_fence where name = '{}'), 0)", name);
  };
  const query_result result =
      read_(fmt::format("select {}, {}, {} - {}", value_of(bound_cluster_row), value_of(rejected_cluster_row),
                        now_, value_of(rejection_time_row)));
  if (result.rows.empty()) return {};  // The command line gets no rows from a missing table.

  const auto& fields = result.rows.front();
  const std::int64_t bound = number(fields.at(0));
  OutboxBinding binding{.cluster_id = static_cast<std::uint32_t>(bound),
                        .is_development = bound >= development_flag};

  // A note outlives its relay, and also the binding that rejected it.
  const auto rejected = static_cast<std::uint32_t>(number(fields.at(1)));
  const std::chrono::milliseconds age(number(fields.at(2)));
  if (age < OutboxBinding::rejection_lifetime && rejected != binding.cluster_id) {
    binding.rejected_cluster_id = rejected;
    binding.rejection_age = age;
  }
  return binding;
}

std::string BindingRows::select_if_bound_to(std::uint32_t cluster_id) {
  return fmt::format("select 1 as is_bound from vow_fence where name = '{}' and token in ({}, {})",
                     bound_cluster_row, cluster_id, cluster_id + development_flag);
}

bool BindingRows::has_had_relay() const {
  return !read_(fmt::format("select 1 from vow_fence where {} limit 1", is_relay_row)).rows.empty();
}

void BindingRows::bind_first(std::uint32_t cluster_id) const {
  insert(bound_cluster_row, std::to_string(cluster_id));
}

void BindingRows::bind(std::uint32_t cluster_id, bool is_development) const {
  set(bound_cluster_row, std::to_string(cluster_id + (is_development ? development_flag : 0)));

  // An active relay reads the binding only once a second, but checks its token with each batch. A token does not show
  // its cluster, and an interrupted command may have left one, so all are reset. This cluster's relay stores a new one.
  write_(fmt::format("update vow_fence set token = 0 where {}", is_relay_row));

  // A repetition may have changed no row so far, and MySQL waits for its standbys only after a change.
  set(binding_time_row, now_);
}

void BindingRows::note_rejection(std::uint32_t cluster_id) const {
  set(rejected_cluster_row, std::to_string(cluster_id));
  set(rejection_time_row, now_);
}

void BindingRows::insert(std::string_view name, const std::string& value) const {
  write_(fmt::format("insert into vow_fence (name, token) values ('{}', {})", name, value));
}

// The rows are never deleted, so a row that exists still does at the update.
void BindingRows::set(std::string_view name, const std::string& value) const {
  const bool exists = !read_(fmt::format("select 1 from vow_fence where name = '{}'", name)).rows.empty();
  if (exists) {
    write_(fmt::format("update vow_fence set token = {} where name = '{}'", value, name));
  } else {
    insert(name, value);
  }
}

}  // namespace vow::sql
