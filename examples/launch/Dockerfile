# Images for kubernetes.yaml and python-kubernetes.yaml. From the repository's root:
#
#   docker build -f examples/launch/Dockerfile --target hemiola -t hemiola:1 .
#   docker build -f examples/launch/Dockerfile --target pytorch -t my-training:1 \
#     --build-arg SCRIPT=train.py .
#
# With `--build-context wheel=build/dist`, they take the wheel of `make wheel` and compile nothing.

# The wheel contains the command `hemiola` too. auditwheel copies the shared libraries that it needs
# into it, so the other stages need not install them.
FROM debian:12-slim AS build
WORKDIR /source
COPY scripts/setup.sh scripts/
RUN scripts/setup.sh --python \
  && apt-get install -y --no-install-recommends ca-certificates
COPY . .
RUN python3 -m venv /opt/tools \
  && /opt/tools/bin/pip install auditwheel patchelf \
  && /opt/tools/bin/pip wheel --no-deps --wheel-dir /raw . \
  && PATH="/opt/tools/bin:$PATH" auditwheel repair --wheel-dir /wheel /raw/*.whl

FROM scratch AS wheel
COPY --from=build /wheel /

FROM debian:12-slim AS base
RUN apt-get update \
  && apt-get install -y --no-install-recommends ca-certificates python3-venv \
  && rm -rf /var/lib/apt/lists/* \
  && python3 -m venv /opt/hemiola \
  && /opt/hemiola/bin/pip install --no-cache-dir numpy
ENV PATH="/opt/hemiola/bin:$PATH" PYTHONUNBUFFERED=1

FROM base AS hemiola
COPY --from=wheel /*.whl /wheel/
RUN pip install --no-cache-dir /wheel/*.whl
CMD ["hemiola", "--help"]

FROM base AS pytorch
# The arguments of `pip install`. The default build includes CUDA, and takes several gigabytes.
ARG TORCH=torch
RUN pip install --no-cache-dir ${TORCH}
COPY --from=wheel /*.whl /wheel/
RUN pip install --no-cache-dir /wheel/*.whl
# Your training script, as a path within the repository.
ARG SCRIPT=examples/pytorch/clicks.py
COPY ${SCRIPT} /app/train.py
CMD ["python", "/app/train.py"]
