// The tables that Vow keeps in an application's database. The adapters, `vow doctor --fix` and
// `vow doctor --print-sql` all use these statements.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/errors/codes.h"

#include "vow/record.h"
#include "vow/row.h"

namespace vow::sql {

struct TableSchema {
  std::string_view name;
  std::string_view columns;     // separated by spaces
  std::string_view privileges;  // that the application's user needs
  std::string_view needed_by;
  std::string_view code;  // of the table's findings
  // True if the table is written in the application's branches, under its role. Only the calls that use such
  // a table need it.
  bool is_written_by_work = false;
  bool is_for_agents = false;  // a resource that no agent serves does not need the table
  // Idempotent statements that create the table and its indexes. Empty if the database does not use it.
  std::string_view postgres;
  std::string_view mysql;
  std::string_view sqlite;
};

inline constexpr TableSchema branch_schema{
    .name = "vow_branch",
    .columns = "xid branch nonce kind action state payload created_at deadline",
    .privileges = "select, insert, update, delete",
    .needed_by = "actions (tcc, hooks)",
    .code = codes::vow_branch,
    .postgres =
        "create table if not exists vow_branch (xid text collate \"C\" not null, branch text not null, nonce "
        "bigint not null, kind text not null, action text not null, state text not null, payload bytea, "
        "created_at bigint not null, deadline bigint not null, primary key (xid, branch)); create index if "
        "not exists vow_branch_state on vow_branch (state, created_at)",
    .mysql =
        "CREATE TABLE IF NOT EXISTS vow_branch ("
        "xid CHAR(40) CHARACTER SET ascii COLLATE ascii_bin NOT NULL, "
        "branch VARCHAR(10) CHARACTER SET ascii COLLATE ascii_bin NOT NULL, "
        "nonce BIGINT UNSIGNED NOT NULL, "
        "kind VARCHAR(8) CHARACTER SET ascii COLLATE ascii_bin NOT NULL, "
        "action VARCHAR(64) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL, "
        "state VARCHAR(10) CHARACTER SET ascii COLLATE ascii_bin NOT NULL, "
        "payload LONGBLOB, created_at BIGINT NOT NULL, deadline BIGINT NOT NULL, "
        "PRIMARY KEY (xid, branch), KEY vow_branch_state (state, created_at)) ENGINE=InnoDB",
    .sqlite =
        "CREATE TABLE IF NOT EXISTS main.vow_branch(xid TEXT NOT NULL, branch TEXT NOT NULL, nonce INTEGER "
        "NOT NULL, kind TEXT NOT NULL, action TEXT NOT NULL, state TEXT NOT NULL, payload BLOB, created_at "
        "INTEGER NOT NULL, deadline INTEGER NOT NULL, PRIMARY KEY(xid, branch)); CREATE UNIQUE INDEX IF NOT "
        "EXISTS main.vow_branch_one_prepared ON vow_branch(state) WHERE state = 'prepared' AND kind = 'xa'; "
        "CREATE INDEX IF NOT EXISTS main.vow_branch_state ON vow_branch(state, created_at)"};

inline constexpr TableSchema fence_schema{
    .name = "vow_fence",
    .columns = "name token",
    .privileges = "select, insert, update",
    .needed_by = "calls to fence()",
    .code = codes::vow_fence,
    .is_written_by_work = true,
    .postgres = "create table if not exists vow_fence (name text primary key, token bigint not null)",
    // Names are VARBINARY so that no collation treats distinct names as equal.
    .mysql =
        "CREATE TABLE IF NOT EXISTS vow_fence (name VARBINARY(200) PRIMARY KEY, token BIGINT NOT NULL, "
        "uses BIGINT NOT NULL DEFAULT 0) ENGINE=InnoDB",
    .sqlite =
        "CREATE TABLE IF NOT EXISTS main.vow_fence(name TEXT PRIMARY KEY NOT NULL, token INTEGER NOT NULL)"};

inline constexpr TableSchema marker_schema{
    .name = "vow_xa",
    .columns = "scope deadline xid branch nonce probes",
    .privileges = "select, insert, update, delete",
    .needed_by = "all resources",
    .code = codes::vow_xa_or_vow_expiry,
    .postgres =
        "create table if not exists vow_xa (scope bigint, deadline bigint, xid text collate \"C\", "
        "branch text collate \"C\", nonce bigint not null, probes bigint not null, "
        "primary key (scope, deadline, xid, branch))",
    .mysql =
        "CREATE TABLE IF NOT EXISTS vow_xa (scope BIGINT, deadline BIGINT, xid BINARY(40), "
        "branch VARBINARY(10), nonce BIGINT NOT NULL, probes BIGINT NOT NULL, "
        "PRIMARY KEY (scope, deadline, xid, branch)) ENGINE=InnoDB",
    .sqlite = ""};

inline constexpr TableSchema expiry_schema{
    .name = "vow_expiry",
    .columns = "scope deadline",
    .privileges = "select, insert, update",
    .needed_by = "all resources",
    .code = codes::vow_xa_or_vow_expiry,
    .postgres = "create table if not exists vow_expiry (scope bigint primary key, deadline bigint not null)",
    .mysql =
        "CREATE TABLE IF NOT EXISTS vow_expiry (scope BIGINT PRIMARY KEY, deadline BIGINT NOT NULL) "
        "ENGINE=InnoDB",
    .sqlite =
        "CREATE TABLE IF NOT EXISTS main.vow_expiry(scope INTEGER PRIMARY KEY, deadline INTEGER NOT NULL)"};

inline constexpr TableSchema outbox_schema{
    .name = "vow_outbox",
    .columns = "seq id topic message_key payload headers xid created_at error",
    .privileges = "select, insert, update, delete",
    .needed_by = "calls to publish()",
    .code = codes::message_table_unavailable,
    .is_written_by_work = true,
    .postgres =
        "create table if not exists vow_outbox (seq bigint generated always as identity (cache 1) primary "
        "key, "
        "id text not null, topic text collate \"C\" not null, message_key text collate \"C\" not null, "
        "payload bytea not null, headers text, xid text, created_at bigint not null, error text, "
        "txid bigint not null default pg_catalog.txid_current()); "
        "create index if not exists vow_outbox_txid on vow_outbox (txid)",
    .mysql =
        "CREATE TABLE IF NOT EXISTS vow_outbox (seq BIGINT AUTO_INCREMENT PRIMARY KEY, "
        "id VARBINARY(36) NOT NULL, topic VARBINARY(249) NOT NULL, message_key VARBINARY(255) NOT NULL, "
        "payload MEDIUMBLOB NOT NULL, headers BLOB, xid VARBINARY(40), created_at BIGINT NOT NULL, error "
        "BLOB) "
        "ENGINE=InnoDB",
    .sqlite =
        "CREATE TABLE IF NOT EXISTS main.vow_outbox(seq INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL, "
        "topic TEXT NOT NULL, message_key TEXT NOT NULL, payload BLOB NOT NULL, headers TEXT, xid TEXT, "
        "created_at INTEGER NOT NULL, error TEXT)"};

inline constexpr TableSchema inbox_schema{
    .name = "vow_inbox",
    .columns = "consumer id created_at duplicates",
    .privileges = "select, insert, update, delete",
    .needed_by = "calls to once()",
    .code = codes::message_table_unavailable,
    .is_written_by_work = true,
    .postgres =
        "create table if not exists vow_inbox (consumer text collate \"C\", id text collate \"C\", "
        "created_at bigint not null, duplicates bigint not null, primary key (consumer, id)); "
        "create index if not exists vow_inbox_created_at on vow_inbox (created_at)",
    .mysql =
        "CREATE TABLE IF NOT EXISTS vow_inbox (consumer VARBINARY(128), id VARBINARY(128), "
        "created_at BIGINT NOT NULL, duplicates BIGINT NOT NULL, PRIMARY KEY (consumer, id), "
        "KEY vow_inbox_created_at (created_at)) ENGINE=InnoDB",
    .sqlite =
        "CREATE TABLE IF NOT EXISTS main.vow_inbox(consumer TEXT NOT NULL, id TEXT NOT NULL, "
        "created_at INTEGER NOT NULL, duplicates INTEGER NOT NULL, PRIMARY KEY(consumer, id)); "
        "CREATE INDEX IF NOT EXISTS main.vow_inbox_created_at ON vow_inbox(created_at)"};

inline constexpr TableSchema resource_schema{
    .name = "vow_resource",
    .columns = "name cluster_id scope",
    .privileges = "select",
    .needed_by = "agents and stateless participants",
    .code = codes::vow_resource,
    .is_for_agents = true,
    .postgres =
        "create table if not exists vow_resource (name text collate \"C\", cluster_id bigint, "
        "scope bigint not null, primary key (name, cluster_id))",
    .mysql =
        "CREATE TABLE IF NOT EXISTS vow_resource (name VARBINARY(64), cluster_id BIGINT, "
        "scope BIGINT NOT NULL, PRIMARY KEY (name, cluster_id)) ENGINE=InnoDB",
    .sqlite = ""};

inline constexpr std::array table_schemas{&branch_schema, &fence_schema, &marker_schema,  &expiry_schema,
                                          &outbox_schema, &inbox_schema, &resource_schema};

// Returns the table of a fence, publish or once request.
[[nodiscard]] constexpr const TableSchema& schema_for(row_request::kind operation) {
  if (operation == row_request::kind::publish) return outbox_schema;
  return operation == row_request::kind::once ? inbox_schema : fence_schema;
}

// Returns a condition that matches the query's cluster and xids in any collation. A malformed xid matches no
// row.
[[nodiscard]] std::string xid_condition(const record::store::finished_query& query);

// Returns the first column of the primary keys of vow_xa and vow_expiry.
[[nodiscard]] std::int64_t scope_of(std::uint32_t cluster_id, const std::string& resource);

}  // namespace vow::sql
