/// @file
/// The macro that exports the public API from the shared library. All other symbols are hidden.
#pragma once

#if defined(__GNUC__)
#define VOW_EXPORT __attribute__((visibility("default")))
#else
#define VOW_EXPORT
#endif
