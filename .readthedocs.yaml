# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
version: 2
build:
  os: ubuntu-lts-latest
  tools:
    python: "3"
sphinx:
  configuration: Documentation/conf.py
  fail_on_warning: true
