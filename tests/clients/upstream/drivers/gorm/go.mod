module vow.invalid/upstream

go 1.25.0

require (
	github.com/erikstmartin/go-testdb v0.0.0-20160219214506-8d10e4a1bae5
	github.com/jinzhu/gorm v1.9.16
	github.com/jinzhu/now v1.1.5
	github.com/lib/pq v1.10.9
	vow.invalid/vow v0.0.0
)
