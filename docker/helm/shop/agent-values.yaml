# Values for the Vow chart: the agent that finishes the branches of the payments service, and delivers its messages.
agent:
  enabled: true
  tlsSecret: agent-tls
  secrets: [shop]
  config:
    databases:
      payments-db:
        url: postgresql://shop@postgres/payments
        password_file: /etc/vow/secrets/shop/password
        serve: true
    services:
      couriers:
        url: http://couriers:7500
    routes:
      - {topics: payment-received, service: couriers, path: /events}
