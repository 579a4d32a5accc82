// The callback through which components log, so that they depend on no logging library.
#pragma once

#include <functional>
#include <string>
#include <utility>

namespace vow {

// A message and its origin in the sources. A string that is passed to a log converts to this type, and so
// records the location of that call. A function that forwards a message must take a LogLine to preserve it.
struct LogLine {
  // Clang 14 lacks std::source_location.
  LogLine(std::string message, const char* source_file = __builtin_FILE(), int source_line = __builtin_LINE())
      : text(std::move(message)), file(source_file), line(source_line) {}
  LogLine(const char* message, const char* source_file = __builtin_FILE(), int source_line = __builtin_LINE())
      : text(message), file(source_file), line(source_line) {}

  // Lets a sink that needs no location take a string.
  operator const std::string&() const { return text; }

  std::string text;
  const char* file;
  int line;
};

using LogSink = std::function<void(const LogLine&)>;

}  // namespace vow
