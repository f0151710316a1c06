# A Python script on four nodes, as an indexed Job. The shared volume holds the membership, so any
# pod may fail, and its replacement joins the running job. This manifest has not been tested on a
# cluster.
#
#   kubectl create secret generic hemiola --from-literal=secret=$(openssl rand -hex 32)
#   kubectl apply -f examples/launch/python-kubernetes.yaml
#
# To add nodes while it runs, up to cluster.max_nodes:
#
#   kubectl patch job train --type=merge -p '{"spec":{"completions":6,"parallelism":6}}'
#
# The image needs Python, PyTorch, hemiola and the script; the Dockerfile beside this file builds
# one. If the script passes resume="auto" to join(), the job also continues from its last checkpoint
# after all pods have failed.
apiVersion: v1
kind: Service
metadata:
  name: train
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    job-name: train
---
apiVersion: batch/v1
kind: Job
metadata:
  name: train
spec:
  completionMode: Indexed
  completions: 4
  parallelism: 4
  backoffLimit: 100
  podFailurePolicy:
    rules:
      - action: FailJob  # another attempt cannot help
        onExitCodes: {containerName: node, operator: In, values: [1, 2]}
      - action: Ignore  # the pod was asked to leave, which does not count as an attempt
        onExitCodes: {containerName: node, operator: In, values: [130]}
  template:
    spec:
      subdomain: train
      restartPolicy: Never
      # On SIGTERM a node finishes its micro-batch, and the last ones write a checkpoint.
      terminationGracePeriodSeconds: 120
      containers:
        - name: node
          image: my-training:latest
          command: ["python", "/app/train.py"]
          workingDir: /shared
          env:
            - name: HEMIOLA_SETTINGS
              value: >-
                cluster.nodes=4
                cluster.max_nodes=6
                cluster.rendezvous=tcp:train-0.train:29400
                cluster.membership_dir=/shared/members
                cluster.secret_file=/secret/secret
            # Results are only the same bit by bit if all nodes use the same number of threads.
            - name: OMP_NUM_THREADS
              value: "4"
          resources:
            requests: {cpu: 4}
          volumeMounts:
            - {name: secret, mountPath: /secret, readOnly: true}
            - {name: shared, mountPath: /shared}
      volumes:
        - name: secret
          secret: {secretName: hemiola, defaultMode: 0400}
        - name: shared
          persistentVolumeClaim: {claimName: train-shared}
---
# Its file system must support hard links, as NFS does. Otherwise use etcd, as in kubernetes.yaml.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: train-shared
spec:
  accessModes: ["ReadWriteMany"]
  resources: {requests: {storage: 10Gi}}
