# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A domain's XML as a tree.

The tree is a DOM, because ElementTree would rename the namespace prefixes in
other programs' metadata."""
from typing import Any, BinaryIO, Optional
from xml.dom import minidom
from xml.dom.minidom import Element
from xml.parsers.expat import ExpatError, ParserCreate
from xml.sax.saxutils import escape, quoteattr

from . import Error

# As in pvrdma-vm, where libxml2 limits the depth.
MAX_MIB = 10
MAX_SIZE = MAX_MIB << 20
MAX_DEPTH = 256


def untyped(node: minidom.Node) -> Any:
    """For the methods that minidom's stubs have without types."""
    return node


def elements(parent: Optional[Element]) -> list[Element]:
    return [node for node in (parent.childNodes if parent else [])
            if isinstance(node, Element)]


def find_all(parent: Element, path: str) -> list[Element]:
    """'path' has tags without a prefix, as 'devices/interface'."""
    found = [parent]
    for tag in path.split('/'):
        found = [child for one in found for child in elements(one)
                 if child.tagName == tag]
    return found


def find(parent: Element, path: str) -> Optional[Element]:
    return next(iter(find_all(parent, path)), None)


def get(parent: Element, path: str, attribute: str = '') -> str:
    """Returns an attribute, or the text, of the element at 'path'; or ''."""
    element = find(parent, path)
    if element and attribute:
        return str(element.getAttribute(attribute))
    return ''.join(node.data for node in element.childNodes
                   if isinstance(node, minidom.Text)) if element else ''


def attributes(element: Element) -> dict[str, str]:
    return dict(untyped(element).attributes.items())


def add(parent: Element, uri: Optional[str], tag: str,
        values: dict[str, str]) -> Element:
    element: Element = parent.ownerDocument.createElementNS(uri, tag)
    for name, value in values.items():
        element.setAttribute(name, value)
    untyped(parent).appendChild(element)
    return element


def remove(element: Element) -> None:
    element.parentNode.removeChild(element)


def read(file: BinaryIO) -> str:
    """Stops where parse() has enough to refuse the text."""
    return file.read(MAX_SIZE + 1).decode(errors='surrogateescape')


def check_limits(data: bytes) -> None:
    """Builds no tree.  The depth protects the functions that recurse."""
    depth = 0

    def descend(step: int) -> None:
        nonlocal depth
        depth += step
        if depth > MAX_DEPTH:
            raise Error(f"the domain's XML is more than {MAX_DEPTH} elements "
                        'deep; shorten its <metadata> with "virsh edit"')

    if len(data) > MAX_SIZE:
        raise Error(f"the domain's XML is larger than {MAX_MIB} MiB; shorten "
                    'it with "virsh edit"')
    parser = ParserCreate()
    parser.StartElementHandler = lambda *_: descend(1)
    parser.EndElementHandler = lambda _: descend(-1)
    parser.Parse(data, True)


def parse(text: str) -> Element:
    data = text.encode(errors='surrogateescape')
    try:
        check_limits(data)
        root: Element = minidom.parseString(data).documentElement
    except (ExpatError, LookupError, ValueError) as error:
        raise Error(f"the domain's XML is not well-formed ({error}); correct "
                    'it with "virsh edit"') from None
    return root


def to_text(node: minidom.Node, margin: Optional[str] = '\n') -> str:
    """Returns 'node' indented as libvirt indents it; a 'margin' of None keeps
    all white space.  minidom's own output loses line breaks in attributes."""
    if isinstance(node, minidom.Comment):
        return f'<!--{node.data}-->'
    if isinstance(node, minidom.Text):
        return escape(node.data, {'\r': '&#13;'})
    if not isinstance(node, Element):
        assert isinstance(node, minidom.ProcessingInstruction)
        return f'<?{node.target} {node.data}?>'
    start = node.tagName + ''.join(f' {name}={quoteattr(value)}' for
                                   name, value in attributes(node).items())
    solid = [child for child in node.childNodes
             if not isinstance(child, minidom.Text) or child.data.strip()]
    if margin and solid and not any(isinstance(child, minidom.Text)
                                    for child in solid):
        inner = margin + '  '
        body = ''.join(inner + to_text(child, inner) for child in solid)
        body += margin
    else:
        body = ''.join(to_text(child, None) for child in node.childNodes)
    return f'<{start}>{body}</{node.tagName}>' if body else f'<{start}/>'
