# Every service in each of three pods. See docs/operate/deploy.md, and docs/operate/supervisors.md for the image. Create the secret first:
#   quorumlog certs --out all --hosts quorumlog-all-0.quorumlog-all,quorumlog-all-1.quorumlog-all,quorumlog-all-2.quorumlog-all
#   kubectl create secret generic quorumlog-all $(printf -- '--from-file=%s ' all/ca.pem all/n[0-9]* all/zk* all/*.jaas all/client-reader*)
apiVersion: v1
kind: Service
metadata:
  name: quorumlog-all
spec:
  clusterIP: None
  # Nodes must resolve each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app: quorumlog-all }
  ports:
    - { name: log, port: 40911 }
    - { name: http, port: 41911 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorumlog-all
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: quorumlog-all }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorumlog-all
spec:
  serviceName: quorumlog-all
  replicas: 3
  # With OrderedReady the first node would wait for the second, which is never started.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: quorumlog-all }
  template:
    metadata:
      labels: { app: quorumlog-all }
    spec:
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext: { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          # Otherwise a tainted node counts as an empty one, and no other node gets a second pod.
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: { app: quorumlog-all }
      containers:
        - name: quorumlog-all
          image: registry.example/quorumlog:0.6.0
          securityContext:
            { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] }, seccompProfile: { type: RuntimeDefault } }
          command: [quorumlog, serve, all]
          args:
            - --self=$(POD_INDEX)
            - --hosts=$(QUORUMLOG_HOSTS)
            - --http-host=0.0.0.0
            - --data=/var/lib/quorumlog/all
            - --tls=/etc/quorumlog
          env:
            - name: POD_INDEX
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
            # These variables also configure `kubectl exec quorumlog-all-0 -- quorumlog status`.
            - name: QUORUMLOG_HOSTS
              value: quorumlog-all-0.quorumlog-all,quorumlog-all-1.quorumlog-all,quorumlog-all-2.quorumlog-all
            - { name: QUORUMLOG_CLIENT_LOGIN, value: /etc/quorumlog/login.jaas }
            - { name: QUORUMLOG_CLIENT_CA, value: /etc/quorumlog/ca.pem }
            - { name: QUORUMLOG_CLIENT_CERT, value: /etc/quorumlog/client-reader.pem }
            - { name: QUORUMLOG_CLIENT_KEY, value: /etc/quorumlog/client-reader-key.pem }
          ports:
            - { name: log, containerPort: 40911 }
            - { name: http, containerPort: 41911 }
          # Do not use /readyz here: a restart does not restore a quorum.
          livenessProbe:
            httpGet: { path: /healthz, port: http, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
            periodSeconds: 5
          resources:
            requests: { memory: 1Gi }
            limits: { memory: 2Gi }
          volumeMounts:
            - { name: data, mountPath: /var/lib/quorumlog }
            - { name: certificates, mountPath: /etc/quorumlog, readOnly: true }
      volumes:
        - name: certificates
          # 288 is 0440: only the pod's user and group can read the keys.
          secret: { secretName: quorumlog-all, defaultMode: 288 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 100Gi }
