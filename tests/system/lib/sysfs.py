# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

"""Reads a device's sysfs through each entry point of the C library.

Runs under pvrdma-run with two ports.  The first has the address 10.9.0.1.
"""

import ctypes
import errno
import os
import stat
from pathlib import Path

CLASS = b"/sys/class/infiniband"
DEVICE = CLASS + b"/pvrdma0"
FILE = DEVICE + b"/ports/1/gids/1"
TEXT = b"0000:0000:0000:0000:0000:ffff:0a09:0001\n"
LINK = b"../../devices/virtual/infiniband/pvrdma0"
REAL = b"/sys/devices/virtual/infiniband/pvrdma0"
AT_FDCWD = -100

libc = ctypes.CDLL(None, use_errno=True)
buf = ctypes.create_string_buffer(4096)
room = ctypes.c_size_t(len(buf))


def call(name, *args, returns=ctypes.c_int):
    function = libc[name]
    function.restype = returns
    return function(*args)


def fails(error, function, *args):
    try:
        function(*args)
    except OSError as e:
        assert e.errno == error, (args, e)
    else:
        raise AssertionError(args)


def check_files():
    ports = os.open(DEVICE + b"/ports", os.O_RDONLY)
    above = os.open("/sys/class", os.O_RDONLY)
    for name in "open", "open64", "__open_2", "__open64_2":
        assert os.read(call(name, FILE, os.O_RDONLY), 99) == TEXT, name
    for name in "openat", "openat64", "__openat_2", "__openat64_2":
        for at, path in ((AT_FDCWD, FILE), (ports, b"1/gids/1"),
                         (above, b"infiniband/pvrdma0/ports/1/gids/1")):
            assert os.read(call(name, at, path, os.O_RDONLY), 99) == TEXT, name
    for name in "fopen", "fopen64":
        stream = ctypes.c_void_p(call(name, FILE, b"r",
                                      returns=ctypes.c_void_p))
        assert os.read(libc.fileno(stream), 99) == TEXT, name
        assert call(name.replace("f", "fre"), FILE, b"r", stream,
                    returns=ctypes.c_void_p)
        assert os.read(libc.fileno(stream), 99) == TEXT, name
        assert not call(name, FILE, b"r+", returns=ctypes.c_void_p)
        assert ctypes.get_errno() == errno.EACCES
    for path in (b"//sys/./class//infiniband/pvrdma0/ports/./1/gids/1",
                 CLASS + b"/pvrdma1/../pvrdma0/ports/1/gids/1",
                 REAL + b"/ports/1/gids/1"):
        assert Path(os.fsdecode(path)).read_bytes() == TEXT, path

    unused = os.open(DEVICE + b"/ports/1/gid_attrs/types/9", os.O_RDONLY)
    fails(errno.EINVAL, os.read, unused, 99)
    fails(errno.ENOENT, os.stat, DEVICE + b"/ports/2")
    fails(errno.ENOENT, os.stat, CLASS + b"/pvrdma00")
    fails(errno.ENAMETOOLONG, os.stat, b"/" + b"infiniband" * 1000)
    fails(errno.EACCES, open, DEVICE + b"/new", "w")
    assert call("open", None, 0) < 0 and ctypes.get_errno() == errno.EFAULT


def check_metadata():
    for name in "stat stat64 lstat lstat64 statfs statvfs".split():
        assert not call(name, FILE, buf), name
    for name in "__xstat __xstat64 __lxstat __lxstat64".split():
        assert not call(name, 1, FILE, buf), name
    for name in "fstatat", "fstatat64":
        assert not call(name, AT_FDCWD, FILE, buf, 0), name
        assert not call("__" + name.replace("fs", "fxs"), 1, AT_FDCWD, FILE,
                        buf, 0), name
    assert not call("statx", AT_FDCWD, FILE, 0, 0x7ff, buf)
    for name in "access", "eaccess", "euidaccess":
        assert not call(name, FILE, os.R_OK), name
    assert not call("faccessat", AT_FDCWD, FILE, os.R_OK, 0)
    assert stat.S_ISLNK(os.lstat(DEVICE).st_mode)
    assert stat.S_ISDIR(os.lstat(DEVICE + b"/").st_mode)
    assert os.path.samefile(CLASS + b"/../net", "/sys/class/net")


def check_links():
    for name, args in (("readlink", (DEVICE, buf, room)),
                       ("__readlink_chk", (DEVICE, buf, room, room)),
                       ("readlinkat", (AT_FDCWD, DEVICE, buf, room)),
                       ("__readlinkat_chk",
                        (AT_FDCWD, DEVICE, buf, room, room))):
        n = call(name, *args)
        assert buf.raw[:n] == LINK, name
    for name, args in (("realpath", (buf,)), ("realpath", (None,)),
                       ("__realpath_chk", (buf, room)),
                       ("canonicalize_file_name", ())):
        assert call(name, DEVICE, *args, returns=ctypes.c_char_p) == REAL, name
    assert os.path.realpath(DEVICE) == REAL


def check_directories():
    gids = DEVICE + b"/ports/1/gids"
    assert {b"pvrdma0", b"pvrdma1"} <= set(os.listdir(CLASS))
    assert b"uverbs_pvrdma1" in os.listdir(CLASS + b"_verbs")
    assert b"uverbs_pvrdma1" in os.listdir(b"/dev/infiniband")
    for name in "scandir", "scandir64":
        assert call(name, gids, buf, None, None) == 32 + 2, name
    for name in "scandirat", "scandirat64":
        assert call(name, AT_FDCWD, gids, buf, None, None) == 32 + 2, name
    for name in "glob", "glob64":
        assert not call(name, CLASS + b"/pvrdma?/ports/*/gids/1", 0, None, buf)
        paths = ctypes.POINTER(ctypes.c_char_p).from_buffer(buf, 8)
        assert paths[:3] == [FILE, FILE.replace(b"a0", b"a1"), None], name
    for name in "ftw", "ftw64", "nftw", "nftw64":
        seen = []
        visit = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_char_p)(
            lambda path: seen.append(path) or 0)
        assert not call(name, gids, visit, 4, 0) and len(seen) == 32 + 1, name
    os.chdir(gids)
    assert Path("1").read_bytes() == TEXT


check_files()
check_metadata()
check_links()
check_directories()
