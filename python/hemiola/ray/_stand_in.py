"""The local process that the supervisor starts in place of a node when a job runs on Ray.

It passes its control connection and output streams to the Broker, and ends as the real node does.
"""

import os
import signal
import socket
import sys

if __name__ == "__main__":
    # The supervisor forwards SIGINT to a user program that has not joined the job yet.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    broker = socket.socket(socket.AF_UNIX)
    broker.connect(sys.argv[1])
    socket.send_fds(broker, [b"."], [int(sys.argv[2]), 1, 2])
    if status := broker.recv(1):
        sys.exit(status[0])
    os.kill(os.getpid(), signal.SIGKILL)
