#!/bin/sh
# Trains on the machines of HOSTS, over ssh: HOSTS=a,b,c examples/launch/ssh.sh JOB.toml ...
# They need Hemiola, one of them needs the data, and ssh must not ask for a password.
exec hemiola train --hosts "${HOSTS:-localhost}" "$@"
