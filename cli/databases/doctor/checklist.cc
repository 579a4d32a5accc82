#include "cli/databases/doctor/checklist.h"

#include <algorithm>

namespace vow::cli {
namespace {

std::vector<Check> checks_for(DatabaseUrl::Kind kind) {
  switch (kind) {
    case DatabaseUrl::Kind::postgres:
      return {{"VOW-5112", "permission to finish prepared transactions"},
              {"VOW-5114", "max_prepared_transactions"},
              {"VOW-5138", "permission to list prepared transactions"},
              {"VOW-5132", "fsync"},
              {"VOW-5143", "full_page_writes"},
              {"VOW-5118", "synchronous_commit"},
              {"VOW-5130", "version"},
              {"VOW-5133", "server is writable"},
              {"VOW-5137", "no connection pooler"},
              {"VOW-5123", "session timeouts"},
              {"VOW-5141", "connections"},
              {"VOW-5146", "replication"}};
    case DatabaseUrl::Kind::mysql:
      return {{"VOW-5130", "version"},
              {"VOW-5131", "no Galera cluster or group replication"},
              {"VOW-5132", "innodb_flush_log_at_trx_commit"},
              {"VOW-5133", "server is writable"},
              {"VOW-5144", "storage engines"},
              {"VOW-5137", "no proxy"},
              {"VOW-5138", "permission to list prepared transactions"},
              {"VOW-5141", "connections"},
              {"VOW-5143", "innodb_doublewrite"},
              {"VOW-5146", "replication"},
              {"VOW-5147", "no working tables of gh-ost or Spirit"},
              {"VOW-5148", "no unknown readers of the binary log"}};
    case DatabaseUrl::Kind::sqlite:
      return {{"VOW-5130", "library"},       {"VOW-5151", "file"},
              {"VOW-5152", "journal"},       {"VOW-5132", "synchronous"},
              {"VOW-5154", "encoding"},      {"VOW-5155", "no temporary objects"},
              {"VOW-5159", "tables"},        {"VOW-5160", "no known corruption bugs"},
              {"VOW-5162", "guard triggers"}};
  }
  return {};
}

}  // namespace

std::vector<Check> checklist(DatabaseUrl::Kind kind, const std::vector<finding>& findings) {
  std::vector<Check> checks = checks_for(kind);
  checks.push_back({"VOW-5122", "table vow_branch"});
  checks.push_back({"VOW-5167", "table vow_fence"});
  const bool has_markers = kind != DatabaseUrl::Kind::sqlite;
  checks.push_back({"VOW-5168", has_markers ? "tables vow_xa and vow_expiry" : "table vow_expiry"});
  checks.push_back({"VOW-5082", "tables vow_outbox and vow_inbox"});
  if (has_markers) checks.push_back({"VOW-5171", "table vow_resource"});

  for (const finding& item : findings) {
    auto it = std::ranges::find(checks, item.code, &Check::code);
    if (it == checks.end()) it = checks.insert(checks.end(), {item.code, "", {}});
    it->findings.push_back(item);
  }
  return checks;
}

}  // namespace vow::cli
