#include "vow/resource.h"

#include <new>
#include <utility>

#include "participant-sdk/cpp/client/service_role.h"
#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/tcc/actions.h"
#include "participant-sdk/cpp/transaction/transaction.h"

#include "vow/client.h"
#include "vow/tx.h"

namespace vow {
namespace {

class NoDatabase final : public database {
 public:
  explicit NoDatabase(std::string name) : name_(std::move(name)) {}

  [[nodiscard]] std::unique_ptr<branch> begin(const begin_request&) override { throw no_database_error(); }
  void commit_prepared(const preparation&) override { throw no_database_error(); }
  void rollback_prepared(const preparation&) override {}
  [[nodiscard]] std::vector<prepared_branch> list_prepared() override { return {}; }
  bool try_run_exclusive(const std::function<void()>& task) override {
    task();
    return true;
  }

 private:
  [[nodiscard]] misuse no_database_error() const {
    return sdk::bad_options("cannot enlist resource '" + name_ + "': it has no database",
                            "use a vow::postgres, vow::mysql or vow::sqlite resource");
  }

  const std::string name_;
};

}  // namespace

resource::resource(client& owner, std::string name, std::unique_ptr<database> db)
    : core_(owner.core()),
      name_(std::move(name)),
      database_(std::move(db)),
      actions_(std::make_shared<sdk::Actions>(database_->records(), name_)),
      role_(std::make_unique<sdk::ServiceRole>(*core_, name_, *database_, has_actions_)) {
  if (name_.empty() || name_.size() > 64) {
    throw sdk::bad_options(
        "a resource name must have 1 to 64 characters, not " + std::to_string(name_.size()),
        "choose a short name, such as \"orders-db\"");
  }

  for (const finding& item : database_->startup_warnings()) {
    core_->warn_once(item.code + ": " + name_ + ": " + item.message + "; " + item.remedy);
  }

  database_->attach(name_, [core = core_.get()] { core->on_connected(); });
  core_->add({name_, *database_, *actions_, has_actions_, *role_});
}
resource::resource(client& owner, const std::string& name)
    : resource(owner, name, std::make_unique<NoDatabase>(name)) {}
// A forked child must not close its parent's connections.
resource::~resource() {
  core_->remove(name_);
  if (core_->is_owner_process()) {
    database_->detach();
  } else {
    (void)new (std::nothrow) std::shared_ptr<database>(std::move(database_));
  }
}

std::shared_ptr<const void> resource::branch_dependencies() const {
  return std::make_shared<std::pair<std::shared_ptr<database>, std::shared_ptr<sdk::Actions>>>(database_,
                                                                                               actions_);
}

branch& resource::branch_for(tx& txn, access_mode mode) { return txn.impl().enlist(*this, mode); }

sdk::Actions& resource::actions() {
  std::call_once(first_action_, [&] {
    record::store* const store = database_->records();
    if (store == nullptr) {
      throw sdk::bad_options("resource '" + name_ + "' does not support actions",
                             "register the action on a PostgreSQL, MariaDB, MySQL or SQLite resource");
    }
    store->create_table();
    store->create_table_id(core_->random_nonce());
    has_actions_ = true;
  });
  return *actions_;
}

action resource::add_action(record::kind kind, std::string name, raw_step on_try, raw_step on_confirm,
                            raw_step on_cancel) {
  return {*this, actions().add({.name = std::move(name),
                                .kind = kind,
                                .on_try = std::move(on_try),
                                .on_confirm = std::move(on_confirm),
                                .on_cancel = std::move(on_cancel)})};
}

namespace {

sdk::ActionDefinition::Function without_handle(hook callback) {
  if (!callback) return {};
  return [callback = std::move(callback)](void*, const branch_info& info, std::string& payload) {
    callback(info, payload);
  };
}

sdk::ActionDefinition::Function in_transaction(resource::transaction_step callback) {
  if (!callback) return {};
  return [callback = std::move(callback)](void* handle, const branch_info& info, std::string& payload) {
    callback(*static_cast<tx*>(handle), info, payload);
  };
}

}  // namespace

action resource::hooks(std::string name, hook prepare, hook commit, hook rollback) {
  return add_action(record::kind::hooks, std::move(name), without_handle(std::move(prepare)),
                    without_handle(std::move(commit)), without_handle(std::move(rollback)));
}

void resource::add_step(sdk::StepMode step_mode, std::string name, raw_step execute, raw_step compensate) {
  if (name_.find('/') != std::string::npos || name.find('/') != std::string::npos) {
    throw sdk::bad_options("saga step name '" + name_ + "/" + name + "' contains more than one '/'",
                           "remove '/' from the resource name and the step name");
  }
  const std::string qualified_name = name_ + '/' + name;
  if (step_mode == sdk::StepMode::in_database) (void)actions();  // creates the table

  (void)actions_->add({.name = std::move(name),
                       .kind = record::kind::step,
                       .mode = step_mode,
                       .on_try = std::move(execute),
                       .on_confirm = {},
                       .on_cancel = std::move(compensate)});

  core_->resources().add_step(name_, qualified_name);
}

void resource::add_saga_step(std::string name, raw_step execute, raw_step compensate) {
  add_step(sdk::StepMode::in_database, std::move(name), std::move(execute), std::move(compensate));
}

void resource::saga_step(std::string name, hook execute, hook compensate) {
  add_step(sdk::StepMode::external, std::move(name), without_handle(std::move(execute)),
           without_handle(std::move(compensate)));
}

void resource::saga_transaction(std::string name, transaction_step execute, transaction_step compensate) {
  add_step(sdk::StepMode::as_transaction, std::move(name), in_transaction(std::move(execute)),
           in_transaction(std::move(compensate)));
}

void action::operator()(tx& txn, std::string_view payload) const {
  sdk::Transaction& state = txn.impl();
  state.enlist_barrier(*resource_, [&](const preparation& id) {
    return resource_->actions().begin(definition_, id, payload, &state);
  });
}

}  // namespace vow
