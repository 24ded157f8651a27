# Three nodes, each with its own volume. See docs/database/operations.md for the secret and for scaling.
apiVersion: v1
kind: Service
metadata:
  name: nornicdb
spec:
  selector: {app: nornicdb}
  ports:
    - {name: http, port: 7474}
    - {name: bolt, port: 7687}
---
# Headless service: gives each pod a stable DNS name, also before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: nornicdb-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: nornicdb}
  ports:
    - {name: http, port: 7474}
    - {name: bolt, port: 7687}
    - {name: cluster, port: 7688}
---
# Evicts at most one node at a time, to keep a quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: nornicdb
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: nornicdb}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: nornicdb
spec:
  replicas: 3
  serviceName: nornicdb-nodes
  # Readiness requires a leader, and the bootstrap needs all three pods.
  # An update then replaces a pod even while another is down, so run nornicctl doctor before it.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: nornicdb}
  template:
    metadata:
      labels: {app: nornicdb}
    spec:
      terminationGracePeriodSeconds: 20
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: nornicdb}
      containers:
        - name: nornicd
          image: registry.example/nornicdb:0.10.0
          ports:
            - {name: http, containerPort: 7474}
            - {name: bolt, containerPort: 7687}
            - {name: cluster, containerPort: 7688}
          # The backup's URL, endpoint and region.
          envFrom:
            - configMapRef: {name: nornicdb-backup}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: NORNICDB_AUTH
              valueFrom: {secretKeyRef: {name: nornicdb, key: auth}}
            # For nornicctl in the pod.
            - name: NORNICDB_TOKEN
              valueFrom: {secretKeyRef: {name: nornicdb, key: auth}}
            - name: NORNICDB_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: nornicdb, key: cluster-secret}}
            - {name: NORNICDB_CLUSTER_MODE, value: raft}
            - {name: NORNICDB_CLUSTER_NODE_ID, value: $(POD_NAME)}
            - {name: NORNICDB_CLUSTER_ADVERTISE_ADDR, value: "$(POD_NAME).nornicdb-nodes:7688"}
            # Routing tables and redirects send clients to these names, which resolve in every namespace.
            - name: NORNICDB_BOLT_ADVERTISE_ADDR
              value: $(POD_NAME).nornicdb-nodes.$(POD_NAMESPACE).svc:7687
            - name: NORNICDB_HTTP_ADVERTISE_ADDR
              value: $(POD_NAME).nornicdb-nodes.$(POD_NAMESPACE).svc:7474
            - {name: NORNICDB_CLUSTER_RAFT_BOOTSTRAP, value: once}
            # A cluster is bootstrapped only if all of these are empty. Further pods join through them.
            - name: NORNICDB_CLUSTER_RAFT_PEERS
              value: nornicdb-0:nornicdb-0.nornicdb-nodes:7688,nornicdb-1:nornicdb-1.nornicdb-nodes:7688,nornicdb-2:nornicdb-2.nornicdb-nodes:7688
            - {name: NORNICDB_BACKUP_ENCRYPTION_KEY_FILE, value: /secrets/backup-key}
            - {name: NORNICDB_BACKUP_S3_ACCESS_KEY_ID_FILE, value: /secrets/s3-key-id}
            - {name: NORNICDB_BACKUP_S3_SECRET_ACCESS_KEY_FILE, value: /secrets/s3-secret}
            # After the loss of all volumes, nornicdb-0 restores the backup and the others copy it.
            - {name: NORNICDB_BACKUP_RESTORE_IF_EMPTY, value: "true"}
            #tls - {name: NORNICDB_TLS_ENABLED, value: "true"}
            #tls - {name: NORNICDB_TLS_CERT_FILE, value: /tls/tls.crt}
            #tls - {name: NORNICDB_TLS_KEY_FILE, value: /tls/tls.key}
            #tls - {name: NORNICDB_ENDPOINT, value: "https://$(NORNICDB_HTTP_ADVERTISE_ADDR)"}
            #tls - {name: NORNICDB_CA_FILE, value: /tls/ca.crt}
          # Allows 10 minutes. A restore of the backup must fit into that time.
          startupProbe:
            httpGet:
              path: /startupz
              port: http
              #tls scheme: HTTPS
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet:
              path: /livez
              port: http
              #tls scheme: HTTPS
            timeoutSeconds: 5
            failureThreshold: 6
          # A node with a full disk still serves reads; a node that is catching up gets no traffic.
          readinessProbe:
            httpGet:
              path: "/readyz?exclude=disk"
              port: http
              #tls scheme: HTTPS
            periodSeconds: 5
            timeoutSeconds: 3
          resources:
            # The memory request equals the limit, so that the pod is not evicted under memory pressure.
            # The node takes the limit as its memory budget.
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: secrets, mountPath: /secrets, readOnly: true}
            #tls - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        - {name: secrets, secret: {secretName: nornicdb}}
        #tls - {name: tls, secret: {secretName: nornicdb-tls}}
        - name: tmp
          # Above the limit of SQL's temporary files, which is 4 times the memory budget.
          emptyDir: {sizeLimit: 10Gi}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
