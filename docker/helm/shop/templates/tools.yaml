# The command line with access to all three databases: kubectl exec deploy/shop-tools -- vow audit
{{ include "shop.deployment" (list . 7400 "shop-tools") }}
      terminationGracePeriodSeconds: 1
      # The SQLite database can be shared only on one machine.
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {{ include "shop.labels" (list . "orders") }}}
      containers:
        - {{ include "shop.container" (list . "vow") | indent 10 | trim }}
          command: [sleep, infinity]
          env:
            - name: VOW_DB
              value: >-
                payments-db=postgresql://shop@postgres/payments
                inventory-db=mysql://shop@mariadb/inventory
                orders-db=sqlite:/orders/orders.db
            - {{ include "shop.password" "PGPASSWORD" }}
            - {{ include "shop.password" "VOW_DB_PASSWORD" }}
            {{- include "shop.clientEnv" . | nindent 12 }}
          volumeMounts:
            - {name: orders, mountPath: /orders}
            - {name: tls, mountPath: /etc/vow/tls, readOnly: true}
      volumes:
        - {name: orders, persistentVolumeClaim: {claimName: orders}}
        - {name: tls, secret: {secretName: {{ .Values.toolsSecret }}, defaultMode: 288}}  # 0440
