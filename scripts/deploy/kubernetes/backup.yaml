# A backup every night, kept for two weeks. Copy this volume to a place outside the cluster.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: tribe-backups}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 30Gi}}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: tribe-backup}
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # The script tries again by itself.
      backoffLimit: 0
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext: {runAsNonRoot: true, fsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
          containers:
            - name: backup
              image: tribe
              command: [tini, -g, --, /usr/lib/tribe/backup]
              env:
                - {name: TRIBE_URL, value: "http://tribe:8080"}
                - {name: TRIBE_TOKEN, valueFrom: {secretKeyRef: {name: tribe, key: TRIBE_ADMIN_TOKEN}}}
                # Verifying a backup takes room, and the root is read-only.
                - {name: TMPDIR, value: /var/backups}
              securityContext:
                {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
              volumeMounts: [{name: backups, mountPath: /var/backups}]
          volumes: [{name: backups, persistentVolumeClaim: {claimName: tribe-backups}}]
