// Runs several functions at the same time instead of one after the other, since each waits for a database.
#pragma once

#include <functional>
#include <vector>

#include "participant-sdk/support/thread_pool.h"

namespace vow::sdk {

// Runs each of them once, here or wherever a thread is free; returns when
// all are over. If some throw, throws what the first of those did.
void side_by_side(Tasks& with, std::vector<std::function<void()>> all);

}  // namespace vow::sdk
