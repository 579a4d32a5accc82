// Declarations that the Go fragments of all pages may use. Each fragment also gets these imports.
package fragments

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"vow.invalid/vow"
	"vow.invalid/vow/vowpgx"
	"vow.invalid/vow/vowsql"
	"vow.invalid/vow/vowtest"
)

var (
	ctx    context.Context
	client *vow.Client
	err    error
)
