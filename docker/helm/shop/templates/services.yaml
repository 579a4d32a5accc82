{{- $databases := dict
  "inventory" "mysql://shop:$(PASSWORD)@mariadb/inventory"
  "payments" "postgresql://shop:$(PASSWORD)@postgres/payments"
  "orders" "sqlite:/var/lib/vow/orders.db"
  "couriers" "/var/lib/vow/couriers.db" }}
{{- range $name, $database := $databases }}
{{- $hasServer := contains "://" $database }}
---
{{ include "shop.service" (list $ 7500 $name) }}
{{- if not $hasServer }}
---
{{ include "shop.claim" (list $ $name) }}
{{- end }}
---
{{ include "shop.deployment" (list $ 7400 $name) }}
      {{- if $hasServer }}
      # Waits for the database and creates Vow's table. The exit status 2 means warnings only.
      initContainers:
        - {{ include "shop.container" (list $ "vow") | indent 10 | trim }}
          command: [bash, -c, 'until vow doctor --fix || [ $? = 2 ]; do sleep 2; done']
          env:
            - {name: VOW_DB, value: {{ replace ":$(PASSWORD)" "" $database | quote }}}
            - {{ include "shop.password" "PGPASSWORD" }}
            - {{ include "shop.password" "VOW_DB_PASSWORD" }}
      {{- end }}
      containers:
        - {{ include "shop.container" (list $ "shop") | indent 10 | trim }}
          args: [shop-{{ $name }}]
          env:
            - {{ include "shop.password" "PASSWORD" }}
            - {name: DATABASE, value: {{ $database | quote }}}
            - {name: CHARGES, value: {{ $.Values.charges | quote }}}
            - {name: INVENTORY, value: "http://inventory:7500"}
            - {name: PAYMENTS, value: "http://payments:7500"}
            - {name: COURIERS, value: "http://couriers:7500"}
            - {name: VOW_PROCESS, value: {{ $name }}}
            {{- include "shop.clientEnv" $ | nindent 12 }}
          readinessProbe: {httpGet: {path: /health, port: 7500}, periodSeconds: 3, timeoutSeconds: 5}
          volumeMounts:
            - {name: data, mountPath: /var/lib/vow}
            - {name: tls, mountPath: /etc/vow/tls, readOnly: true}
      volumes:
        - name: data
          {{ if $hasServer }}emptyDir: {}{{ else }}persistentVolumeClaim: {claimName: {{ $name }}}{{ end }}
        # The couriers service does not use the SDK, and has no certificate.
        - name: tls
          secret: {secretName: {{ $name }}-tls, optional: {{ eq $name "couriers" }}, defaultMode: 288}  # 0440
{{- end }}
