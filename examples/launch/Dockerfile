# Images for the Kubernetes examples. This file has not been tested. From the repository's root:
#
#   docker build -f examples/launch/Dockerfile --target hemiola -t hemiola .
#   docker build -f examples/launch/Dockerfile --target pytorch -t my-training \
#     --build-arg SCRIPT=train.py .
#
# The first image is for kubernetes.yaml, and the second for python-kubernetes.yaml.

# Builds the wheel, which contains the command `hemiola` too. auditwheel copies the shared libraries
# that it needs into it, so the other stages need not install them.
FROM debian:12-slim AS build
WORKDIR /source
COPY scripts/setup.sh scripts/
RUN scripts/setup.sh --python \
  && apt-get install -y --no-install-recommends ca-certificates
COPY . .
RUN python3 -m venv /opt/tools \
  && /opt/tools/bin/pip install auditwheel patchelf \
  && /opt/tools/bin/pip wheel --no-deps --wheel-dir /raw . \
  && PATH="/opt/tools/bin:$PATH" auditwheel repair --wheel-dir /wheels /raw/*.whl

FROM debian:12-slim AS hemiola
# libcurl is loaded only by jobs that use etcd, so the wheel does not contain it.
RUN apt-get update \
  && apt-get install -y --no-install-recommends ca-certificates libcurl4 python3-venv \
  && rm -rf /var/lib/apt/lists/*
COPY --from=build /wheels /wheels
RUN python3 -m venv /opt/hemiola && /opt/hemiola/bin/pip install --no-cache-dir /wheels/*.whl
ENV PATH="/opt/hemiola/bin:$PATH"
CMD ["hemiola", "--help"]

FROM hemiola AS pytorch
RUN pip install --no-cache-dir torch
# Your training script, as a path within the repository.
ARG SCRIPT=examples/pytorch/clicks.py
COPY ${SCRIPT} /app/train.py
CMD ["python", "/app/train.py"]
