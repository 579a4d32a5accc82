# Values for the Vow chart: the agent that delivers the messages of the payments service to the couriers service.
agent:
  enabled: true
  tlsSecret: agent-tls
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
