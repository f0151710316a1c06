# A built-in model on four nodes, as an indexed Job. etcd holds the membership, so any pod may fail,
# and its replacement joins the running job. This manifest has not been tested on a cluster.
#
#   kubectl apply -f examples/launch/kubernetes.yaml
#
# To add nodes while it runs, up to --max-nodes, or to remove some, which hand over their state:
#   kubectl patch job hemiola --type=merge -p '{"spec":{"completions":6,"parallelism":6}}'
#   kubectl patch job hemiola --type=merge -p '{"spec":{"completions":3,"parallelism":3}}'
#
# The image: docker build -f examples/launch/Dockerfile --target hemiola -t hemiola .
# The secret: kubectl create secret generic hemiola --from-literal=secret=$(openssl rand -hex 32)
apiVersion: v1
kind: Service
metadata:
  name: hemiola
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    job-name: hemiola
---
apiVersion: batch/v1
kind: Job
metadata:
  name: hemiola
spec:
  completionMode: Indexed
  completions: 4
  parallelism: 4
  backoffLimit: 100
  # A node exits with 0 only if the run has finished. A pod that failed shortly before the end has
  # no job left to join, so its index would never succeed. This needs Kubernetes 1.31 or later.
  successPolicy:
    rules:
      - succeededCount: 1
  podFailurePolicy:
    rules:
      - action: FailJob  # another attempt cannot help
        onExitCodes: {containerName: node, operator: In, values: [1, 2]}
      - action: Ignore  # the pod was asked to leave, which does not count as an attempt
        onExitCodes: {containerName: node, operator: In, values: [130]}
  template:
    spec:
      subdomain: hemiola
      restartPolicy: Never
      # On SIGTERM a node hands over its state, and the last ones write the summary and the model.
      terminationGracePeriodSeconds: 120
      containers:
        - name: node
          image: hemiola:latest
          command: ["hemiola", "train", "/job/job.toml"]
          workingDir: /run/hemiola
          args:
            - "--nodes=4"
            - "--max-nodes=6"
            - "--resume=auto"
            - "--rendezvous=tcp:hemiola-0.hemiola:29400"
            - "cluster.etcd=http://hemiola-etcd-0.hemiola-etcd:2379"
            - "cluster.secret_file=/secret/secret"
          volumeMounts:
            - {name: job, mountPath: /job, readOnly: true}
            - {name: secret, mountPath: /secret, readOnly: true}
            - {name: run, mountPath: /run/hemiola}
      volumes:
        - name: job
          configMap: {name: hemiola-job}
        - name: secret
          secret: {secretName: hemiola, defaultMode: 0400}
        # Holds the summary, the checkpoints and the model. It is shared, because any pod may lead.
        - name: run
          persistentVolumeClaim: {claimName: hemiola-run}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: hemiola-job
data:
  job.toml: |
    [data]
    kind = "synthetic"
    generator = "ratings"
    examples = 1_000_000
    [model]
    kind = "mf"
    [train]
    epochs = 20
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: hemiola-run
spec:
  accessModes: ["ReadWriteMany"]
  resources: {requests: {storage: 10Gi}}
---
# etcd has one member. While it is down, training continues, but no node can join or leave.
apiVersion: v1
kind: Service
metadata:
  name: hemiola-etcd
spec:
  clusterIP: None
  selector: {app: hemiola-etcd}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hemiola-etcd
spec:
  serviceName: hemiola-etcd
  replicas: 1
  selector:
    matchLabels: {app: hemiola-etcd}
  template:
    metadata:
      labels: {app: hemiola-etcd}
    spec:
      containers:
        - name: etcd
          image: registry.k8s.io/etcd:3.5.15-0
          command:
            - etcd
            - --data-dir=/data
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://hemiola-etcd-0.hemiola-etcd:2379
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: ["ReadWriteOnce"]
        resources: {requests: {storage: 1Gi}}
