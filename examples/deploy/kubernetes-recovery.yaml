# Runs nornicctl on the volume of a stopped pod. docs/database/operations.md fills in the two placeholders.
apiVersion: batch/v1
kind: Job
metadata:
  name: nornicdb-recovery
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: nornicctl
          image: registry.example/nornicdb:0.10.0
          command: [sh, -c, "nornicctl __COMMAND__"]
          # The backup's URL, endpoint, region and access key id.
          envFrom:
            - configMapRef: {name: nornicdb-backup}
          env:
            - name: NORNICDB_AUTH
              valueFrom: {secretKeyRef: {name: nornicdb, key: auth}}
            - name: NORNICDB_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: nornicdb, key: cluster-secret}}
            - {name: NORNICDB_CLUSTER_MODE, value: raft}
            - {name: NORNICDB_CLUSTER_NODE_ID, value: __POD__}
            - {name: NORNICDB_CLUSTER_ADVERTISE_ADDR, value: "__POD__.nornicdb-nodes:7688"}
            - {name: NORNICDB_BACKUP_ENCRYPTION_KEY_FILE, value: /secrets/backup-key}
            - {name: NORNICDB_BACKUP_S3_ACCESS_KEY_ID_FILE, value: /secrets/s3-key-id}
            - {name: NORNICDB_BACKUP_S3_SECRET_ACCESS_KEY_FILE, value: /secrets/s3-secret}
          resources:
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: secrets, mountPath: /secrets, readOnly: true}
      volumes:
        - {name: secrets, secret: {secretName: nornicdb}}
        - {name: data, persistentVolumeClaim: {claimName: data-__POD__}}
        - {name: tmp, emptyDir: {}}
