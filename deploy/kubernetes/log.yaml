# A log of three nodes. docs/operate/supervisors.md describes the image and the secret that it needs.
apiVersion: v1
kind: Service
metadata:
  name: quorumlog
spec:
  clusterIP: None
  # Nodes must resolve each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app: quorumlog }
  ports:
    - { name: log, port: 40911 }
    - { name: http, port: 41911 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorumlog
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: quorumlog }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorumlog
spec:
  serviceName: quorumlog
  replicas: 3
  # With OrderedReady the first node would wait for the second, which is never started.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: quorumlog }
  template:
    metadata:
      labels: { app: quorumlog }
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: 15
      securityContext: { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          # Otherwise a tainted node counts as an empty one, and no other node gets a second pod.
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: { app: quorumlog }
      containers:
        - name: quorumlog
          image: registry.example/quorumlog:0.6.0
          securityContext:
            { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] }, seccompProfile: { type: RuntimeDefault } }
          command: [quorumlog, start]
          args:
            - --self-id=n$(POD_INDEX)
            - --peers=$(QUORUMLOG_PEERS)
            - --listen-host=0.0.0.0
            - --http-host=0.0.0.0
            - --data=/var/lib/quorumlog/node
            - --tls-ca=/etc/quorumlog/ca.pem
            - --tls-cert=/etc/quorumlog/n$(POD_INDEX).pem
            - --tls-key=/etc/quorumlog/n$(POD_INDEX)-key.pem
          env:
            - name: POD_INDEX
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
            # These four variables also configure `kubectl exec quorumlog-0 -- quorumlog log status`.
            - name: QUORUMLOG_PEERS
              value: n0-quorumlog-0.quorumlog:40911;n1-quorumlog-1.quorumlog:40911;n2-quorumlog-2.quorumlog:40911
            - { name: QUORUMLOG_CLIENT_CA, value: /etc/quorumlog/ca.pem }
            - { name: QUORUMLOG_CLIENT_CERT, value: /etc/quorumlog/client-reader.pem }
            - { name: QUORUMLOG_CLIENT_KEY, value: /etc/quorumlog/client-reader-key.pem }
          ports:
            - { name: log, containerPort: 40911 }
            - { name: http, containerPort: 41911 }
          # Do not use /readyz here: a restart does not restore a quorum, and closes files that a failed node still holds.
          livenessProbe:
            httpGet: { path: /healthz, port: http, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
            periodSeconds: 5
          resources:
            requests: { memory: 640Mi }
            limits: { memory: 1Gi }
          volumeMounts:
            - { name: data, mountPath: /var/lib/quorumlog }
            - { name: certificates, mountPath: /etc/quorumlog, readOnly: true }
      volumes:
        - name: certificates
          # 288 is 0440: only the pod's user and group can read the keys.
          secret: { secretName: quorumlog, defaultMode: 288 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 100Gi }
