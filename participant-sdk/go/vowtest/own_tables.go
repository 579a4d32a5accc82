// Code generated from participant-sdk/cpp/databases/sql/schema.h by `./dev generate`. DO NOT EDIT.

package vowtest

// ownTables has the tables that Vow keeps in an application's database.
var ownTables = []string{
	"vow_branch",
	"vow_expiry",
	"vow_fence",
	"vow_inbox",
	"vow_outbox",
	"vow_resource",
	"vow_xa",
}
