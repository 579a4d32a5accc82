package database

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"vow.invalid/vow/internal/sqltext"
)

// setting is the value that a setting of PostgreSQL had before a Tx changed it with SET LOCAL or set_config.
//
// Without Vow, such a change ends with the Tx. A return to the savepoint reverts it, but a commit must restore it.
type setting struct{ name, value string }

// keepSettings calls send, which makes the changes, and remembers their values from before tx.
func (a *Access) keepSettings(ctx context.Context, tx *Tx, changes []sqltext.Setting, send func() error) error {
	if len(changes) == 0 {
		return send()
	}

	kept := slices.Clone(tx.settings)
	for _, change := range changes {
		name := change.Name
		hasName := func(s setting) bool { return s.name == name }

		// A plain SET supersedes a local one.
		if !change.IsLocal {
			kept = slices.DeleteFunc(kept, hasName)
			continue
		}
		if slices.ContainsFunc(kept, hasName) {
			continue
		}

		query := fmt.Sprintf("select pg_catalog.current_setting(%s, true)", a.DB.Dialect.Text().QuoteText(name))
		row, err := a.Conn.QueryRow(ctx, query)
		if err != nil {
			return err
		}
		kept = append(kept, setting{name, row[0]})
	}

	// After a failure, a name may be invalid.
	if err := send(); err != nil {
		return err
	}
	tx.settings = kept
	return nil
}

// restoreSettings reverts the changes of tx in reverse order, because a later role may lack the right to an earlier one.
func (tx *Tx) restoreSettings() error {
	if len(tx.settings) == 0 {
		return nil
	}

	quote := tx.Access.DB.Dialect.Text().QuoteText
	var calls []string
	for _, s := range slices.Backward(tx.settings) {
		calls = append(calls, fmt.Sprintf("select pg_catalog.set_config(%s, %s, true)", quote(s.name), quote(s.value)))
	}
	return tx.Access.execSavepoint(strings.Join(calls, "; "))
}
