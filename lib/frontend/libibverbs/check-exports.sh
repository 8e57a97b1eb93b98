#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
#
# Usage: check-exports.sh MODULE REAL_H LIBIBVERBS LIBC_BASE_VERSION
#
# Checks that MODULE exports exactly the functions that REAL_H lists, with the
# versions that it gives them, and that these are all that LIBIBVERBS exports
# but for those that cannot be given anything of ours; that it needs no symbol
# that nobody defines, none of a glibc newer than 2.28, and none that a
# library in other people's programs should not call.

set -e
export LC_ALL=C
module=$1
list=$2
real=$3
base=$4
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

sed -n 's/^ *REAL(\([a-z0-9_]*\), "\(.*\)").*/\1@@\2/p
        s/^ *REAL(\([a-z0-9_]*\), NULL).*/\1/p' "$list" | sort >"$tmp/expected"
# What fe-sysfs.c, fe-dlopen.c and ucma-fd.c have of the C library,
# unversioned.
printf '%s\n' access canonicalize_file_name chdir close dlopen eaccess \
    euidaccess faccessat fopen fopen64 freopen freopen64 fstat fstat64 \
    fstatat fstatat64 ftw ftw64 getxattr lgetxattr listxattr llistxattr \
    lstat lstat64 nftw nftw64 open open64 openat openat64 opendir readlink \
    readlinkat realpath scandir scandir64 scandirat scandirat64 stat stat64 \
    statfs statfs64 statvfs statvfs64 statx write \
    __fxstat __fxstat64 __fxstatat __fxstatat64 __lxstat __lxstat64 \
    __open_2 __open64_2 __openat_2 __openat64_2 __readlink_chk \
    __readlinkat_chk __realpath_chk __xstat __xstat64 \
    glob@@GLIBC_2.27 glob64@@GLIBC_2.27 >>"$tmp/expected"
# What fe-poll.c has.
printf '%s\n' epoll_pwait epoll_pwait2 epoll_wait poll ppoll \
    __poll_chk __ppoll_chk >>"$tmp/expected"
# What fe-dlsym.c has.
echo dlsym >>"$tmp/expected"
# What fe-served.c has.
echo pvrdma_serve_channel >>"$tmp/expected"
# What sanitizers.c has.
printf '%s\n' __asan_default_options __tsan_default_suppressions \
    >>"$tmp/expected"
# What fe-malloc.c and fe-mapping.c have, under hidden versions.
printf "%s@$base\n" brk free malloc_trim realloc sbrk \
    ioctl madvise mmap mmap64 mprotect mremap munmap shmdt >>"$tmp/expected"
echo pkey_mprotect@GLIBC_2.27 >>"$tmp/expected"
sort -o "$tmp/expected" "$tmp/expected"
nm -D --defined-only --extern-only --with-symbol-versions "$module" \
    | awk '$2 != "A" && $3 !~ /_llvm_pr|^lprof/ { print $3 }' \
    | sort >"$tmp/exported"
if ! diff -u "$tmp/expected" "$tmp/exported" >"$tmp/diff"; then
    echo "$module: exports differ from $list:" >&2
    cat "$tmp/diff" >&2
    exit 1
fi

# What takes nothing that came out of a device: conversions, names and numbers,
# files, the fork helpers' ranges, kernel descriptors; and what takes nothing
# but an object that ours never make.  Providers' own node of the library is
# not for programs.
cat >"$tmp/harmless" <<EOF
ibv_copy_ah_attr_from_kern
ibv_copy_path_rec_from_kern
ibv_copy_path_rec_to_kern
ibv_copy_qp_attr_from_kern
ibv_dealloc_dmah
ibv_destroy_comp_cntr
ibv_dm_export_dmabuf_fd
ibv_dofork_range
ibv_dontfork_range
ibv_event_type_str
ibv_get_sysfs_path
ibv_import_device
ibv_inc_comp_cntr
ibv_inc_err_comp_cntr
ibv_node_type_str
ibv_port_state_str
ibv_rate_to_mbps
ibv_rate_to_mult
ibv_read_comp_cntr
ibv_read_err_comp_cntr
ibv_read_sysfs_file
ibv_set_comp_cntr
ibv_set_err_comp_cntr
ibv_wc_status_str
mbps_to_ibv_rate
mult_to_ibv_rate
EOF
if [ ! -f "$real" ]; then
    echo "$module: no libibverbs to compare with" >&2
    exit 1
fi
nm -D --defined-only --with-symbol-versions "$real" \
    | sed -n 's/.* \([a-z0-9_]*\)@@IBVERBS_1\..*/\1/p' | sort \
    >"$tmp/real"
sed 's/@@.*//' "$tmp/exported" | sort - "$tmp/harmless" \
    | comm -13 - "$tmp/real" >"$tmp/missed"
if [ -s "$tmp/missed" ]; then
    echo "$module: $real exports functions that pass us by:" >&2
    cat "$tmp/missed" >&2
    exit 1
fi

# A sanitizer's runtime, which comes with the program, defines much of glibc.
# The runtime of clang's coverage calls getenv().
if nm -D "$module" | grep -Eq ' (U __(asan|tsan|ubsan)_|__llvm_prof)'; then
    exit 0
fi
nm -D --undefined-only --with-symbol-versions "$module" \
    | awk '$1 == "U" { print $2 }' >"$tmp/needed"
if grep -v @ "$tmp/needed" >"$tmp/unknown"; then
    echo "$module: nobody defines:" >&2
    cat "$tmp/unknown" >&2
    exit 1
fi
# It lives in other people's programs: it does not end them, write to their
# standard output, or touch their signals.  How they handle them it may ask.
# Setuid programs load it too, so it has only secure_getenv().
if sed 's/@.*//' "$tmp/needed" | grep -Ex -e '_?exit|_Exit|quick_exit|abort' \
    -e '__assert.*|longjmp|raise|kill|stdout|puts|putchar|perror' \
    -e '(__)?v?printf(_chk)?|system|popen' \
    -e 'signal|bsd_signal|sigaltstack|alarm|setitimer|getenv|_*environ' \
    >"$tmp/rude" \
    || grep -h 'sigaction(' "${list%/*}"/*.c \
       | grep -v 'sigaction([a-z]*, NULL, ' >"$tmp/rude"; then
    echo "$module: has no business with:" >&2
    cat "$tmp/rude" >&2
    exit 1
fi

# The linker's own requirements show in no symbol.
for library in "${module%/*}"/libpvrdma-*.so; do
    if readelf -dV "$library" | grep -E 'GLIBC_ABI_|libgcc_s' >&2; then
        echo "$library: needs more than glibc 2.28; give the compiler's" \
            "flags to configure, not to make" >&2
        exit 1
    fi
done

newest=$(sed -n 's/.*@GLIBC_\([0-9.]*\)$/\1/p' "$tmp/needed" \
         | sort -t. -k1,1n -k2,2n | tail -n 1)
case $newest in
    '' | 2.[0-9] | 2.[0-9].* | 2.1[0-9] | 2.2[0-8]) ;;
    *)
        echo "$module: needs glibc $newest, newer than 2.28:" >&2
        grep "@GLIBC_$newest" "$tmp/needed" >&2
        exit 1
        ;;
esac
