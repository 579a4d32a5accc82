// Interpreter for the scripts in scripts/.
//
// A script is a sequence of steps. Each step consists of a command line, a line "----", and the resulting
// trace up to an empty line. Lines that start with "#" are comments. README.md lists the commands.
#pragma once

#include <string>

namespace vow::raft {

// Runs the script and returns it with the actual trace of every step. A failed check ends the run and appears
// in the trace.
[[nodiscard]] std::string run_script(const std::string& script);

}  // namespace vow::raft
