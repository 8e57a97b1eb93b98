# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Sphinx configuration of the manual; "make html-docs" builds it."""
import re
from pathlib import Path

project = 'ovs-pvrdma'
release = re.findall(r'AC_INIT.*\[(.*)\]', Path(__file__).resolve().parents[1]
                     .joinpath('configure.ac').read_text())[0]
copyright = '2026 The ovs-pvrdma authors'
highlight_language = 'none'
smartquotes = False             # Keeps the two hyphens of an option.

# The theme's own width cuts off commands of 79 columns.
html_theme_options = {'page_width': '1140px', 'body_max_width': 'none'}
