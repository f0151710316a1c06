"""What the launcher takes for a node: hands its files to _ray.py, and ends as the real one does."""

import os
import signal
import socket
import sys

if __name__ == "__main__":
    broker = socket.socket(socket.AF_UNIX)
    broker.connect(sys.argv[1])
    socket.send_fds(broker, [b"."], [int(sys.argv[2]), 1, 2])
    if status := broker.recv(1):
        sys.exit(status[0])
    os.kill(os.getpid(), signal.SIGKILL)
