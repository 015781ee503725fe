# Backups of the services in log.yaml, streams.yaml and brokers.yaml. Delete the CronJobs of those that you do not run.
# If you change a schedule, change the alert QuorumlogBackupOld too.
# Each job keeps the generations of seven days, and at least three: see --keep-for and --keep. It fails unless its
# backup is whole and current.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: quorumlog-backups
spec:
  # Choose a storage class that does not share the fate of the servers' volumes, such as NFS or a mounted bucket.
  # It needs space for the data, and for all that is deleted or expires within seven days.
  accessModes: [ReadWriteMany]
  resources:
    requests: { storage: 500Gi }
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: quorumlog-backup-log
spec:
  schedule: "0 */6 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # A job that cannot start must not keep the later ones from starting. The next one continues its work.
      activeDeadlineSeconds: 21000
      template:
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          securityContext:
            { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch }
          # The job reads the volume of one server, so it runs on the same machine.
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels: { statefulset.kubernetes.io/pod-name: quorumlog-0 }
          containers:
            - name: backup
              image: registry.example/quorumlog:0.6.0
              securityContext:
                { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] }, seccompProfile: { type: RuntimeDefault } }
              command: [quorumlog, backup]
              args:
                - --data=/var/lib/quorumlog/node
                - --to=/backups/log
                - --timeout=60s
              resources:
                requests: { memory: 320Mi }
              volumeMounts:
                - { name: backups, mountPath: /backups }
                - { name: data, mountPath: /var/lib/quorumlog, readOnly: true }
          volumes:
            - name: backups
              persistentVolumeClaim: { claimName: quorumlog-backups }
            - name: data
              persistentVolumeClaim: { claimName: data-quorumlog-0 }
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: quorumlog-backup-metadata
spec:
  schedule: "10 */6 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: 21000
      template:
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          securityContext:
            { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch }
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels: { statefulset.kubernetes.io/pod-name: metadata-0 }
          containers:
            - name: backup
              image: registry.example/quorumlog:0.6.0
              securityContext:
                { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] }, seccompProfile: { type: RuntimeDefault } }
              command: [quorumlog, backup]
              args:
                - --data=/var/lib/quorumlog/metadata
                - --to=/backups/metadata
                - --timeout=60s
              resources:
                requests: { memory: 320Mi }
              volumeMounts:
                - { name: backups, mountPath: /backups }
                - { name: data, mountPath: /var/lib/quorumlog, readOnly: true }
          volumes:
            - name: backups
              persistentVolumeClaim: { claimName: quorumlog-backups }
            - name: data
              persistentVolumeClaim: { claimName: data-metadata-0 }
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: quorumlog-backup-streams
spec:
  schedule: "20 */6 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: 21000
      template:
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          securityContext:
            { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch }
          containers:
            - name: backup
              image: registry.example/quorumlog:0.6.0
              securityContext:
                { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] }, seccompProfile: { type: RuntimeDefault } }
              command: [quorumlog, backup]
              args:
                - --namespace=distributedlog://metadata-0.metadata:2281,metadata-1.metadata:2281,metadata-2.metadata:2281/streams
                - --to=/backups/streams
                - --timeout=60s
              env:
                - { name: QUORUMLOG_CLIENT_CA, value: /etc/quorumlog/ca.pem }
                - { name: QUORUMLOG_CLIENT_CERT, value: /etc/quorumlog/client-reader.pem }
                - { name: QUORUMLOG_CLIENT_KEY, value: /etc/quorumlog/client-reader-key.pem }
                - { name: QUORUMLOG_CLIENT_LOGIN, value: /etc/quorumlog/login.jaas }
              resources:
                requests: { memory: 320Mi }
              volumeMounts:
                - { name: backups, mountPath: /backups }
                - { name: certificates, mountPath: /etc/quorumlog, readOnly: true }
          volumes:
            - name: backups
              persistentVolumeClaim: { claimName: quorumlog-backups }
            - name: certificates
              secret: { secretName: quorumlog-streams-backup, defaultMode: 288 }
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: quorumlog-backup-broker
spec:
  schedule: "30 */6 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: 21000
      template:
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          securityContext:
            { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch }
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels: { statefulset.kubernetes.io/pod-name: broker-0 }
          containers:
            - name: backup
              image: registry.example/quorumlog:0.6.0
              securityContext:
                { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] }, seccompProfile: { type: RuntimeDefault } }
              command: [quorumlog, backup]
              args:
                - --data=/var/lib/quorumlog/store
                - --to=/backups/broker
                - --timeout=60s
              resources:
                requests: { memory: 320Mi }
              volumeMounts:
                - { name: backups, mountPath: /backups }
                - { name: data, mountPath: /var/lib/quorumlog, readOnly: true }
          volumes:
            - name: backups
              persistentVolumeClaim: { claimName: quorumlog-backups }
            - name: data
              persistentVolumeClaim: { claimName: data-broker-0 }
