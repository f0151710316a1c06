# A built-in model on four workers. Any pod may be deleted at any time. Needs Kubernetes 1.31, and
# the image `hemiola` of the Dockerfile beside this file.
#
#   kubectl create secret generic hemiola --from-file=token=<(openssl rand -hex 32)
#   kubectl create configmap hemiola --from-file=job.toml=examples/ratings.toml
#   kubectl apply -f examples/launch/kubernetes.yaml
#   kubectl patch job hemiola-workers -p '{"spec":{"parallelism":6}}'    # more or fewer workers
#
# Kubernetes doubles its delay whenever it retries a pod. So these Jobs retry none, and go on to
# their next index instead: `completions` is their supply of pods, and one success completes them.
apiVersion: v1
kind: Service
metadata:
  name: hemiola-launcher
spec:
  selector: {job-name: hemiola-launcher}
  ports: [{port: 7070}]
---
# The checkpoints, the model and the report. `kubectl delete -f` deletes them too.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: hemiola-results
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 10Gi}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: hemiola-launcher
spec:
  parallelism: 1
  completionMode: Indexed
  completions: 100
  backoffLimitPerIndex: 0
  successPolicy:
    rules: [{succeededCount: 1}]
  podFailurePolicy:
    rules:
      - action: FailJob  # another attempt cannot help
        onExitCodes: {operator: In, values: [1, 2]}
  template:
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 120  # to receive a checkpoint
      shareProcessNamespace: true  # as process 1, a command would ignore SIGTERM while it starts
      containers:
        - name: launcher
          image: hemiola:1
          command: [hemiola, train, --listen=7070, --nodes=0, --resume=auto, --events=events.jsonl]
          # A job that began on one worker would choose a scheme for a single machine.
          args: [--min-nodes=2, /job/job.toml]
          workingDir: /results
          env:
            - name: HEMIOLA_TOKEN
              valueFrom: {secretKeyRef: {name: hemiola, key: token}}
          volumeMounts:
            - {name: job, mountPath: /job}
            - {name: results, mountPath: /results}
      volumes:
        - name: job
          configMap: {name: hemiola}
        - name: results
          persistentVolumeClaim: {claimName: hemiola-results}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: hemiola-workers
spec:
  parallelism: 4
  completionMode: Indexed
  completions: 1000
  backoffLimitPerIndex: 0
  # A worker exits with 0 only when the launcher does. This also ends those that came too late.
  successPolicy:
    rules: [{succeededCount: 1}]
  podFailurePolicy:
    rules:
      - action: FailJob
        onExitCodes: {operator: In, values: [1, 2]}
  template:
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 120  # to hand over its state
      shareProcessNamespace: true
      containers:
        - name: worker
          image: hemiola:1
          command: [hemiola, join, "hemiola-launcher:7070"]
          workingDir: /scratch
          env:
            - name: HEMIOLA_TOKEN
              valueFrom: {secretKeyRef: {name: hemiola, key: token}}
          resources:
            requests: {cpu: 100m}  # fits any cluster; ask for what your model needs
          volumeMounts:
            - {name: scratch, mountPath: /scratch}
      volumes:
        - name: scratch
          emptyDir: {}
