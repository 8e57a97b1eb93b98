# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

pkgdata_DATA += ovsdb/pvrdma.ovsschema
EXTRA_DIST += \
	ovsdb/map-keys \
	ovsdb/pvrdma-idl.ann \
	ovsdb/pvrdma.ovsschema \
	ovsdb/pvrdma.xml \
	ovsdb/schema-versions

# Open vSwitch's own generators, run from its source tree.
PYTHON3_OVS = PYTHONPATH=$(OVSDIR)/python PYTHONDONTWRITEBYTECODE=y $(PYTHON3)
OVSDB_IDLC = $(PYTHON3_OVS) $(OVSDIR)/ovsdb/ovsdb-idlc.in
OVSDB_DOC = $(PYTHON3_OVS) $(OVSDIR)/ovsdb/ovsdb-doc

# The C side of the database: for the agent and pvrdma-ctl.
PVRDMA_IDL = ovsdb/pvrdma-idl.c ovsdb/pvrdma-idl.h
PVRDMA_IDL_FILES = \
	$(srcdir)/ovsdb/pvrdma.ovsschema \
	$(srcdir)/ovsdb/pvrdma-idl.ann
BUILT_SOURCES += $(PVRDMA_IDL)
CLEANFILES += $(PVRDMA_IDL) ovsdb/pvrdma-idl.ovsidl
ovsdb/pvrdma-idl.ovsidl: $(PVRDMA_IDL_FILES)
	$(AM_V_GEN)$(MKDIR_P) ovsdb && \
	$(OVSDB_IDLC) annotate $(PVRDMA_IDL_FILES) > $@.tmp && mv $@.tmp $@
ovsdb/pvrdma-idl.c: ovsdb/pvrdma-idl.ovsidl
	$(AM_V_GEN)$(OVSDB_IDLC) c-idl-source $< > $@.tmp && mv $@.tmp $@
ovsdb/pvrdma-idl.h: ovsdb/pvrdma-idl.ovsidl
	$(AM_V_GEN)$(OVSDB_IDLC) c-idl-header $< > $@.tmp && mv $@.tmp $@

# Link it before libopenvswitch.la.  Its users include "ovsdb/pvrdma-idl.h".
noinst_LTLIBRARIES += libpvrdma-idl.la
libpvrdma_idl_la_CPPFLAGS = $(AGENT_CPPFLAGS)
nodist_libpvrdma_idl_la_SOURCES = $(PVRDMA_IDL)

# The man page; fails on a table or column that the XML does not describe,
# and on one that it describes but the schema does not have.
man_MANS += ovsdb/pvrdma.5
CLEANFILES += ovsdb/pvrdma.5
ovsdb/pvrdma.5: ovsdb/pvrdma.xml ovsdb/pvrdma.ovsschema
	$(AM_V_GEN)$(MKDIR_P) ovsdb && \
	$(OVSDB_DOC) --version=$(VERSION) $(srcdir)/ovsdb/pvrdma.ovsschema \
	$(srcdir)/ovsdb/pvrdma.xml > $@.doc && \
	sed 's/Open vSwitch Manual/ovs-pvrdma Manual/' $@.doc > $@.tmp && \
	rm -f $@.doc && mv $@.tmp $@

ALL_LOCAL += ovsdb/pvrdma.ovsschema.stamp
CLEANFILES += ovsdb/pvrdma.ovsschema.stamp
DATABASE_CLIENTS = $(libpvrdma_agent_a_SOURCES) \
	$(libpvrdma_settings_la_SOURCES) $(utilities_pvrdma_ctl_SOURCES)
ovsdb/pvrdma.ovsschema.stamp: ovsdb/pvrdma.ovsschema ovsdb/schema-versions \
		ovsdb/map-keys build-aux/check-schema $(DATABASE_CLIENTS)
	$(AM_V_GEN)$(MKDIR_P) ovsdb && \
	(cd $(srcdir) && $(PYTHON3) build-aux/check-schema \
	ovsdb/pvrdma.ovsschema ovsdb/schema-versions ovsdb/map-keys \
	$(DATABASE_CLIENTS)) && \
	: > $@
