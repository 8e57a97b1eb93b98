# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Checks of "pvrdma-vm --print" with --domain and --slot, in a sandbox with
the ports p1 and p2.  The argument names the function to run."""
import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

from commands import run_tests, scaled
from ctl import without_id

URI = 'http://libvirt.org/schemas/domain/qemu/1.0'
SAMPLE = Path(__file__).with_suffix('.xml').read_text(encoding='utf-8')
DOMAIN = ('--print', 'libvirt', '--domain', '-')


def run(*words, data=b'', port='p1'):
    return subprocess.run(
        ['pvrdma-vm', '--port', port, *words], capture_output=True,
        input=data.encode() if isinstance(data, str) else data,
        timeout=scaled(60), check=False)


def printed(*words, **options):
    result = run(*words, **options)
    assert result.returncode == 0, result
    return result.stdout.decode()


def add(data, *words, port='p1'):
    """Returns the new domain, which a second run must leave alone, also
    without 'words'."""
    text = printed(*DOMAIN, *words, data=data, port=port)
    for again in {words, ()}:
        result = run(*DOMAIN, *again, data=text, port=port)
        assert (result.stdout.decode(), result.stderr) == (text, b''), result
    return text


def refuse(data, pattern, *words, port='p1'):
    result = run(*DOMAIN, *words, data=data, port=port)
    assert (result.returncode, result.stdout) == (1, b''), result
    assert re.fullmatch(f'pvrdma-vm: standard input: .*{pattern}.*\n',
                        result.stderr.decode()), result


def before(mark, new, text=SAMPLE):
    assert text.count(mark) == 1, mark
    return text.replace(mark, new + mark)


def with_arguments(*words, rest=''):
    args = ''.join('<q:arg value="%s"/>' % word.replace('"', '&quot;')
                   for word in words)
    return before('</domain>', f'<q:commandline xmlns:q="{URI}">{args}{rest}'
                  '</q:commandline>')


def arguments(text):
    return [arg.get('value') for arg in ElementTree.fromstring(text).findall(
        f'{{{URI}}}commandline/{{{URI}}}arg')]


def wanted(*words, port='p1'):
    """Returns the arguments of the device, without those for RAM."""
    return arguments(printed('--print', 'libvirt', *words, port=port))[-10:]


def canonical(text, *without):
    return ElementTree.canonicalize(text, with_comments=True, strip_text=True,
                                    exclude_tags=without)


def backing(text):
    element, = ElementTree.fromstring(text).findall('memoryBacking')
    return sorted((child.tag, *child.attrib.values()) for child in element)


def adds():
    text = add(SAMPLE)
    assert arguments(text) == wanted()
    assert json.loads(wanted()[5])['x-msg-timeout'] >= 60000
    assert backing(text) == [('access', 'shared'), ('source', 'memfd')]
    assert canonical(text, 'memoryBacking', f'{{{URI}}}commandline') \
        == canonical(SAMPLE)
    assert '\n  <memoryBacking>\n    <source' in text and '\n\n  <!--' in text
    Path('vm1.xml').write_text(SAMPLE, encoding='utf-8')
    assert printed('--print=libvirt', '--domain=vm1.xml') == text

    crlf = SAMPLE.replace('\n', '\r\n')
    for data in (crlf, crlf.encode('utf-8-sig'), crlf.encode('utf-16'),
                 f'\n{SAMPLE}\n\n', SAMPLE.replace('  ', '\t'),
                 re.sub(r'\n *', '', SAMPLE),
                 ('<?xml version="1.0" encoding="ISO-8859-1"?>\n'
                  + SAMPLE).encode('latin-1')):
        assert canonical(add(data)) == canonical(text), data

    # The user's arguments stay in order, and before the environment.
    own = ['-fw_cfg', 'name=opt/a,string=pvrdma', '-s', '-device', 'edu']
    text = add(with_arguments(*own, rest='<q:env name="A"/>'))
    assert arguments(text) == own + wanted()
    assert text.rindex('<q:arg') < text.index('<q:env')

    # What the release printed is brought up to date where it stands.
    old = [re.sub(r'"x-msg-timeout":\d+,', '', word) for word in wanted()]
    assert arguments(add(with_arguments('-s', *old, *own))) \
        == ['-s', *wanted(), *own]

    # The carrier replaces the blocker, and moves with the device.
    text = add(add(add(SAMPLE), '--migratable'), '--slot=0x12')
    assert [*map(without_id, arguments(text))] == shlex.split(printed(
        '--print=qemu', '--migratable', '--slot=0x12'))
    assert 'ivshmem' not in text
    assert json.loads(arguments(text)[9])['num-request-queues'] == 3
    refuse(text, 'two devices', '--migratable', port='p2')

    odd = ('--socket', '/a b,\'"\\$x&<é')
    text = printed(*DOMAIN, *odd, data=SAMPLE)
    assert arguments(text) == wanted(*odd)
    assert printed(*DOMAIN, *odd, data=text) == text


def memory():
    shared = ('access', 'shared')
    for children, result in (
            ('', [shared, ('source', 'memfd')]),
            ('<hugepages/><locked/>',
             [shared, ('hugepages',), ('locked',), ('source', 'memfd')]),
            ('<source type="file"/>', [shared, ('source', 'file')]),
            ('<access mode="private"/><source type="anonymous"/>',
             [shared, ('source', 'memfd')])):
        assert backing(add(before('<vcpu', f'<memoryBacking>{children}'
                                  '</memoryBacking>'))) == result

    private = before("model='dimm'", "access='private' ",
                     before("id='1'", "memAccess='private' "))
    root = ElementTree.fromstring(add(private))
    assert [cell.get('memAccess') for cell in root.iter('cell')] \
        == [None, 'shared']
    assert root.find('devices/memory').get('access') == 'shared'
    assert run(*DOMAIN, data=private).stderr.count(b"becomes 'shared'") == 2

    refuse(SAMPLE.replace("model='dimm'", "model='nvdimm'"),
           "line 35: the NVDIMM is private.*access='shared'")
    add(SAMPLE.replace("model='dimm'", "model='nvdimm' access='shared'"))


def rules():
    def notes(data, *words):
        result = run(*DOMAIN, *words, data=data)
        assert not result.returncode, result
        return re.findall('the VM [a-z ]+?(?= or | to | 256)',
                          result.stderr.decode())

    def device(xml):
        return before('</devices>', xml)

    def virtio_mem(*sizes):
        text = device(''.join(
            f"<memory model='virtio-mem'><target><size{size}</size>{block}"
            '</target></memory>' for size, block in sizes))
        return re.sub("<domain type='.*?'", "<domain type='kvm'", text)

    usual = " unit='GiB'>64", "<block unit='KiB'>2048</block>"
    add(virtio_mem(usual))
    add(virtio_mem((" unit='T'>1", "<block unit='M'>32</block>")))
    for data, words in (
            (virtio_mem(usual, ('>2048', '')), "32769 blocks.*'MiB'>4<"),
            (virtio_mem((" unit='GB'>1000", usual[1])), "'MiB'>32<"),
            (re.sub("machine='.*?'", "machine='microvm'", SAMPLE), '<type>'),
            (before('</domain>', "<launchSecurity type='sev'/>"),
             '<launchSecurity>'),
            (with_arguments('-M', 'confidential-guest-support=a'), 'encrypts'),
            (device("<iommu model='amd'/>"), "<iommu model='amd'>"),
            (with_arguments('-device', 'amd-iommu'), 'amd-iommu'),
            (with_arguments('-device', 'intel-iommu'), 'caching-mode=on')):
        refuse(data, r'line \d+: .*' + words)
    for driver in '', "<driver intremap='on' caching_mode='off'/>":
        text = add(device(f"<iommu model='intel'>{driver}</iommu>"))
        one, = ElementTree.fromstring(text).findall('devices/iommu/driver')
        assert one.get('caching_mode') == 'on'

    saving, sleep = 'the VM cannot be saved', 'the VM cannot suspend'
    small = 'the VM has only'
    for data, losses in (
            (SAMPLE, [sleep]),
            (before('<devices>', "<pm><suspend-to-mem enabled='no'/>"
                    "<suspend-to-disk enabled='no'/></pm>"), []),
            (device("<iommu model='virtio'/>"), [small, saving, sleep]),
            (with_arguments('-device', 'intel-iommu,caching-mode=on'),
             [small, saving, sleep]),
            (device("<iommu model='intel'><driver dma_translation='off'/>"
                    '</iommu>'), [sleep])):
        assert notes(data, '--migratable') == losses, data
        assert notes(data) == [small] * (small in losses), data
    balloon = ("<domain><memory unit='KiB'>900</memory><currentMemory "
               "unit='KiB'>{}</currentMemory><devices><memballoon "
               "model='virtio' {}/></devices></domain>")
    assert not notes(balloon.format(900, ''))
    for words in (500, ''), (900, "freePageReporting='on'"):
        assert notes(balloon.format(*words)) \
            == ['the VM no longer returns memory']


def slots():
    first, second = wanted(), wanted('--slot', '0x11', port='p2')
    assert re.findall(r'addr\W+(\w\w\.\d)', ' '.join(second)) \
        == ['11.0', '11.1', '11.2']
    ids = re.findall(r'\bid\W+([\w-]+)', ' '.join(first + second))
    assert len(set(ids)) == len(ids) == 10, ids
    assert shlex.split(printed('--print=qemu', '--slot=17', port='p2')) \
        == [*map(without_id, second)]
    assert 'size=2048M,share=on' in printed('--print=qemu', '--slot=17',
                                            '--memory=2G')
    assert arguments(printed('--print=libvirt', '--slot=17', port='p2')) \
        == second
    for spelling, slot in ('08', 8), ('1E', 30), ('0X0a', 10), ('16', 16):
        assert wanted('--slot', spelling) == wanted('--slot', hex(slot))
    for bad in '', '0', '32', '0x20', '-1', '0x', '10.0', ' 5', '4294967313':
        result = run('--print=qemu', '--slot', bad)
        assert result.returncode == 2 and b'1 to 31' in result.stderr, result

    one = add(SAMPLE)
    refuse(one, 'another socket.*give --slot 0x11', port='p2')
    two = add(one, '--slot=0x11', port='p2')
    assert arguments(two) == first + second and add(two) == two
    assert arguments(add(two, '--slot=9')) == wanted('--slot=9') + second
    refuse(two, 'another socket.*give --slot 0x10', '--slot=0x11')

    def with_rng(address):
        return before('</devices>', f"<rng><address {address}/></rng>")

    for slot in "'0x10'", "'16' bus='0' function='3'":
        refuse(with_rng(f"type='pci' slot={slot}"),
               'line 42: PCI slot 0x10 is taken by <rng>; give --slot 0x11')
    add(with_rng("type='pci' bus='0x02' slot='0x10'"))
    add(with_rng("type='dimm' slot='16'"))
    add(before('</devices>', "<hostdev><source><address type='pci' "
               "slot='0x10'/></source></hostdev>"))
    refuse(SAMPLE, 'taken by the chipset', '--slot=31')
    for device in ('edu,addr=0x10', 'edu,id=a,,b,bus=pcie.0,addr=10.2',
                   '{"driver": "edu", "addr": "10"}',
                   '{"driver":"edu","addr":128}'):
        refuse(with_arguments('--device', device), 'taken by <arg>')
    add(with_arguments('-device', 'edu,bus=pci.2,addr=0x10'))

    moved = [re.sub(r'\b10\.(\d)', r'12.\1', word) for word in first]
    assert arguments(add(with_arguments(*moved))) == wanted('--slot=0x12')
    refuse(with_arguments(*moved), 'has an id that', port='p2')
    refuse(with_arguments('-device', first[5].replace('"pvrdma"', '"mine"')),
           '--print did not write')


def companion():
    mac = wanted()[3].rpartition('mac=')[2]

    def check(text, slot, kind='ethernet'):
        _, nic = ElementTree.fromstring(text).findall('devices/interface')
        assert (nic.get('type'), nic.find('mac').get('address'),
                nic.find('model').get('type'), nic.find('address').attrib) \
            == (kind, mac, 'vmxnet3', {
                'type': 'pci', 'domain': '0x0000', 'bus': '0x00',
                'slot': slot, 'function': '0x0', 'multifunction': 'on'})
        assert arguments(text) == wanted('--slot', slot)[4:]
        assert [address.get('slot') for address in ElementTree.fromstring(
            text).findall('devices/*/address[@function="0x3"]')] == [slot]
        return nic

    for data in SAMPLE, add(SAMPLE):
        text = add(data, '--tap=t0')
        assert check(text, '0x10').find('target').attrib \
            == {'dev': 't0', 'managed': 'no'}
    nic = check(add(text, '--tap=t1', '--slot=9'), '0x09')
    assert nic.find('target').get('dev') == 't1'
    assert add(text.replace(mac, '02:00:00:00:00:99')) == text

    own = before('</devices>', f"<interface type='bridge'><mac address="
                 f"'{mac.upper()}'/><model type='vmxnet3'/></interface>")
    check(add(own), '0x10', 'bridge')
    refuse(own.replace('vmxnet3', 'e1000'), "<model type='vmxnet3'/>")


def reserves():
    def overrides(text):
        return re.findall(r'property name="(.*?)" type="\w+" value="(.*?)"',
                          text)

    text = add(add(SAMPLE), '--reserve-slot')
    assert arguments(text) == wanted()[:2] + wanted()[4:]
    assert overrides(text) == [('netdev', 'pvrdma-net')]
    assert overrides(add(text, '--slot=9')) == [('netdev', 'pvrdma-09-net')]
    assert canonical(add(text, '--tap=t0')) \
        == canonical(add(SAMPLE, '--tap=t0'))

    text = add(add(text, '--root-port', '--migratable'), '--slot=9')
    devices = ElementTree.fromstring(text).find('devices')
    expander, port = devices.findall('controller[@type="pci"]')[-2:]
    assert [(one.find('address').get('slot'),
             str(int(one.find('address').get('bus'), 0)))
            for one in (expander, port, devices.findall('interface')[-1])] \
        == [('0x09', '0'), ('0x00', expander.get('index')),
            ('0x00', port.get('index'))]
    assert text.count('vmxnet3') == 1
    assert json.loads(arguments(text)[7])['num-request-queues'] == 17
    assert 'netdev' not in add(text, '--tap=t0')
    refuse(text, 'needs the PCI buses 126 and 127', '--root-port', port='p2')
    refuse(SAMPLE.replace('q35', 'i440fx'), 'only a q35', '--root-port')


def refusals():
    refuse('', 'empty.*virsh dumpxml')
    refuse(' ' * (11 << 20), 'larger than 10 MiB')
    refuse('error: failed to get domain', 'line 1: .*well-formed')
    refuse(SAMPLE[:900], r'line \d+: .*well-formed')
    refuse(SAMPLE.encode('latin-1'), 'line 4: .*well-formed')
    refuse('<network/>', '<network> is not a libvirt domain')
    refuse('<domain type="lxc"/>', '"lxc".*kvm or qemu')
    refuse('<domain><qemu:commandline/></domain>', 'qemu.*xmlns')
    refuse('<domain xmlns:qemu="urn:x"/>', 'set it to ' + URI)
    refuse(with_arguments('-device'), '-device, has no value')

    # Opening the pipe would block.
    os.mkfifo('pipe')
    pipe = Path('pipe').resolve()
    for doctype in (f'SYSTEM "{pipe}"', f'[<!ENTITY e SYSTEM "{pipe}">]',
                    f'[<!ENTITY % p SYSTEM "{pipe}"> %p;]'):
        name = '&e;' if 'ENTITY e' in doctype else 'vm1'
        refuse(f'<!DOCTYPE domain {doctype}><domain><name>{name}</name>'
               '</domain>', 'DOCTYPE')

    for words, status, said in (
            (('--print=libvirt', '--domain=vm1'), 1, 'vm1: No such file'),
            (('--print=libvirt', '--domain=.'), 1, 'Is a directory'),
            (('--print=qemu', '--domain=-'), 2, 'only with --print libvirt'),
            (('--domain=-',), 2, 'only with --print libvirt'),
            (('--print=qemu', '--reserve-slot'), 2, 'libvirt --domain'),
            (('--print=libvirt', '--root-port'), 2, 'libvirt --domain'),
            ((*DOMAIN, '--fixed-bus'), 2, 'only with --print qemu'),
            (('--slot=5',), 2, 'only with --print'),
            (('--migratable',), 2, 'only with --print'),
            ((*DOMAIN, '--memory=1G'), 2, 'keeps its own size')):
        result = run(*words)
        assert result.returncode == status and not result.stdout \
            and said in result.stderr.decode(), result


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:2], '')
