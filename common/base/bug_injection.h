// Injected bugs, which verify that the checkers detect real faults. In production builds
// VOW_INJECTED_BUG(name) is the constant `false`. Simulators are built with VOW_BUG_INJECTION and can enable
// a bug by name.
#pragma once

#ifdef VOW_BUG_INJECTION

namespace vow::bugs {
// The name of the enabled bug, or null. At most one bug is enabled per process.
extern const char* active;
bool is_active(const char* name);
}  // namespace vow::bugs

#define VOW_INJECTED_BUG(name) (::vow::bugs::active != nullptr && ::vow::bugs::is_active(#name))

#else

// Not a literal, because clang-tidy would report the conditions that contain it as redundant.
#define VOW_INJECTED_BUG(name) (bool{})

#endif
