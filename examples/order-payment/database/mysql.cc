#include <Poco/URI.h>
#include <vow/mysql.h>

#include "database/database.h"

namespace shop {
namespace {

class MysqlConnection final : public Connection {
 public:
  explicit MysqlConnection(MYSQL* connection) : connection_(connection) {}

  std::size_t execute(const std::string& sql, const Values& values) override {
    return vow::mysql::execute(connection_, sql, to_parameters(values)).affected_rows;
  }
  Rows query(const std::string& sql, const Values& values) override {
    return to_rows(vow::mysql::execute(connection_, sql, to_parameters(values)));
  }

 private:
  MYSQL* connection_;
};

class MysqlDatabase final : public Database {
 public:
  MysqlDatabase(vow::client& client, const std::string& name, const vow::mysql::parameters& parameters)
      : resource_(client, name, vow::mysql::connect_to(parameters)) {}

  std::unique_ptr<Connection> enlist(vow::tx& tx) override {
    return std::make_unique<MysqlConnection>(resource_.enlist(tx));
  }
  vow::resource& resource() override { return resource_; }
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
