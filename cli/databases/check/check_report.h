// The output of `vow check endpoint`. Text appears as each check finishes, and JSON at the end.
#pragma once

#include <string>

#include <Poco/JSON/Array.h>

#include "cli/client/context.h"
#include "cli/databases/check/table_checksums.h"

namespace vow::cli {

// `check` identifies a result in JSON.
class CheckReport {
 public:
  explicit CheckReport(const Context& context) : context_(context) {}

  // Prints a line that is no result, and that JSON omits.
  void note(const char* text) const;
  void pass(const char* check, const std::string& message, const TableChanges& tables = {});
  // Adds a reason why the run may have missed an escape.
  void warn(const char* check, const std::string& message, const std::string& remedy,
            const TableChanges& tables = {});
  void fail(const char* check, const std::string& message, const std::string& remedy,
            const TableChanges& tables = {});

  [[nodiscard]] bool has_failed() const { return has_failed_; }
  // Prints the verdict, and returns it as an exit status.
  [[nodiscard]] Exit finish() const;

 private:
  void add(const char* label, const char* result, const char* check, const std::string& message,
           const std::string& remedy, const TableChanges& tables);

  const Context& context_;
  Poco::JSON::Array results_;
  bool has_failed_ = false;
  bool has_warned_ = false;
};

}  // namespace vow::cli
