#include <stdexcept>

#include <Poco/URI.h>
#include <vow/mysql.h>

#include "database/database.h"

namespace shop {
namespace {

class MysqlConnection final : public Connection {
 public:
  explicit MysqlConnection(MYSQL* connection) : connection_(connection) {}

  std::size_t execute(const std::string& sql, const Values& values) override {
    (void)vow::mysql::run(connection_, interpolate(sql, values));
    return static_cast<std::size_t>(mysql_affected_rows(connection_));
  }
  Rows query(const std::string& sql, const Values& values) override {
    return vow::mysql::run(connection_, interpolate(sql, values));
  }

 private:
  [[nodiscard]] std::string interpolate(const std::string& sql, const Values& values) const {
    std::string text;
    std::size_t next = 0;
    for (const char c : sql) {
      if (c == '?') {
        text += quote(values.at(next));
        ++next;
      } else {
        text += c;
      }
    }
    return text;
  }
  [[nodiscard]] std::string quote(const Value& value) const {
    if (const auto* number = std::get_if<std::int64_t>(&value)) return std::to_string(*number);
    const auto& text = std::get<std::string>(value);
    std::string escaped(2 * text.size() + 1, '\0');
    escaped.resize(mysql_real_escape_string(connection_, escaped.data(), text.data(),
                                            static_cast<unsigned long>(text.size())));
    return "'" + escaped + "'";
  }

  MYSQL* connection_;
};

class MysqlDatabase final : public Database {
 public:
  MysqlDatabase(vow::client& client, const std::string& name, const vow::mysql::parameters& parameters)
      : resource_(client, name, vow::mysql::connect_to(parameters)) {}

  std::unique_ptr<Connection> enlist(vow::tx& tx) override {
    return std::make_unique<MysqlConnection>(resource_.enlist(tx));
  }
  void fence(vow::tx& tx, const vow::lock& lock) override { resource_.fence(tx, lock); }
  vow::action tcc(const std::string& name, Step try_step, Step confirm, Step cancel) override {
    return resource_.tcc(name, adapt(std::move(try_step)), adapt(std::move(confirm)),
                         adapt(std::move(cancel)));
  }
  void saga_step(const std::string& name, Step work, Step compensate) override {
    resource_.saga_step(name, adapt(std::move(work)), adapt(std::move(compensate)));
  }

 private:
  static vow::mysql::resource::step adapt(Step step) {
    return [step = std::move(step)](MYSQL* db, const vow::branch_info& branch, std::string& payload) {
      MysqlConnection connection(db);
      step(connection, branch, payload);
    };
  }

  vow::mysql::resource resource_;
};

vow::mysql::parameters parse_url(const std::string& url) {
  const Poco::URI uri(url);
  const std::string& login = uri.getUserInfo();
  const auto colon = login.find(':');

  vow::mysql::parameters parameters;
  parameters.host = uri.getHost();
  if (uri.getPort() != 0) parameters.port = uri.getPort();
  parameters.user = login.substr(0, colon);
  if (colon != std::string::npos) parameters.password = login.substr(colon + 1);
  parameters.database = uri.getPath().substr(uri.getPath().starts_with('/') ? 1 : 0);
  return parameters;
}

}  // namespace

std::unique_ptr<Database> open_mysql(vow::client& client, const std::string& name, const std::string& url,
                                     const std::string& schema) {
  const vow::mysql::parameters parameters = parse_url(url);
  {
    const std::unique_ptr<MYSQL, decltype(&mysql_close)> connection(vow::mysql::connect_to(parameters)(),
                                                                    mysql_close);
    (void)vow::mysql::run(connection.get(), schema);
  }
  return std::make_unique<MysqlDatabase>(client, name, parameters);
}

}  // namespace shop
