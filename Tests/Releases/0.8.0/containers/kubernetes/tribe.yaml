# Three nodes on three machines. docs/containers.md has the steps.
apiVersion: v1
kind: Service
metadata: {name: tribe}
spec:
  selector: {app: tribe}
  ports: [{name: http, port: 8080}, {name: resp, port: 6380}]
---
apiVersion: v1
kind: Service
metadata: {name: tribe-peers}
spec:
  clusterIP: None
  # A node becomes ready only after it has found the others.
  publishNotReadyAddresses: true
  selector: {app: tribe}
  ports: [{name: peer, port: 7400}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: tribe}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: tribe}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: tribe}
spec:
  serviceName: tribe-peers
  replicas: 3
  podManagementPolicy: Parallel
  # A ready node may still lack copies. Delete one pod at a time, and run `tribe status --wait all` in between.
  updateStrategy: {type: OnDelete}
  selector: {matchLabels: {app: tribe}}
  template:
    metadata: {labels: {app: tribe}}
    spec:
      # Otherwise the service sets variables such as TRIBE_PORT, which a node would take for settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 120
      securityContext: {runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {labelSelector: {matchLabels: {app: tribe}}, topologyKey: kubernetes.io/hostname}
      containers:
        - name: tribe
          image: registry.example.com/tribe:0.8.0
          args: [start, --config, /etc/tribe/cluster.json, --node, "$(POD)"]
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TRIBE_LISTEN, value: 0.0.0.0}
          resources: {requests: {cpu: "1"}, limits: {memory: 2Gi}}
          startupProbe: {httpGet: {path: /livez, port: 8080}, periodSeconds: 2, failureThreshold: 300}
          livenessProbe: {httpGet: {path: /livez, port: 8080}, timeoutSeconds: 5}
          readinessProbe: {httpGet: {path: "/readyz?majority", port: 8080}, periodSeconds: 2}
          volumeMounts:
            - {name: settings, mountPath: /etc/tribe, readOnly: true}
            - {name: data, mountPath: /var/lib/tribe}
      volumes:
        - name: settings
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: tribe}
              - secret:
                  name: tribe
                  items:
                    - {key: secret, path: secrets/secret}
                    - {key: tokens.json, path: secrets/tokens.json}
                    - {key: push.keys, path: secrets/push.keys}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
