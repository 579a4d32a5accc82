// Parsing and redaction of database URLs.
#include "database-tools/database_url.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace vow::cli {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

DatabaseUrl parsed(const std::string& text) {
  auto url = parse_database_url(text);
  EXPECT_TRUE(url.ok()) << text << ": " << (url.ok() ? "" : url.error());
  return url.ok() ? *url : DatabaseUrl();
}

TEST(DatabaseUrls, PassesPostgresUrlToLibpq) {
  for (const std::string text :
       {"postgresql://vow@db.example:5433/shop?sslmode=require", "postgres:///shop?host=/run/postgresql"}) {
    const DatabaseUrl url = parsed(text);
    EXPECT_EQ(url.kind, DatabaseUrl::Kind::postgres);
    EXPECT_EQ(url.connection_uri, text);
    EXPECT_EQ(url.redacted, text);
  }
}

TEST(DatabaseUrls, ParsesMysqlUrl) {
  const DatabaseUrl url = parsed("mysql://clerk:p%40ss@db.example:3307/shop");
  EXPECT_EQ(url.kind, DatabaseUrl::Kind::mysql);
  EXPECT_EQ(url.user, "clerk");
  EXPECT_EQ(url.password, "p@ss");
  EXPECT_EQ(url.host, "db.example");
  EXPECT_EQ(url.port, 3307);
  EXPECT_EQ(url.database, "shop");
  EXPECT_EQ(url.socket, "");
}

TEST(DatabaseUrls, ParsesMysqlSocket) {
  const DatabaseUrl url = parsed("mariadb://clerk@localhost/shop?socket=/run/mysqld/mysqld.sock");
  EXPECT_EQ(url.socket, "/run/mysqld/mysqld.sock");
  EXPECT_EQ(url.port, 3306);
}

TEST(DatabaseUrls, AnyCertificateEnablesMysqlTls) {
  EXPECT_FALSE(parsed("mysql://clerk@db/shop?socket=/a").tls);
  EXPECT_TRUE(parsed("mysql://clerk@db/shop?tls=true").tls);
  EXPECT_FALSE(parse_database_url("mysql://clerk@db/shop?tls=yes").ok());

  const DatabaseUrl url = parsed("mysql://clerk@db/shop?ca_file=/etc/ca.pem");
  EXPECT_TRUE(url.tls);
  EXPECT_EQ(url.ca_file, "/etc/ca.pem");
}

TEST(DatabaseUrls, ParsesSqlitePath) {
  EXPECT_EQ(parsed("sqlite:stock.db").path, "stock.db");
  EXPECT_EQ(parsed("sqlite:/var/lib/stock.db").path, "/var/lib/stock.db");
  EXPECT_EQ(parsed("sqlite:///var/lib/stock.db").path, "/var/lib/stock.db");
}

TEST(DatabaseUrls, RedactsPasswords) {
  for (const char* text :
       {"postgresql://vow:s3cret@db/shop", "mysql://vow:s3cret@db/shop",
        "mysql://vow:s3cret:@db/shop?socket=/a@b", "postgresql://vow@db/shop?password=s3cret&sslmode=require",
        "mysql://vow:s3c@s3cret@db/shop", "postgresql://vow:s3c?ret@db/shop",
        "postgresql://vow@db/shop?sslpassword=s3cret&password=s3cret"}) {
    const DatabaseUrl url = parsed(text);
    EXPECT_THAT(url.redacted, Not(HasSubstr("s3c"))) << text;
    EXPECT_THAT(url.redacted, HasSubstr("vow@db/shop")) << text;
  }
}

TEST(DatabaseUrls, SeparatesPostgresPassword) {
  const auto separated = [](const std::string& uri) {
    const auto login = split_postgres_password(uri);
    return login.ok() ? login->uri + " " + login->password : login.error();
  };
  EXPECT_EQ(separated("postgresql://db:5433/shop"), "postgresql://db:5433/shop ");
  EXPECT_EQ(separated("postgresql://vow:a%2F?b@db:5433/shop?sslmode=require"),
            "postgresql://vow@db:5433/shop?sslmode=require a/?b");
  EXPECT_EQ(separated("postgres:///shop?password=a@b&host=/run&port=1"),
            "postgres:///shop?host=/run&port=1 a@b");
  EXPECT_THAT(separated("postgresql://db/shop?sslpassword=s3cret"), HasSubstr("service file"));
  EXPECT_THAT(separated("postgresql://vow:100%@db/shop"), HasSubstr("%25"));
}

TEST(DatabaseUrls, ReportsMalformedUrls) {
  const auto parse_error = [](const std::string& text) {
    const auto url = parse_database_url(text);
    return url.ok() ? std::string() : url.error();
  };
  EXPECT_THAT(parse_error("mysql://db/shop"), HasSubstr("no user"));
  EXPECT_THAT(parse_error("mysql://clerk@db"), HasSubstr("no database"));
  EXPECT_THAT(parse_error("mysql://clerk@db/shop?charset=utf8"), HasSubstr("charset"));
  EXPECT_THAT(parse_error("mysql://clerk@db:many/shop"), HasSubstr("malformed URL"));
  EXPECT_THAT(parse_error("postgresql://clerk:s3c/ret@db/shop"), HasSubstr("%2F"));
  EXPECT_THAT(parse_error("postgresql://clerk:s3@cret@db/shop"), HasSubstr("%40"));
  EXPECT_THAT(parse_error("sqlite:"), HasSubstr("no file"));
  EXPECT_THAT(parse_error("oracle://db/shop"), HasSubstr("must begin with postgresql://"));
  EXPECT_THAT(parse_error(""), HasSubstr("must begin with"));
}

}  // namespace
}  // namespace vow::cli
