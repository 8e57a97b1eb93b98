# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Sphinx configuration of the manual; "make html-docs" builds it."""

project = 'ovs-pvrdma'
copyright = '2026 The ovs-pvrdma authors'
highlight_language = 'none'
smartquotes = False             # Keeps the two hyphens of an option.
