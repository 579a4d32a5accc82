apiVersion: v2
name: shop
description: Vow's order and payment example on MariaDB, PostgreSQL and SQLite; not for production
type: application
version: 0.3.0
kubeVersion: ">=1.27.0-0"
