# A run of four nodes as an indexed Job, with its membership in etcd: any pod may fail, and the one that
# takes its place joins again. kubectl apply -f examples/launch/kubernetes.yaml
# This manifest has not been tested on a cluster.
#
# More nodes and fewer while it runs (up to --max-nodes; those that go hand over what they have):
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
  podFailurePolicy:
    rules:
      - action: FailJob  # another try cannot help
        onExitCodes: {containerName: node, operator: In, values: [1, 2]}
      - action: Ignore  # it was asked to go: a new pod comes, and no try is counted
        onExitCodes: {containerName: node, operator: In, values: [130]}
  template:
    spec:
      subdomain: hemiola
      restartPolicy: Never
      # For handing over what it has, and for writing the summary and the model.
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
        # What all pods can write, for summary, checkpoints and model: node 0 may be any of them.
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
# One member: while it is away the run goes on, but nobody can come or go.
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
