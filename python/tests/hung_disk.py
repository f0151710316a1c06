"""Once the file `hang` exists, fsync() never returns in the process that has imported this."""

import ctypes
import platform
import threading
import time
from pathlib import Path

SECCOMP, FSYNC = {"x86_64": (317, 74), "aarch64": (277, 82)}[platform.machine()]
LOAD_NUMBER, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
ASK_LISTENER, ALLOW = 0x7FC00000, 0x7FFF0000
SET_FILTER, FOR_ALL_THREADS, WITH_LISTENER = 1, 1 | 16, 8
NO_NEW_PRIVILEGES = 38


class Instruction(ctypes.Structure):
    _fields_ = (("code", ctypes.c_uint16), ("skip_if", ctypes.c_uint8),
                ("skip_unless", ctypes.c_uint8), ("value", ctypes.c_uint32))


class Filter(ctypes.Structure):
    _fields_ = (("length", ctypes.c_uint16), ("instructions", ctypes.POINTER(Instruction)))


def hang_when_asked():
    while not Path("hang").exists():
        time.sleep(0.05)
    Path("hang").unlink()
    instructions = (Instruction * 4)((LOAD_NUMBER,), (JUMP_IF_EQUAL, 0, 1, FSYNC),
                                     (RETURN, 0, 0, ASK_LISTENER), (RETURN, 0, 0, ALLOW))
    libc = ctypes.CDLL(None)
    libc.prctl(NO_NEW_PRIVILEGES, 1, 0, 0, 0)
    # The kernel waits for the listener's answer, and nobody reads it.
    assert libc.syscall(SECCOMP, SET_FILTER, FOR_ALL_THREADS | WITH_LISTENER,
                        ctypes.byref(Filter(4, instructions))) >= 0


threading.Thread(target=hang_when_asked, daemon=True).start()
