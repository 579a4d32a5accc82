# Code generated from participant-sdk/cpp/databases/sql/schema.h by `./dev generate`. DO NOT EDIT.

OWN_TABLES = (
    "vow_branch",
    "vow_expiry",
    "vow_fence",
    "vow_inbox",
    "vow_outbox",
    "vow_resource",
    "vow_xa",
)
