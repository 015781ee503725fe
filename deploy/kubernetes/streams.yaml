# Metadata servers, bookies and write proxies, with TLS and ACLs. docs/operate/supervisors.md describes the image and the
# secrets that they need. The comments in log.yaml explain the common settings.
apiVersion: v1
kind: Service
metadata:
  name: metadata
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: quorumlog-metadata }
  ports:
    - { name: client, port: 2281 }
    - { name: peer, port: 2888 }
    - { name: http, port: 9000 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: metadata
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: quorumlog-metadata }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: metadata
spec:
  serviceName: metadata
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: quorumlog-metadata }
  template:
    metadata:
      labels: { app: quorumlog-metadata }
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: 15
      securityContext: { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: { app: quorumlog-metadata }
      containers:
        - name: metadata
          image: registry.example/quorumlog:0.6.0
          securityContext:
            { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] }, seccompProfile: { type: RuntimeDefault } }
          command: [sh, -ec]
          args:
            - |
              id=$((POD_INDEX + 1))
              mkdir -p /var/lib/quorumlog/metadata
              echo $id > /var/lib/quorumlog/metadata/myid
              cat > /tmp/metadata.conf <<END
              dataDir=/var/lib/quorumlog/metadata
              server.1=metadata-0.metadata:2888:3888
              server.2=metadata-1.metadata:2888:3888
              server.3=metadata-2.metadata:2888:3888
              secureClientPort=2281
              java.security.auth.login.config=/etc/quorumlog/users.jaas
              httpHost=0.0.0.0
              httpPort=9000
              tlsCa=/etc/quorumlog/ca.pem
              tlsCert=/etc/quorumlog/zk$id.pem
              tlsKey=/etc/quorumlog/zk$id-key.pem
              END
              exec quorumlog serve metadata --config /tmp/metadata.conf
          env:
            - name: POD_INDEX
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
          ports:
            - { name: client, containerPort: 2281 }
            - { name: peer, containerPort: 2888 }
            - { name: http, containerPort: 9000 }
          livenessProbe:
            httpGet: { path: /healthz, port: http, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
            periodSeconds: 5
          resources:
            requests: { memory: 640Mi }
          volumeMounts:
            - { name: data, mountPath: /var/lib/quorumlog }
            - { name: certificates, mountPath: /etc/quorumlog, readOnly: true }
      volumes:
        - name: certificates
          secret: { secretName: quorumlog-metadata, defaultMode: 288 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
---
apiVersion: v1
kind: Service
metadata:
  name: bookie
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: quorumlog-bookie }
  ports:
    - { name: client, port: 3181 }
    - { name: http, port: 9000 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: bookie
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: quorumlog-bookie }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bookie
spec:
  serviceName: bookie
  # The fourth bookie lets writes and auto-recovery continue when one fails.
  replicas: 4
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: quorumlog-bookie }
  template:
    metadata:
      labels: { app: quorumlog-bookie }
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: 15
      securityContext: { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: { app: quorumlog-bookie }
      containers:
        - name: bookie
          image: registry.example/quorumlog:0.6.0
          securityContext:
            { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] }, seccompProfile: { type: RuntimeDefault } }
          command: [sh, -ec]
          args:
            - |
              cat > /tmp/bookie.conf <<END
              zkServers=metadata-0.metadata:2281,metadata-1.metadata:2281,metadata-2.metadata:2281
              zkLedgersRootPath=/ledgers
              advertisedAddress=bookie-$POD_INDEX.bookie
              listenHost=0.0.0.0
              journalDirectory=/var/lib/quorumlog/journal
              ledgerDirectories=/var/lib/quorumlog/ledgers
              codahaleStatsHttpPort=9000
              zkLoginFile=/etc/quorumlog/login.jaas
              zkEnableSecurity=true
              tlsCa=/etc/quorumlog/ca.pem
              tlsCert=/etc/quorumlog/bookie$POD_INDEX.pem
              tlsKey=/etc/quorumlog/bookie$POD_INDEX-key.pem
              END
              exec quorumlog serve bookie --config /tmp/bookie.conf
          env:
            - name: POD_INDEX
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
          ports:
            - { name: client, containerPort: 3181 }
            - { name: http, containerPort: 9000 }
          livenessProbe:
            httpGet: { path: /healthz, port: http, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
            periodSeconds: 5
          resources:
            requests: { memory: 640Mi }
          volumeMounts:
            - { name: data, mountPath: /var/lib/quorumlog }
            - { name: certificates, mountPath: /etc/quorumlog, readOnly: true }
      volumes:
        - name: certificates
          secret: { secretName: quorumlog-bookie, defaultMode: 288 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 100Gi }
---
apiVersion: v1
kind: Service
metadata:
  name: write-proxy
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: quorumlog-write-proxy }
  ports:
    - { name: client, port: 4181 }
    - { name: http, port: 9000 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: write-proxy
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: quorumlog-write-proxy }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: write-proxy
spec:
  serviceName: write-proxy
  replicas: 2
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: quorumlog-write-proxy }
  template:
    metadata:
      labels: { app: quorumlog-write-proxy }
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: 15
      securityContext: { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: { app: quorumlog-write-proxy }
      containers:
        - name: write-proxy
          image: registry.example/quorumlog:0.6.0
          securityContext:
            { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] }, seccompProfile: { type: RuntimeDefault } }
          command: [sh, -ec]
          args:
            - |
              cat > /tmp/proxy.conf <<END
              listenHost=write-proxy-$POD_INDEX.write-proxy
              zkLoginFile=/etc/quorumlog/login.jaas
              zkEnableSecurity=true
              tlsCa=/etc/quorumlog/ca.pem
              tlsCert=/etc/quorumlog/proxy$POD_INDEX.pem
              tlsKey=/etc/quorumlog/proxy$POD_INDEX-key.pem
              END
              exec quorumlog serve write-proxy --config /tmp/proxy.conf --port 4181 --http-port 9000 \
                --namespace distributedlog://metadata-0.metadata:2281,metadata-1.metadata:2281,metadata-2.metadata:2281/streams
          env:
            - name: POD_INDEX
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
          ports:
            - { name: client, containerPort: 4181 }
            - { name: http, containerPort: 9000 }
          livenessProbe:
            httpGet: { path: /healthz, port: http, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
            periodSeconds: 5
          resources:
            requests: { memory: 320Mi }
          volumeMounts:
            - { name: certificates, mountPath: /etc/quorumlog, readOnly: true }
      volumes:
        - name: certificates
          secret: { secretName: quorumlog-write-proxy, defaultMode: 288 }
---
# Initializes the ledger metadata and the namespace, for which bookies and write proxies wait.
apiVersion: batch/v1
kind: Job
metadata:
  name: quorumlog-streams-init
spec:
  template:
    spec:
      restartPolicy: OnFailure
      enableServiceLinks: false
      securityContext: { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
      containers:
        - name: init
          image: registry.example/quorumlog:0.6.0
          securityContext:
            { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] }, seccompProfile: { type: RuntimeDefault } }
          command: [sh, -ec]
          # A Job gives up after six failures, and the metadata servers may wait longer than that for their volumes.
          args: [until quorumlog ledger format && quorumlog namespace create; do sleep 2; done]
          env:
            - name: QUORUMLOG_METADATA
              value: metadata-0.metadata:2281,metadata-1.metadata:2281,metadata-2.metadata:2281
            - name: QUORUMLOG_NAMESPACE
              value: distributedlog://metadata-0.metadata:2281,metadata-1.metadata:2281,metadata-2.metadata:2281/streams
            - { name: QUORUMLOG_LEDGERS_ROOT, value: /ledgers }
            - { name: QUORUMLOG_CLIENT_CA, value: /etc/quorumlog/ca.pem }
            - { name: QUORUMLOG_CLIENT_CERT, value: /etc/quorumlog/client-writer.pem }
            - { name: QUORUMLOG_CLIENT_KEY, value: /etc/quorumlog/client-writer-key.pem }
            - { name: QUORUMLOG_CLIENT_LOGIN, value: /etc/quorumlog/login.jaas }
            - { name: QUORUMLOG_ZK_ENABLE_SECURITY, value: "true" }
          volumeMounts:
            - { name: certificates, mountPath: /etc/quorumlog, readOnly: true }
      volumes:
        - name: certificates
          secret: { secretName: quorumlog-streams-init, defaultMode: 288 }
