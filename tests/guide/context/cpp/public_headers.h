// Declarations that the examples in the SDK's public headers may use, in addition to those of common.h.
#include <cstdint>
#include <ctime>
#include <iostream>
#include <stop_token>

#include <gtest/gtest.h>
#include <vow/poco.h>
#include <vow/relay.h>
#include <vow/testing.h>

// Objects of the SDK and of its libraries.
extern vow::tx& tx;
extern vow::saga& s;
extern vow::lock held;
extern vow::relay relay;
extern vow::testing::cluster cluster;
extern vow::postgres::resource accounts, bank;
extern const vow::postgres::resource::step confirm, cancel;
extern const vow::postgres::connect_function connect_orders;
extern const vow::mysql::connect_function connect_payments;
extern MYSQL* db;
extern MYSQL_STMT* statement;
extern Poco::Net::HTTPClientSession payments_session;
extern Poco::Net::HTTPServerRequest& request;
extern Poco::Net::HTTPServerResponse& response;

// The application's values and functions.
extern const int amount, cents, id, price_cents, version_read_earlier;
extern const std::string customer, input, message_id, order_id, owner, saga_id, secret;

struct Shop {
  explicit Shop(const vow::client_options& options);
  void order(int item);
};
extern Shop shop;

struct Response {
  int status;
  vow::headers headers;
};
Response http_post(const std::string& url, const vow::headers& with);
void send_response(const vow::headers& with, const std::string& body);

int insert_order(pqxx::transaction_base& db, int price_cents);
void flush_changes(pqxx::transaction_base& db);
std::int64_t total_billed(pqxx::transaction_base& db);
std::int64_t total_paid(MYSQL* db);
void charge(MYSQL* db, int cents);
void charge(vow::tx& tx);
bool reserve(vow::tx& tx);
void record_attempt(vow::tx& tx);
bool is_expensive(const std::string& booking);
void evict_from_cache(const std::string& key);
void send_mail(const vow::message& message);
void write_report(const std::stop_token& stop);
void cancel_report();
void process_next_job();
