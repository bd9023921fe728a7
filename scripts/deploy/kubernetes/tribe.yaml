# Three nodes on three machines. docs/kubernetes.md has the steps.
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
  # No node is ready alone, so with OrderedReady the second would never start.
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: tribe}}
  template:
    metadata: {labels: {app: tribe}}
    spec:
      automountServiceAccountToken: false
      # Otherwise the Service sets variables such as TRIBE_PORT, which look like settings.
      enableServiceLinks: false
      # 13 minutes for the preStop hook, and two for the node to stop. Most stops take seconds.
      terminationGracePeriodSeconds: 900
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - {labelSelector: {matchLabels: {app: tribe}}, topologyKey: topology.kubernetes.io/zone, maxSkew: 1,
           whenUnsatisfiable: ScheduleAnyway}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {labelSelector: {matchLabels: {app: tribe}}, topologyKey: kubernetes.io/hostname}
      containers:
        - name: tribe
          image: tribe
          args: [node, "$(POD)"]
          envFrom: [{secretRef: {name: tribe}}]
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            # With an empty secrets.env, each pod would make its own secrets. This line has Kubernetes name the fault.
            - {name: TRIBE_PEER_SECRET, valueFrom: {secretKeyRef: {name: tribe, key: TRIBE_PEER_SECRET}}}
            # Every name with dots under which clients reach the nodes. Add that of your Ingress.
            - name: TRIBE_HOSTNAMES
              value: tribe.$(NAMESPACE),tribe.$(NAMESPACE).svc,tribe.$(NAMESPACE).svc.cluster.local
          # Kubernetes stops a pod as soon as the last one is ready, or several at once when the set shrinks. So the pod
          # waits here until the others can spare it, which may take a new cluster.json and the moving of its jobs.
          lifecycle:
            preStop:
              exec: {command: [sh, -c, 'tribe drain "$POD" --timeout 13m --unless-all-leave']}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: "1"}, limits: {memory: 2Gi}}
          startupProbe: {httpGet: {path: /livez, port: 8080}, periodSeconds: 2, failureThreshold: 300}
          livenessProbe: {httpGet: {path: /livez, port: 8080}, timeoutSeconds: 5, terminationGracePeriodSeconds: 30}
          # Ready means "send me requests". If it meant "all is well", one dead pod would empty the Service.
          readinessProbe: {httpGet: {path: "/readyz?majority", port: 8080}, periodSeconds: 2}
          volumeMounts:
            - {name: settings, mountPath: /etc/tribe/settings, readOnly: true}
            - {name: data, mountPath: /var/lib/tribe}
      volumes: [{name: settings, configMap: {name: tribe}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
