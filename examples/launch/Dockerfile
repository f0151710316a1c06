# Images for kubernetes.yaml and python-kubernetes.yaml. From the repository's root:
#
#   docker build -f examples/launch/Dockerfile --target hemiola -t hemiola:1 .
#   docker build -f examples/launch/Dockerfile --target pytorch -t my-training:1 \
#     --build-arg SCRIPT=train.py .
#
# With `--build-context wheel=build/dist`, they take the wheel of `make wheel` and compile nothing.

# The compiler and Python come from conda-forge, because Debian's are too old.
FROM debian:12-slim AS system
RUN apt-get update \
  && apt-get install -y --no-install-recommends ca-certificates libssl3 \
  && rm -rf /var/lib/apt/lists/*
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/

# The wheel contains the command `hemiola` too, and its libraries other than OpenSSL.
FROM system AS build
WORKDIR /source
COPY environment.yml .
RUN micromamba create -y -q -p /opt/tools -f environment.yml
ENV PATH="/opt/tools/bin:$PATH" CONDA_PREFIX=/opt/tools
COPY . .
RUN make wheel

FROM scratch AS wheel
COPY --from=build /source/build/dist /

FROM system AS base
RUN micromamba create -y -q -p /opt/hemiola -c conda-forge python=3.14 pip \
  && micromamba clean -y -q --all \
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
