<domain type='qemu' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
  <name>vm</name>
  <uuid>7c9d0fcd-972a-453a-96a0-b099ffb892b3</uuid>
  <metadata>
    <pvrdma:device xmlns:pvrdma="urn:ovs-pvrdma:libvirt" version="2" domain="7c9d0fcd-972a-453a-96a0-b099ffb892b3" switch="dvs0" port="vm" socket="/run/pvrdma-vm/vm.sock" port-id="44406788452e9dc3">
      <pvrdma:added path="memoryBacking"/>
      <pvrdma:added path="memoryBacking/source"/>
      <pvrdma:set path="memoryBacking/source" name="type" to="memfd"/>
      <pvrdma:added path="memoryBacking/access"/>
      <pvrdma:set path="memoryBacking/access" name="mode" to="shared"/>
      <pvrdma:added path="devices/interface[02:88:ae:b4:03:6c]"/>
      <pvrdma:set path="devices/interface[02:88:ae:b4:03:6c]" name="type" to="user"/>
      <pvrdma:added path="devices/controller[ua-pvrdma-expander]"/>
      <pvrdma:set path="devices/controller[ua-pvrdma-expander]" name="type" to="pci"/>
      <pvrdma:set path="devices/controller[ua-pvrdma-expander]" name="index" to="1"/>
      <pvrdma:set path="devices/controller[ua-pvrdma-expander]" name="model" to="pcie-expander-bus"/>
      <pvrdma:added path="devices/controller[ua-pvrdma-root-port]"/>
      <pvrdma:set path="devices/controller[ua-pvrdma-root-port]" name="type" to="pci"/>
      <pvrdma:set path="devices/controller[ua-pvrdma-root-port]" name="index" to="2"/>
      <pvrdma:set path="devices/controller[ua-pvrdma-root-port]" name="model" to="pcie-root-port"/>
      <pvrdma:added path="devices/controller[ua-pvrdma-guard]"/>
      <pvrdma:set path="devices/controller[ua-pvrdma-guard]" name="type" to="virtio-serial"/>
      <pvrdma:set path="devices/controller[ua-pvrdma-guard]" name="index" to="16"/>
      <pvrdma:set path="devices/controller[ua-pvrdma-guard]" name="ports" to="2"/>
      <pvrdma:option id="pvrdma-net"/>
      <pvrdma:option id="pvrdma"/>
      <pvrdma:option id="pvrdma-carrier-socket"/>
      <pvrdma:option id="pvrdma-carrier"/>
      <pvrdma:option id="pvrdma-qtest-socket"/>
      <pvrdma:option id="pvrdma-qtest"/>
      <pvrdma:override alias="ua-pvrdma-nic"/>
      <pvrdma:override alias="ua-pvrdma-root-port"/>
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
    <type arch='x86_64' machine='pc-q35-11.1'>hvm</type>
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
    <controller type='sata' index='0'>
      <address type='pci' domain='0x0000' bus='0x00' slot='0x1f' function='0x2'/>
    </controller>
    <controller type='pci' index='0' model='pcie-root'/>
    <controller type='pci' index='1' model='pcie-expander-bus'>
      <model name='pxb-pcie'/>
      <target busNr='126'/>
      <alias name='ua-pvrdma-expander'/>
      <address type='pci' domain='0x0000' bus='0x00' slot='0x10' function='0x0'/>
    </controller>
    <controller type='pci' index='2' model='pcie-root-port'>
      <model name='pcie-root-port'/>
      <target chassis='2' port='0x0'/>
      <alias name='ua-pvrdma-root-port'/>
      <address type='pci' domain='0x0000' bus='0x01' slot='0x00' function='0x0'/>
    </controller>
    <controller type='virtio-serial' index='16' ports='2'>
      <alias name='ua-pvrdma-guard'/>
      <address type='pci' domain='0x0000' bus='0x02' slot='0x00' function='0x3'/>
    </controller>
    <interface type='user'>
      <mac address='02:88:ae:b4:03:6c'/>
      <model type='vmxnet3'/>
      <alias name='ua-pvrdma-nic'/>
      <rom enabled='no'/>
      <address type='pci' domain='0x0000' bus='0x02' slot='0x00' function='0x0' multifunction='on'/>
    </interface>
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
    <watchdog model='itco' action='reset'/>
    <memballoon model='none'/>
  </devices>
  <qemu:commandline>
    <qemu:arg value='-netdev'/>
    <qemu:arg value='stream,id=pvrdma-net,server=off,addr.type=unix,addr.path=/run/pvrdma-vm/vm.sock.net'/>
    <qemu:arg value='-device'/>
    <qemu:arg value='{&quot;driver&quot;:&quot;vfio-user-pci&quot;,&quot;id&quot;:&quot;pvrdma&quot;,&quot;bus&quot;:&quot;ua-pvrdma-root-port&quot;,&quot;addr&quot;:&quot;00.1&quot;,&quot;x-no-posted-writes&quot;:true,&quot;x-msg-timeout&quot;:600000,&quot;socket&quot;:{&quot;type&quot;:&quot;unix&quot;,&quot;path&quot;:&quot;/run/pvrdma-vm/vm.sock&quot;}}'/>
    <qemu:arg value='-chardev'/>
    <qemu:arg value='socket,id=pvrdma-carrier-socket,path=/run/pvrdma-vm/vm.sock.vhu'/>
    <qemu:arg value='-device'/>
    <qemu:arg value='{&quot;driver&quot;:&quot;vhost-user-fs-pci&quot;,&quot;id&quot;:&quot;pvrdma-carrier&quot;,&quot;bus&quot;:&quot;ua-pvrdma-root-port&quot;,&quot;addr&quot;:&quot;00.2&quot;,&quot;chardev&quot;:&quot;pvrdma-carrier-socket&quot;,&quot;tag&quot;:&quot;pvrdma\u00b7carrier&quot;,&quot;queue-size&quot;:16,&quot;num-request-queues&quot;:17}'/>
    <qemu:arg value='-chardev'/>
    <qemu:arg value='socket,id=pvrdma-qtest-socket,path=/run/pvrdma-vm/vm.sock.pci'/>
    <qemu:arg value='-object'/>
    <qemu:arg value='qtest,id=pvrdma-qtest,chardev=pvrdma-qtest-socket,log=none'/>
  </qemu:commandline>
  <qemu:override>
    <qemu:device alias='ua-pvrdma-nic'>
      <qemu:frontend>
        <qemu:property name='netdev' type='string' value='pvrdma-net'/>
      </qemu:frontend>
    </qemu:device>
    <qemu:device alias='ua-pvrdma-root-port'>
      <qemu:frontend>
        <qemu:property name='slot' type='unsigned' value='127'/>
        <qemu:property name='io-reserve' type='unsigned' value='0'/>
      </qemu:frontend>
    </qemu:device>
  </qemu:override>
</domain>

