#include "common/base/bug_injection.h"

#ifdef VOW_BUG_INJECTION

#include <cstring>

namespace vow::bugs {

const char* active = nullptr;

bool is_active(const char* name) { return active != nullptr && std::strcmp(active, name) == 0; }

}  // namespace vow::bugs

#endif
