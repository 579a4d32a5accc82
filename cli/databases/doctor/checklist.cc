#include "cli/databases/doctor/checklist.h"

#include <algorithm>

namespace vow::cli {
namespace {

std::vector<Check> checks_for(DatabaseUrl::Kind kind) {
  switch (kind) {
    case DatabaseUrl::Kind::postgres:
      return {{"VOW-5112", "permission to finish prepared transactions"},
              {"VOW-5114", "max_prepared_transactions"},
              {"VOW-5115", "permission to list prepared transactions"},
              {"VOW-5116", "fsync"},
              {"VOW-5117", "full_page_writes"},
              {"VOW-5118", "synchronous_commit"},
              {"VOW-5119", "version"},
              {"VOW-5120", "server is writable"},
              {"VOW-5121", "no connection pooler"},
              {"VOW-5122", "table vow_branch"},
              {"VOW-5123", "session timeouts"},
              {"VOW-5124", "connections"},
              {"VOW-5126", "replication"}};
    case DatabaseUrl::Kind::mysql:
      return {{"VOW-5130", "version"},
              {"VOW-5131", "no Galera cluster"},
              {"VOW-5132", "innodb_flush_log_at_trx_commit"},
              {"VOW-5133", "server is writable"},
              {"VOW-5134", "sync_binlog"},
              {"VOW-5135", "default_storage_engine"},
              {"VOW-5136", "table storage engines"},
              {"VOW-5137", "no proxy"},
              {"VOW-5138", "permission to list prepared transactions"},
              {"VOW-5140", "table vow_branch"},
              {"VOW-5141", "connections"},
              {"VOW-5142", "no group replication"},
              {"VOW-5143", "innodb_doublewrite"},
              {"VOW-5146", "replication"}};
    case DatabaseUrl::Kind::sqlite:
      return {{"VOW-5150", "library"},        {"VOW-5151", "file"},
              {"VOW-5152", "journal"},        {"VOW-5153", "synchronous"},
              {"VOW-5154", "encoding"},       {"VOW-5155", "no temporary objects"},
              {"VOW-5159", "tables"},         {"VOW-5160", "no known corruption bugs"},
              {"VOW-5162", "guard triggers"}, {"VOW-5163", "table vow_branch"}};
  }
  return {};
}

}  // namespace

std::vector<Check> checklist(DatabaseUrl::Kind kind, const std::vector<finding>& findings) {
  std::vector<Check> checks = checks_for(kind);
  checks.push_back({"VOW-5167", "table vow_fence"});
  if (kind != DatabaseUrl::Kind::sqlite) checks.push_back({"VOW-5168", "table vow_xa"});
  checks.push_back({"VOW-5169", "table vow_expiry"});
  checks.push_back({"VOW-5082", "tables vow_outbox and vow_inbox"});

  for (const finding& item : findings) {
    auto it = std::ranges::find(checks, item.code, &Check::code);
    if (it == checks.end()) it = checks.insert(checks.end(), {item.code, "", {}});
    it->findings.push_back(item);
  }
  return checks;
}

}  // namespace vow::cli
