# Values for the Vow chart: the relay that delivers the messages of the payments service to the couriers service.
relay:
  enabled: true
  tlsSecret: relay-tls
  secrets: [shop]
  config:
    databases:
      payments-db:
        url: postgresql://shop@postgres/payments
        password_file: /etc/vow/secrets/shop/password
    services:
      couriers:
        url: http://couriers:7500
    routes:
      - {topics: payment-received, service: couriers, path: /events}
