#include "vow/resource.h"

#include <utility>

#include "participant-sdk/support/errors.h"
#include "participant-sdk/tcc/actions.h"
#include "participant-sdk/transaction/transaction.h"

#include "vow/client.h"
#include "vow/tx.h"

namespace vow {
namespace {

class no_database final : public database {
 public:
  explicit no_database(std::string name) : name_(std::move(name)) {}

  [[nodiscard]] std::unique_ptr<branch> begin(const beginning&) override { throw nothing_here(); }
  void commit_prepared(const preparation&) override { throw nothing_here(); }
  void rollback_prepared(const preparation&) override {}
  [[nodiscard]] std::vector<found> list_prepared() override { return {}; }
  bool alone(const std::function<void()>&) override { return false; }

 private:
  [[nodiscard]] misuse nothing_here() const {
    return sdk::bad_options("cannot enlist resource '" + name_ + "': it has no database",
                            "use a vow::postgres, vow::mysql or vow::sqlite resource");
  }

  const std::string name_;
};

}  // namespace

resource::resource(client& of, std::string name, std::unique_ptr<database> in)
    : core_(of.core()),
      name_(std::move(name)),
      database_(std::move(in)),
      actions_(std::make_shared<sdk::Actions>(database_->records(), name_)) {
  if (name_.empty() || name_.size() > 64) {
    throw sdk::bad_options("a resource name must have 1 to 64 characters, not " + std::to_string(name_.size()),
                           "choose a short name, such as \"orders-db\"");
  }
  core_->add({name_, *database_, *actions_, has_actions_});
}
resource::resource(client& of, const std::string& name)
    : resource(of, name, std::make_unique<no_database>(name)) {}
// A forked child must not close its parent's connections.
resource::~resource() {
  core_->remove(name_);
  if (!core_->is_of_this_process()) (void)new std::shared_ptr<database>(std::move(database_));
}

std::shared_ptr<const void> resource::what_branches_use() const {
  return std::make_shared<std::pair<std::shared_ptr<database>, std::shared_ptr<sdk::Actions>>>(database_,
                                                                                               actions_);
}

branch& resource::branch_in(tx& of) { return of.inside().enlist(*this); }

sdk::Actions& resource::actions() {
  std::call_once(first_action_, [&] {
    record::book* const book = database_->records();
    if (book == nullptr)
      throw sdk::bad_options("resource '" + name_ + "' does not support actions",
                             "register the action on a PostgreSQL, MariaDB, MySQL or SQLite resource");
    book->make();
    has_actions_ = true;
  });
  return *actions_;
}

action resource::add(record::kind kind, std::string name, raw_step attempt, raw_step confirm,
                     raw_step cancel) {
  return {*this, actions().add({.name = std::move(name),
                                .kind = kind,
                                .attempt = std::move(attempt),
                                .confirm = std::move(confirm),
                                .cancel = std::move(cancel)})};
}

action resource::tcc_of(std::string name, raw_step attempt, raw_step confirm, raw_step cancel) {
  return add(record::kind::tcc, std::move(name), std::move(attempt), std::move(confirm), std::move(cancel));
}

namespace {

sdk::known_action::function without_handle(hook of) {
  if (!of) return {};
  return [of = std::move(of)](void*, const branch_info& about, std::string& bytes) { of(about, bytes); };
}

sdk::known_action::function in_transaction(resource::transaction_step of) {
  if (!of) return {};
  return [of = std::move(of)](void* handle, const branch_info& about, std::string& bytes) {
    of(*static_cast<tx*>(handle), about, bytes);
  };
}

}  // namespace

action resource::hooks(std::string name, hook prepare, hook commit, hook rollback) {
  return add(record::kind::hooks, std::move(name), without_handle(std::move(prepare)),
             without_handle(std::move(commit)), without_handle(std::move(rollback)));
}

void resource::add_step(sdk::Runs runs, std::string name, raw_step work, raw_step undo) {
  if (name_.find('/') != std::string::npos || name.find('/') != std::string::npos)
    throw sdk::bad_options("saga step name '" + name_ + "/" + name + "' contains more than one '/'",
                           "remove '/' from the resource name and the step name");
  const std::string called = name_ + '/' + name;
  if (runs == sdk::Runs::in_database) (void)actions();  // creates the table
  (void)actions_->add({.name = std::move(name),
                       .kind = record::kind::step,
                       .runs = runs,
                       .attempt = std::move(work),
                       .confirm = {},
                       .cancel = std::move(undo)});
  core_->resources().add_step(name_, called);
}

void resource::saga_step_of(std::string name, raw_step work, raw_step undo) {
  add_step(sdk::Runs::in_database, std::move(name), std::move(work), std::move(undo));
}

void resource::saga_step(std::string name, hook work, hook undo) {
  add_step(sdk::Runs::outside, std::move(name), without_handle(std::move(work)),
           without_handle(std::move(undo)));
}

void resource::saga_transaction(std::string name, transaction_step work, transaction_step undo) {
  add_step(sdk::Runs::as_transaction, std::move(name), in_transaction(std::move(work)),
           in_transaction(std::move(undo)));
}

void action::operator()(tx& in, std::string_view bytes) const {
  sdk::transaction& inside = in.inside();
  inside.enlist_recorded(
      *on_, [&](const preparation& as) { return on_->actions().begin(is_, as, bytes, &inside); });
}

}  // namespace vow
