#include "participant-sdk/cpp/databases/mysql/release.h"

#include <thread>

#include "participant-sdk/cpp/databases/mysql/names.h"

namespace vow::mysql {
namespace {

// Returns the prepared branches whose lock no other session holds. Checks `own` and up to about 1,000 others.
std::vector<preparation> unlocked_branches(Session& conn, const preparation& own) {
  std::vector<preparation> candidates, unlocked;
  std::string query = "SELECT 1";
  for (const preparation& item : list_prepared_branches(conn)) {
    if (item != own && candidates.size() > 1'000) continue;
    candidates.push_back(item);
    query += item == own ? ",1" : ",IS_FREE_LOCK('" + lock_name(item) + "')";
  }
  const auto result = conn.run(query).rows.at(0);
  for (std::size_t i = 0; i < candidates.size(); ++i) {
    if (result.at(i + 1) == "1") unlocked.push_back(candidates[i]);
  }
  return unlocked;
}

}  // namespace

// A branch that is not prepared needs no wait.
void wait_for_release(Session& conn, const preparation& id, BranchAges& unlocked_since) {
  constexpr std::chrono::seconds safety_delay{1};
  if (const auto since = unlocked_since.first_seen(id))
    return std::this_thread::sleep_until(*since + safety_delay);
  const std::vector<preparation> listed = unlocked_branches(conn, id);
  for (const database::prepared_branch& item :
       unlocked_since.observe(listed, std::chrono::steady_clock::now())) {
    if (item.id == id) std::this_thread::sleep_for(safety_delay - item.age);
  }
}

}  // namespace vow::mysql
