apiVersion: v1
kind: Secret
metadata:
  name: shop
stringData:
  password: {{ .Values.password | quote }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: mariadb
data:
  # Lets the SDK detect a call that waits for its own transaction, and `vow recover resolve` see old sessions.
  rights.sql: GRANT PROCESS ON *.* TO 'shop'@'%';
{{- range $name, $port := dict "postgres" 5432 "mariadb" 3306 }}
---
{{ include "shop.service" (list $ $port $name) }}
---
{{ include "shop.claim" (list $ $name) }}
{{- end }}
---
{{ include "shop.deployment" (list . 999 "postgres") }}
      containers:
        - {{ include "shop.container" (list . "postgres") | indent 10 | trim }}
          # Prepared transactions are disabled by default. Allow one per connection.
          args: [postgres, -c, max_prepared_transactions=100, -c, max_connections=100]
          env:
            - {name: PGDATA, value: /var/lib/postgresql/data/pgdata}
            - {name: POSTGRES_DB, value: payments}
            - {name: POSTGRES_USER, value: shop}
            - {{ include "shop.password" "POSTGRES_PASSWORD" }}
          readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 3}
          volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: postgres}}]
---
{{ include "shop.deployment" (list . 999 "mariadb") }}
      containers:
        - {{ include "shop.container" (list . "mariadb") | indent 10 | trim }}
          args: [mariadbd, --skip-name-resolve]
          env:
            - {name: MARIADB_DATABASE, value: inventory}
            - {name: MARIADB_USER, value: shop}
            - {name: MARIADB_RANDOM_ROOT_PASSWORD, value: "yes"}
            - {{ include "shop.password" "MARIADB_PASSWORD" }}
          # A TCP probe would count as an aborted connection.
          startupProbe:
            exec: {command: [bash, -c, 'mariadb -h 127.0.0.1 -u shop -p"$MARIADB_PASSWORD" -e "SELECT 1" inventory']}
            periodSeconds: 3
            timeoutSeconds: 5
            failureThreshold: 100
          volumeMounts:
            - {name: data, mountPath: /var/lib/mysql}
            - {name: setup, mountPath: /docker-entrypoint-initdb.d}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: mariadb}}
        - {name: setup, configMap: {name: mariadb}}
