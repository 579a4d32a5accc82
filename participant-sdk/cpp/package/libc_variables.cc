// Lets the shared library contain Debian's static Thrift library. That library is compiled for executables,
// so it addresses two variables of the C library as if they were in its own module. The linker's --wrap
// option redirects it to these.
#include <cstdio>

// NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming): the linker prescribes the names.
extern "C" {
extern std::FILE* __real_stderr;
std::FILE* __wrap_stderr = __real_stderr;
// Zero is always correct: it makes reference counts atomic.
char __wrap___libc_single_threaded = 0;
}
// NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming)
