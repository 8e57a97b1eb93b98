# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
#
# For RPM systems.  rpmspec parses it and "make check" compares its files with
# those that "make install" makes; it was not built on such a system yet.
#
# Source1 is the release of Open vSwitch that the host runs:
#   rpmbuild -ba ovs-pvrdma.spec --define 'ovs_version 3.6.2'

%{!?ovs_version: %global ovs_version 3.1.4}

# Link-time optimization defeats the linker's --wrap, which the daemons need.
%global _lto_cflags %{nil}

Name:           ovs-pvrdma
Version:        0.10.0
Release:        1%{?dist}
Summary:        Para-virtual RDMA for Open vSwitch
# The patches for QEMU are under its licence.
License:        Apache-2.0 AND GPL-2.0-or-later
Source0:        %{name}-%{version}.tar.gz
Source1:        https://www.openvswitch.org/releases/openvswitch-%{ovs_version}.tar.gz

BuildRequires:  autoconf automake libtool make gcc >= 16 pkgconfig
BuildRequires:  libatomic libcap-ng-devel openssl-devel unbound-devel
BuildRequires:  libseccomp-devel libxml2-devel python3 rdma-core-devel
BuildRequires:  fuse3-devel libdeflate-devel userspace-rcu-devel
BuildRequires:  python3-docutils systemd-rpm-macros
Requires(post): systemd
Requires:       openssl openvswitch python3
Recommends:     (selinux-policy-devel if selinux-policy-targeted)
Requires:       pvrdma-run%{?_isa} = %{version}-%{release}

%description
Ports of type pvrdma on any Open vSwitch bridge give unmodified verbs programs
an RDMA device: through shared memory within a host, by TCP or an RDMA device
between hosts.  This package has what a host needs: the agent ovs-pvrdmad, the
device of virtual machines pvrdma-vm, the commands, and an ovs-vswitchd that
knows such ports, beside the stock one.

%package -n pvrdma-run
Summary:        Run verbs programs on a para-virtual RDMA port of Open vSwitch

%description -n pvrdma-run
pvrdma-run starts an unmodified program of libibverbs in such a way that it
finds the RDMA device of a port that ovs-pvrdma's agent offers.  This package
is all that a container needs whose host has ovs-pvrdma.

%prep
%autosetup

%build
export CFLAGS="%{build_cflags}" LDFLAGS="%{build_ldflags}"
./quickstart openvswitch ovs %{SOURCE1}
./boot.sh
%configure --with-ovs-source=ovs/src --with-ovs-build=ovs/build
%make_build

%install
%make_install
find %{buildroot} -name '*.la' -delete
install -D -m 644 debian/ovs-pvrdma.ovs-pvrdmad.service \
    %{buildroot}%{_unitdir}/ovs-pvrdmad.service
# To the journal: Open vSwitch's log directory is its user's here, and with a
# log there the agent would not let that user's switch ask it.
sed -i 's/ --log-file / /' %{buildroot}%{_unitdir}/ovs-pvrdmad.service
install -D -m 644 debian/ovs-pvrdma.pvrdma-cluster.service \
    %{buildroot}%{_unitdir}/pvrdma-cluster.service
install -D -m 644 debian/ovs-pvrdma@.pvrdma-vm.service \
    %{buildroot}%{_unitdir}/pvrdma-vm@.service
for unit in pvrdma-metrics.service pvrdma-metrics.timer; do
    install -D -m 644 debian/ovs-pvrdma.$unit %{buildroot}%{_unitdir}/$unit
done
install -D -m 644 debian/ovs-pvrdma.sysusers \
    %{buildroot}%{_sysusersdir}/ovs-pvrdma.conf
install -D %{buildroot}%{_datadir}/ovs-pvrdma/attach/qemu-hook \
    %{buildroot}%{_sysconfdir}/libvirt/hooks/qemu.d/ovs-pvrdma
install -D -m 644 debian/needrestart.conf \
    %{buildroot}%{_sysconfdir}/needrestart/conf.d/ovs-pvrdma.conf
install -D -m 644 -t %{buildroot}/usr/lib/firewalld/services rhel/*.xml

%pre -f debian/ovs-pvrdma.preinst

%post
systemd-sysusers %{_sysusersdir}/ovs-pvrdma.conf || :
# libvirt looks for hooks only when it starts or reloads.
for unit in libvirtd.service virtqemud.service; do
    ! systemctl --quiet is-active $unit || systemctl reload $unit || :
done
%systemd_post ovs-pvrdmad.service pvrdma-cluster.service pvrdma-metrics.timer

%preun
# This comes first, so that a refusal leaves everything running.
if [ $1 = 0 ] && [ "${PVRDMA_FORCE_REMOVAL-}" != yes ]; then
    %{_libexecdir}/ovs-pvrdma/pvrdma-libvirt check-removal || exit 1
fi
%systemd_preun ovs-pvrdmad.service pvrdma-cluster.service pvrdma-metrics.timer
[ $1 != 0 ] || systemctl stop 'pvrdma-vm@*.service' || :

%postun
%systemd_postun_with_restart ovs-pvrdmad.service
%systemd_postun pvrdma-cluster.service

%posttrans
%{_libexecdir}/ovs-pvrdma/pvrdma-reload-vms || :

%files
%doc Documentation/howto Documentation/internals Documentation/intro
%doc Documentation/index.rst Documentation/ref Documentation/topics
%license LICENSE
%doc NEWS README.rst
%config(noreplace) %{_sysconfdir}/libvirt/hooks/qemu.d/ovs-pvrdma
%config(noreplace) %{_sysconfdir}/needrestart/conf.d/ovs-pvrdma.conf
/usr/lib/firewalld/services/ovs-pvrdma*.xml
%{_bindir}/pvrdma-bench
%{_bindir}/pvrdma-cluster
%{_bindir}/pvrdma-ctl
%{_bindir}/pvrdma-demo
%{_bindir}/pvrdma-sandbox
%{_bindir}/pvrdma-vm
%{_datadir}/bash-completion/completions/pvrdma-ctl
%{_datadir}/openvswitch/bugtool-plugins/network-status/ovs-pvrdma.xml
%{_datadir}/ovs-pvrdma
%{_libexecdir}/ovs-pvrdma
%{_mandir}/man1/pvrdma-bench.1*
%{_mandir}/man1/pvrdma-demo.1*
%{_mandir}/man1/pvrdma-echo.1*
%{_mandir}/man1/pvrdma-sandbox.1*
%{_mandir}/man5/pvrdma.5*
%{_mandir}/man8/ovs-pvrdma-cm.8*
%{_mandir}/man8/ovs-pvrdma-nvme.8*
%{_mandir}/man8/ovs-pvrdma-relay.8*
%{_mandir}/man8/ovs-pvrdmad.8*
%{_mandir}/man8/ovs-vswitchd-pvrdma.8*
%{_mandir}/man8/pvrdma-check-defaults.8*
%{_mandir}/man8/pvrdma-cluster.8*
%{_mandir}/man8/pvrdma-ctl.8*
%{_mandir}/man8/pvrdma-libvirt.8*
%{_mandir}/man8/pvrdma-reload-vms.8*
%{_mandir}/man8/pvrdma-vm-unit.8*
%{_mandir}/man8/pvrdma-vm.8*
%{_mandir}/man8/pvrdma-write-metrics.8*
%{_sbindir}/ovs-pvrdmad
%{_sysusersdir}/ovs-pvrdma.conf
%{_unitdir}/ovs-pvrdmad.service
%{_unitdir}/pvrdma-cluster.service
%{_unitdir}/pvrdma-metrics.service
%{_unitdir}/pvrdma-metrics.timer
%{_unitdir}/pvrdma-vm@.service

%files -n pvrdma-run
%{_bindir}/pvrdma-run
%dir %{_libdir}/ovs-pvrdma
%{_libdir}/ovs-pvrdma/libpvrdma-dlopen.so
%{_libdir}/ovs-pvrdma/libpvrdma-old-glibc.so
%{_libdir}/ovs-pvrdma/ld.so.preload
%{_libdir}/ovs-pvrdma/libpvrdma-ibverbs.so
%{_mandir}/man1/pvrdma-run.1*

%changelog
* Sat Jan 09 2027 The ovs-pvrdma authors <ovs-pvrdma@example.org> - 0.10.0-1
- Release 0.10.0; see NEWS.

* Tue Jan 05 2027 The ovs-pvrdma authors <ovs-pvrdma@example.org> - 0.9.0-1
- Release 0.9.0; see NEWS.

* Sun Jan 03 2027 The ovs-pvrdma authors <ovs-pvrdma@example.org> - 0.8.0-1
- Release 0.8.0; see NEWS.

* Fri Jan 01 2027 The ovs-pvrdma authors <ovs-pvrdma@example.org> - 0.7.0-1
- Release 0.7.0; see NEWS.

* Thu Dec 31 2026 The ovs-pvrdma authors <ovs-pvrdma@example.org> - 0.6.0-1
- Release 0.6.0; see NEWS.

* Wed Dec 30 2026 The ovs-pvrdma authors <ovs-pvrdma@example.org> - 0.4.90-1
- Release 0.5.0; see NEWS.

* Mon Dec 28 2026 The ovs-pvrdma authors <ovs-pvrdma@example.org> - 0.3.90-1
- Release 0.4.0; see NEWS.

* Sat Dec 26 2026 The ovs-pvrdma authors <ovs-pvrdma@example.org> - 0.2.90-1
- Release 0.3.0; see NEWS.

* Thu Dec 17 2026 The ovs-pvrdma authors <ovs-pvrdma@example.org> - 0.1.0-1
- First version.
