module bank

go 1.25.0

require (
	github.com/gin-gonic/gin v1.10.1
	github.com/go-sql-driver/mysql v1.9.3
	github.com/jackc/pgx/v5 v5.9.2
	gorm.io/driver/mysql v1.5.7
	gorm.io/driver/postgres v1.6.0
	gorm.io/gorm v1.31.2
	vow.invalid/vow v0.0.0
	vow.invalid/vow/vowgin v0.0.0
)

replace (
	vow.invalid/vow => ../../../participant-sdk/go
	vow.invalid/vow/vowgin => ../../../participant-sdk/go/vowgin
)
