// Planted bugs: the tests of the tests. In the product VOW_INJECTED_BUG(name) is the constant `false` and leaves
// no trace. Simulators are built with VOW_BUG_INJECTION, where a bug can be switched on by its name; some checker
// must then fire.
#pragma once

#ifdef VOW_BUG_INJECTION

namespace vow::bugs {
// The bug that is switched on, or null. One process shows one bug.
extern const char* active;
bool is_active(const char* name);
}  // namespace vow::bugs

#define VOW_INJECTED_BUG(name) (::vow::bugs::active != nullptr && ::vow::bugs::is_active(#name))

#else

#define VOW_INJECTED_BUG(name) false

#endif
