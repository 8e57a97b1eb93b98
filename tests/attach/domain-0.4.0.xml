<domain type='qemu' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
  <name>vm</name>
  <uuid>a35b8773-6df8-414e-83a8-5c159afb2f76</uuid>
  <metadata>
    <pvrdma:device xmlns:pvrdma="urn:ovs-pvrdma:libvirt" version="1" domain="a35b8773-6df8-414e-83a8-5c159afb2f76" switch="dvs0" port="vm" socket="/run/pvrdma-vm/vm.sock">
      <pvrdma:added path="memoryBacking"/>
      <pvrdma:added path="memoryBacking/source"/>
      <pvrdma:set path="memoryBacking/source" name="type" to="memfd"/>
      <pvrdma:added path="memoryBacking/access"/>
      <pvrdma:set path="memoryBacking/access" name="mode" to="shared"/>
      <pvrdma:option id="pvrdma-12-net"/>
      <pvrdma:option id="pvrdma-12-nic"/>
      <pvrdma:option id="pvrdma-12"/>
      <pvrdma:option id="pvrdma-12-carrier-socket"/>
      <pvrdma:option id="pvrdma-12-carrier"/>
      <pvrdma:option id="pvrdma-12-qtest-socket"/>
      <pvrdma:option id="pvrdma-12-qtest"/>
      <pvrdma:sharers count="0"/>
    </pvrdma:device>
  </metadata>
  <memory unit='KiB'>262144</memory>
  <currentMemory unit='KiB'>262144</currentMemory>
  <memoryBacking>
    <source type='memfd'/>
    <access mode='shared'/>
  </memoryBacking>
  <vcpu placement='static'>1</vcpu>
  <os>
    <type arch='x86_64' machine='pc-i440fx-11.1'>hvm</type>
    <boot dev='hd'/>
  </os>
  <features>
    <acpi/>
  </features>
  <cpu mode='custom' match='exact' check='none'>
    <model fallback='forbid'>qemu64</model>
  </cpu>
  <clock offset='utc'/>
  <on_poweroff>destroy</on_poweroff>
  <on_reboot>restart</on_reboot>
  <on_crash>destroy</on_crash>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    <controller type='usb' index='0' model='none'/>
    <controller type='pci' index='0' model='pci-root'/>
    <serial type='file'>
      <source path='/run/firmware'/>
      <target type='isa-debug' port='0'>
        <model name='isa-debugcon'/>
      </target>
      <address type='isa' iobase='0x402'/>
    </serial>
    <input type='mouse' bus='ps2'/>
    <input type='keyboard' bus='ps2'/>
    <audio id='1' type='none'/>
    <memballoon model='none'/>
  </devices>
  <qemu:commandline>
    <qemu:arg value='-netdev'/>
    <qemu:arg value='stream,id=pvrdma-12-net,server=off,addr.type=unix,addr.path=/run/pvrdma-vm/vm.sock.net'/>
    <qemu:arg value='-device'/>
    <qemu:arg value='vmxnet3,id=pvrdma-12-nic,netdev=pvrdma-12-net,addr=12.0,multifunction=on,romfile=,mac=02:88:ae:b4:03:6c'/>
    <qemu:arg value='-device'/>
    <qemu:arg value='{&quot;driver&quot;:&quot;vfio-user-pci&quot;,&quot;id&quot;:&quot;pvrdma-12&quot;,&quot;addr&quot;:&quot;12.1&quot;,&quot;x-no-posted-writes&quot;:true,&quot;x-msg-timeout&quot;:600000,&quot;socket&quot;:{&quot;type&quot;:&quot;unix&quot;,&quot;path&quot;:&quot;/run/pvrdma-vm/vm.sock&quot;}}'/>
    <qemu:arg value='-chardev'/>
    <qemu:arg value='socket,id=pvrdma-12-carrier-socket,path=/run/pvrdma-vm/vm.sock.vhu'/>
    <qemu:arg value='-device'/>
    <qemu:arg value='{&quot;driver&quot;:&quot;vhost-user-fs-pci&quot;,&quot;id&quot;:&quot;pvrdma-12-carrier&quot;,&quot;addr&quot;:&quot;12.2&quot;,&quot;chardev&quot;:&quot;pvrdma-12-carrier-socket&quot;,&quot;tag&quot;:&quot;pvrdma-12\u00b7carrier&quot;,&quot;queue-size&quot;:16,&quot;num-request-queues&quot;:3}'/>
    <qemu:arg value='-chardev'/>
    <qemu:arg value='socket,id=pvrdma-12-qtest-socket,path=/run/pvrdma-vm/vm.sock.pci'/>
    <qemu:arg value='-object'/>
    <qemu:arg value='qtest,id=pvrdma-12-qtest,chardev=pvrdma-12-qtest-socket,log=none'/>
  </qemu:commandline>
</domain>
