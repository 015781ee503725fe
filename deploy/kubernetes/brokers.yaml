# Name servers, one group of brokers, and gRPC proxies, with TLS. docs/operate/supervisors.md describes the image and the
# secrets that they need. The comments in log.yaml explain the common settings.
apiVersion: v1
kind: Service
metadata:
  name: name-server
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: quorumlog-name-server }
  ports:
    - { name: client, port: 9876 }
    - { name: http, port: 9000 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: name-server
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: quorumlog-name-server }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: name-server
spec:
  serviceName: name-server
  replicas: 2
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: quorumlog-name-server }
  template:
    metadata:
      labels: { app: quorumlog-name-server }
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
            matchLabels: { app: quorumlog-name-server }
      containers:
        - name: name-server
          image: registry.example/quorumlog:0.6.0
          securityContext:
            { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] }, seccompProfile: { type: RuntimeDefault } }
          command: [sh, -ec]
          args:
            - |
              cat > /tmp/name-server.conf <<END
              bindAddress=0.0.0.0
              httpHost=0.0.0.0
              httpPort=9000
              kvConfigPath=/var/lib/quorumlog/name-server/kvConfig.json
              tlsCa=/etc/quorumlog/ca.pem
              tlsCert=/etc/quorumlog/ns$POD_INDEX.pem
              tlsKey=/etc/quorumlog/ns$POD_INDEX-key.pem
              END
              exec quorumlog serve name-server --config /tmp/name-server.conf --port 9876
          env:
            - name: POD_INDEX
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
          ports:
            - { name: client, containerPort: 9876 }
            - { name: http, containerPort: 9000 }
          livenessProbe:
            httpGet: { path: /healthz, port: http, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
            periodSeconds: 5
          resources:
            requests: { memory: 128Mi }
          volumeMounts:
            - { name: data, mountPath: /var/lib/quorumlog }
            - { name: certificates, mountPath: /etc/quorumlog, readOnly: true }
      volumes:
        - name: certificates
          secret: { secretName: quorumlog-name-server, defaultMode: 288 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 1Gi }
---
apiVersion: v1
kind: Service
metadata:
  name: broker
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: quorumlog-broker }
  ports:
    - { name: client, port: 10911 }
    - { name: peer, port: 40911 }
    - { name: http, port: 9000 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: broker
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: quorumlog-broker }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: broker
spec:
  serviceName: broker
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: quorumlog-broker }
  template:
    metadata:
      labels: { app: quorumlog-broker }
    spec:
      enableServiceLinks: false
      # Longer than drainSeconds, which covers the 30 s for which Apache's clients cache a route.
      terminationGracePeriodSeconds: 45
      securityContext: { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: { app: quorumlog-broker }
      containers:
        - name: broker
          image: registry.example/quorumlog:0.6.0
          securityContext:
            { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] }, seccompProfile: { type: RuntimeDefault } }
          command: [sh, -ec]
          args:
            - |
              cat > /tmp/broker.conf <<END
              brokerClusterName=main
              brokerName=group1
              namesrvAddr=name-server-0.name-server:9876;name-server-1.name-server:9876
              dLegerPeers=n0-broker-0.broker:40911;n1-broker-1.broker:40911;n2-broker-2.broker:40911
              dLegerSelfId=n$POD_INDEX
              brokerIP1=broker-$POD_INDEX.broker
              listenPort=10911
              drainSeconds=35
              storePathRootDir=/var/lib/quorumlog/store
              httpHost=0.0.0.0
              httpPort=9000
              tlsCa=/etc/quorumlog/ca.pem
              tlsCert=/etc/quorumlog/n$POD_INDEX.pem
              tlsKey=/etc/quorumlog/n$POD_INDEX-key.pem
              END
              exec quorumlog serve broker --config /tmp/broker.conf
          env:
            - name: POD_INDEX
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
          ports:
            - { name: client, containerPort: 10911 }
            - { name: peer, containerPort: 40911 }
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
          secret: { secretName: quorumlog-broker, defaultMode: 288 }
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
  name: broker-proxy
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: quorumlog-broker-proxy }
  ports:
    - { name: grpc, port: 8081 }
    - { name: http, port: 9000 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: broker-proxy
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: quorumlog-broker-proxy }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: broker-proxy
spec:
  serviceName: broker-proxy
  replicas: 2
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: quorumlog-broker-proxy }
  template:
    metadata:
      labels: { app: quorumlog-broker-proxy }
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
            matchLabels: { app: quorumlog-broker-proxy }
      containers:
        - name: broker-proxy
          image: registry.example/quorumlog:0.6.0
          securityContext:
            { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] }, seccompProfile: { type: RuntimeDefault } }
          command: [sh, -ec]
          args:
            - |
              cat > /tmp/proxy.conf <<END
              namesrvAddr=name-server-0.name-server:9876;name-server-1.name-server:9876
              bindAddress=broker-proxy-$POD_INDEX.broker-proxy
              httpHost=0.0.0.0
              httpPort=9000
              tlsCa=/etc/quorumlog/ca.pem
              tlsCert=/etc/quorumlog/proxy$POD_INDEX.pem
              tlsKey=/etc/quorumlog/proxy$POD_INDEX-key.pem
              END
              exec quorumlog serve broker-proxy --config /tmp/proxy.conf --port 8081
          env:
            - name: POD_INDEX
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
          ports:
            - { name: grpc, containerPort: 8081 }
            - { name: http, containerPort: 9000 }
          livenessProbe:
            httpGet: { path: /healthz, port: http, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
            periodSeconds: 5
          resources:
            requests: { memory: 256Mi }
          volumeMounts:
            - { name: certificates, mountPath: /etc/quorumlog, readOnly: true }
      volumes:
        - name: certificates
          secret: { secretName: quorumlog-broker-proxy, defaultMode: 288 }
