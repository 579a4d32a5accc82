images:
  shop: vow-shop:0.3.0
  vow: vow:0.3.0
  postgres: postgres:15-bookworm
  mariadb: mariadb:10.11
  pullPolicy: IfNotPresent

# The client Service of the Vow cluster.
endpoints: vow
# The Secret with the certificate of the pod shop-tools.
toolsSecret: vow-admin-tls

# The password of both databases. Use only letters and digits, because it appears in URLs.
password: shop
# The mode of the payments service: xa or reservations.
charges: xa
storageClass: ""
