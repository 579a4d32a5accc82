// Declarations that the C++ fragments of all pages may use.
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <utility>

// Debian 12's Asio does not detect the coroutines of Clang.
#define ASIO_HAS_CO_AWAIT 1
#include <asio/co_spawn.hpp>
#include <asio/io_context.hpp>
#include <asio/use_awaitable.hpp>
#include <asio/use_future.hpp>
#include <pqxx/pqxx>
#include <vow/asio.h>
#include <vow/client.h>
#include <vow/mysql.h>
#include <vow/postgres.h>
#include <vow/sqlite.h>

using namespace std::chrono_literals;

extern vow::client client;
extern vow::postgres::resource orders;
extern vow::mysql::resource payments;
extern vow::sqlite::resource stock;
extern const vow::headers request_headers;
extern const std::string dsn;
extern const std::function<void(vow::tx&)> work;
struct Pool {
  std::shared_ptr<pqxx::connection> take();
};
extern Pool pool;

void keep_draft(const std::string& id, const std::string& text);
void send_draft(const std::string& id);
void drop_draft(const std::string& id);
vow::headers post(const std::string& path, const vow::headers& with);

extern asio::io_context loop;
asio::awaitable<vow::headers> async_post(std::string path, vow::headers with);
void post_to_loop(std::function<void()> task);
void respond(const std::exception_ptr& failure);
