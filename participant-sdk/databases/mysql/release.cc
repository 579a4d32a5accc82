#include "participant-sdk/databases/mysql/release.h"

#include <thread>

#include "participant-sdk/databases/mysql/names.h"

namespace vow::mysql {
namespace {

// Returns the prepared branches whose lock no other session holds. Checks `own` and up to about 1,000 others.
std::vector<preparation> free_now(session& on, const preparation& own) {
  std::vector<preparation> asked, free;
  std::string question = "SELECT 1";
  for (const preparation& each : prepared_in(on)) {
    if (each != own && asked.size() > 1'000) continue;
    asked.push_back(each);
    question += each == own ? ",1" : ",IS_FREE_LOCK('" + lock_name(each) + "')";
  }
  const auto answer = on.run(question).rows.at(0);
  for (std::size_t i = 0; i < asked.size(); ++i) {
    if (answer.at(i + 1) == "1") free.push_back(asked[i]);
  }
  return free;
}

}  // namespace

// A branch that is not prepared needs no wait.
void wait_for_release(session& on, const preparation& which, sightings& free) {
  constexpr std::chrono::seconds enough{1};
  if (const auto since = free.first(which)) return std::this_thread::sleep_until(*since + enough);
  const std::vector<preparation> listed = free_now(on, which);
  for (const database::found& each : free.see(listed, std::chrono::steady_clock::now())) {
    if (each.which == which) std::this_thread::sleep_for(enough - each.age);
  }
}

}  // namespace vow::mysql
