# Values for the Vow chart: the rights of the shop's services, and the host that its sagas call.
config:
  sagas:
    allowed_hosts: couriers:7500

grants:
  # Inventory and payments also begin transactions, but only on their own databases.
  cert:inventory: {roles: [initiator, participant], serves: [inventory-db]}
  cert:payments: {roles: [initiator, participant], serves: [payments-db]}
  cert:orders:
    roles: [initiator, participant]
    serves: [orders-db, orders-db/assign-courier, "saga:approved-delivery"]
    uses: [inventory-db, payments-db, delivery, approved-delivery, "http://couriers:7500/*"]
  # The agent finishes the branches of payments, and takes the lock of its relay.
  cert:agent: {roles: [initiator, participant], serves: [payments-db], uses: [relay/payments-db]}
