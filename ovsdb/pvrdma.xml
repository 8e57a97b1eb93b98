<?xml version="1.0" encoding="utf-8"?>
<!-- SPDX-License-Identifier: Apache-2.0
     Copyright (c) 2026 The ovs-pvrdma authors. -->
<database name="pvrdma" title="Pvrdma Database Schema">
  <p>
    The database that the hosts of a distributed para-virtual RDMA switch
    share.  It says which ports the switch has, which host each of them is on,
    which addresses they use, and how hosts reach each other.  Each host's
    agent, <code>ovs-pvrdmad</code>, writes the rows of its own host and reads
    those of the switches that it takes part in; operators write with
    <code>pvrdma-ctl</code>(8).
  </p>

  <p>
    One host alone needs no cluster: without <code>pvrdma-remote</code> in the
    <code>external_ids</code> of its Open_vSwitch database, the local
    <code>ovsdb-server</code> holds this database too
    (<code>pvrdma-ctl init-local</code>).  A cluster has it on one server or,
    better, on three (<code>pvrdma-cluster</code>(8)).
  </p>

  <h2>Logical and physical</h2>

  <p>
    <ref table="Switch"/>, <ref table="Port"/>, <ref table="Port_Group"/>,
    <ref table="Uplink_Definition"/> and <ref
    table="Native_Endpoint"/> are logical: they say what should be, and
    survive a port's move.  <ref table="Port_Binding"/>, <ref
    table="Port_Gid"/>, <ref table="Host"/>, <ref table="Host_Private"/>, <ref
    table="Uplink"/>, <ref table="Translation"/>, <ref table="Live_Path"/>,
    <ref table="Live_Connection"/> and
    <ref table="Gateway_Path"/> are physical: each row
    belongs to the host that it names, which alone writes it.  Physical rows
    refer to others by name, not by UUID, so that a host may write its rows
    before others have written theirs.
  </p>

  <h2>Central definition</h2>

  <p>
    The agent of each host in <ref table="Switch" column="hosts"/> realises the
    switch: it creates the bridge, the ports whose <ref table="Port"
    column="requested_host"/> it is, and its <ref table="Uplink_Definition"/>s
    in the host's Open_vSwitch database.  It reads only rows of operators:
    a <ref table="Switch"/> or <ref table="Port"/> with a <code>created_by</code>
    defines nothing, and the role <code>pvrdma-host</code> cannot write the
    other two tables.  It reports the outcome in <ref table="Host"
    column="features"/> and <ref table="Port_Binding" column="options"/>.
  </p>

  <h2>Who may write</h2>

  <p>
    Where the server's connections have the role <code>pvrdma-host</code>, it
    compares the column that names a row's host with the common name (CN) of
    the client's certificate: a host can insert, change and delete its own
    rows only, and never the column that names it.  Reading is not restricted,
    so no secret lives here: no memory key, no ticket.
    <code>pvrdma-ctl init</code> makes <ref table="RBAC_Role"/> and <ref
    table="RBAC_Permission"/>.
  </p>

  <h2>Who has a port</h2>

  <p>
    Any host may bind any port of its switch: it writes a <ref
    table="Port_Binding"/>.  Which of them holds the port is a pure function
    of these rows that each agent, and <code>pvrdma-ctl</code>, computes for
    itself.  Bindings in another VLAN than <ref
    table="Port" column="vlan"/>, or with a GID that is not among the <ref
    table="Port" column="allowed_gids"/>, do not count; those of drained hosts
    only if there are no others, and those of dead ones only after these.  Of
    the rest the port's <ref table="Port" column="requested_host"/> wins, else
    the host that was the first to bind it, which the server sees to (<ref
    table="Port_Binding" column="claim"/>), else the one with the lowest <ref
    table="Port_Binding" column="claimed_at"/>, and among equals the host
    whose name sorts first.  The others say in <ref table="Port_Binding"
    column="reason"/> to whom they lost.  A GID belongs to the port whose
    holder was the first to have it, in the same way, also while that port is
    down.  That is why indexes of
    physical tables include the host: a dead host's rows, which nobody else
    may delete, must not keep others from taking over.  And that is why no
    host, whatever time it writes, gets a port or a GID that another one has
    and that is alive.
  </p>

  <p>
    A port with <ref table="Port" column="hosts"/> has another rule.  Only the
    bindings of those hosts count, and the one with the highest
    <code>options:turn</code> holds the port, even if its host is drained or
    dead.  An odd turn means that the host has let the port go.  A host whose
    VM runs or boots may then write the next even turn, in a transaction that
    verifies the others.  It may also do so if the holder is dead, and then
    verifies the holder's <ref table="Host_Private" column="alive_at"/> too.
    Such bindings have four more options: <code>in-use</code>,
    <code>wanted</code> (a VM runs or boots there without the port),
    <code>moving</code> (peers are to wait) and <code>image</code> (the number
    of the VM's last saved state).  A VM may move only between bindings with the
    same restrictions, which these options complete: <code>unruled</code> (the
    network's rules do not bind it there), <code>own-peers</code> (the
    list is the host's, and not the definition's), <code>disabled</code>
    (administratively down), <code>faulty</code> (down for a reason of its own)
    and <code>device</code> (the protocol, doorbells, limits and rate of a port
    that is made by hand, as numbers).
  </p>

  <h2>Common columns</h2>

  <dl>
    <dt><code>options</code>, <code>features</code>: map of strings</dt>
    <dd>
      Settings and capabilities.  Readers ignore keys that they do not know.  A
      new fact gets a column instead.
    </dd>
    <dt><code>external_ids</code>: map of strings</dt>
    <dd>
      For whoever integrates the switch with other systems.  The project's own
      programs read only the keys that a table below describes.
    </dd>
    <dt><code>vlan</code>: integer, 0 to 4095</dt>
    <dd>0 is untagged.</dd>
    <dt><code>gid</code>: string</dt>
    <dd>
      An IPv6 address in its canonical text form (RFC 5952); an IPv4 address
      stands as <code>::ffff:192.0.2.1</code>.
    </dd>
    <dt>times: integer</dt>
    <dd>Milliseconds since the epoch, by the writer's clock.</dd>
  </dl>

  <p>
    Later versions of the schema only add tables and columns.  Agents get along
    with the last release's schema, and refuse an older one.
  </p>

  <table name="Global" title="Settings of the whole database">
    The only row.

    <column name="options">
      See above.  <code>pvrdma-ctl</code> verifies and increments the key
      <code>generation</code> in each transaction that changes definitions, so
      that its checks also hold between operators who work at once.
    </column>

    <column name="internal_version">
      Version of the program that ran <code>pvrdma-ctl init</code> last.
    </column>

    <column name="cfg">
      Counts up each time that somebody wants to know when all hosts have seen
      a change (<code>pvrdma-ctl --wait=hosts</code>); see <ref
      table="Host_Private" column="cfg"/>.
    </column>

    <column name="connections">
      What the server listens on (or connects to) for this database, if it was
      started with <code>--remote=db:Pvrdma,Global,connections</code>.
    </column>

    <column name="ssl">The server's keys.</column>

    <column name="external_ids">See above.</column>
  </table>

  <table name="Switch" title="A distributed switch">
    All bridges of one name, on all hosts, are one switch.  A host inserts the
    row for a bridge of its own that has pvrdma ports if there is none;
    <code>pvrdma-ctl switch-add</code> makes it beforehand.

    <column name="name">The bridges' name.</column>

    <column name="options">Policy for the whole switch.</column>

    <column name="options" key="pvrdma-path"
            type='{"type": "string",
                   "enum": ["set", ["memcpy", "hca", "tcp"]]}'>
      Pins the path of all QP pairs of this switch, whatever hosts say of their
      own ports (<code>other_config:pvrdma-path</code>).  Where it cannot be,
      there is none.
    </column>

    <column name="options" key="pvrdma-protect-traffic"
            type='{"type": "boolean"}'>
      Unless this is false, <code>pvrdma-ctl</code> refuses a change that ends
      the traffic of a port in use without <code>--end-traffic</code>.
    </column>

    <column name="hosts">
      The hosts that realise the switch (<code>pvrdma-ctl
      switch-add-host</code>).  Other hosts take part with the bridge and ports
      that were made on them by hand.
    </column>

    <column name="created_by">
      The host that inserted the row; empty if an operator did, or changed it
      with <code>pvrdma-ctl</code>, which then discards what the host wrote
      into the columns for operators.  Those columns do not count in a host's
      row.  The host deletes the row five seconds after the switch has lost its
      last port, uplink and native endpoint.
    </column>

    <column name="external_ids">See above.</column>
  </table>

  <table name="Port" title="A port of a switch">
    A guest's identity.  Inserted by the first host that binds the port, or by
    an operator beforehand.  It stays when the port moves, and an operator's
    row stays when the port is nowhere.  Hosts never change it.

    <column name="switch">Name of the <ref table="Switch"/>.</column>

    <column name="name">
      Name of the Interface, on whatever host the port is.
    </column>

    <column name="vlan">
      The VLAN that an operator wants the port to be in: a binding with
      another one does not hold the port, and its host says so and leaves the
      port down.  Empty, as hosts leave it: the binding's <ref
      table="Port_Binding" column="vlan"/> decides.  A port that an agent
      realised follows this column at once.
    </column>

    <column name="namespace">
      The random 64-bit number of the port's id space, which QP numbers and
      memory keys belong to.  Chosen when the row is made, the same for life,
      wherever the port goes.  It is also the id by which a VM knows the port,
      unless <ref column="external_ids"/> has <code>definition-id</code>, in
      hexadecimal.
    </column>

    <column name="requested_host">
      The host that should have the port.  Set by operators alone; it decides
      claims, see above.  If the host is in <ref table="Switch"
      column="hosts"/>, its agent creates the port.
    </column>

    <column name="hosts">
      If not empty, the port follows its VM among these hosts, and <ref
      column="requested_host"/> has it first.  <code>*</code> stands for all
      hosts of the switch.  Set by operators alone.  Each of them that is in
      <ref table="Switch" column="hosts"/> creates the port.
    </column>

    <column name="allowed_gids">
      If not empty, the only GIDs that the port may use, in any form, also as
      IPv4 addresses: a binding with another one does not hold the port.  The
      link-local one, which comes from the MAC address, has to be among them.
    </column>

    <column name="allowed_peers">
      If not empty, the only ports of the switch, by name or GID, and native
      endpoints, by GID, that it may reach.  <code>group/</code><var>name</var>
      stands for the ports of a <ref table="Port_Group"/>, and a subnet such as
      <code>10.0.0.0/24</code> for its addresses.  Both ends' lists must allow a
      pair, and so must what hosts say of their own ports
      (<code>other_config:pvrdma-allowed-peers</code>), which can narrow this
      list and not widen it.  <code>nobody</code> admits no peer, and
      <code>everybody</code>, alone, admits all.  In <ref
      column="external_ids"/>, <code>pvrdma-ctl</code> keeps the groups that
      were given by a bare name under the key <code>bare-peers</code>.
    </column>

    <column name="arrays">
      The arrays that the port's VM is to have, by their names in <ref
      table="Native_Endpoint" column="array"/>.  They grant no access.  If the
      set is empty, the port has those of its group.  <code>none</code>, alone,
      declares no array whatever the group has.
    </column>

    <column name="port_group">
      Name of the <ref table="Port_Group"/> of the same switch that the port
      takes its settings from.
    </column>

    <column name="options">
      The options of the Interface that realises the port (<code>ip</code>,
      <code>max-pinned</code> and so on, see
      <code>ovs-pvrdmad</code>(8)), and <code>path</code>.  Each key overrides
      the group's.  The option <code>dhcp</code> is the key
      <code>guest-dhcp</code> of <ref column="external_ids"/> instead, which
      agents that lack the option ignore.
    </column>

    <column name="inherited">
      The values that <code>pvrdma-ctl</code> last copied from the group into
      <ref column="vlan"/> and <ref column="allowed_peers"/>, under the keys
      <code>vlan</code> and <code>peers</code>.  A column with another value
      overrides the group.
    </column>

    <column name="created_by">
      As in <ref table="Switch"/>.  The host deletes the row five seconds after
      the port has lost its last binding.
    </column>

    <column name="external_ids">See above.</column>
  </table>

  <table name="Port_Group" title="Settings that ports share">
    Written by operators alone (<code>pvrdma-ctl portgroup-add</code>).
    <code>pvrdma-ctl</code> copies <ref column="vlan"/> and <ref
    column="allowed_peers"/> into the group's <ref table="Port"/> rows in the
    transaction that changes them, so agents of every version enforce them.
    Another client that changes these two columns has to do the same.

    <column name="switch">Name of the <ref table="Switch"/>.</column>
    <column name="name">The group's name.</column>
    <column name="vlan">The VLAN of its ports.</column>
    <column name="allowed_peers">As in <ref table="Port"/>.</column>
    <column name="arrays">As in <ref table="Port"/>.</column>
    <column name="options">As in <ref table="Port"/>.</column>
    <column name="generation">
      Verified and incremented by each transaction that changes the group or
      one of its ports.  A port that joins during a change of the group
      therefore cannot keep the old values.
    </column>
    <column name="external_ids">See above.</column>
  </table>

  <table name="Uplink_Definition" title="An uplink that a host is to have">
    Written by operators alone (<code>pvrdma-ctl uplink-add</code>).  The
    uplink's state is in <ref table="Uplink"/>.

    <column name="switch">Name of the <ref table="Switch"/>.</column>
    <column name="host">Name of the host.</column>
    <column name="name">Name of the Interface.</column>
    <column name="options">
      The Interface's options: <code>device</code>, <code>port</code>,
      <code>address</code>, <code>gid-index</code>, <code>priority</code>,
      <code>bypass-ipsec</code>,
      <code>traffic-class</code>, <code>service-level</code>.  With
      <code>type=roce</code> the Interface has that type and its options, and
      the state is in <ref table="Host" column="features"/>.
    </column>
    <column name="external_ids">See above.</column>
  </table>

  <table name="Port_Binding" title="A host's claim to a port">
    Written by a host for each pvrdma Interface on a bridge of its own.

    <column name="switch">Name of the <ref table="Switch"/>.</column>
    <column name="port">Name of the <ref table="Port"/>.</column>
    <column name="host">
      Name of the host: the CN of its certificate.
    </column>
    <column name="vlan">The <code>tag</code> of the host's Port.</column>
    <column name="mac">The port's Ethernet address, xx:xx:xx:xx:xx:xx.</column>
    <column name="up">
      The port has what it needs to carry traffic on this host, and the host
      believes to hold it.
    </column>
    <column name="reason">
      Why it is not <ref column="up"/>.  Of a port that is up: why its VM is
      refused all arrays.  Otherwise empty.
    </column>
    <column name="generation">
      Counts up when <ref column="vlan"/> or <ref column="mac"/> change, for
      people to see that they did; agents do not look at it.
    </column>
    <column name="claim">
      Empty in the row of the host that bound the port before all others that
      have rows: an index allows one such row.  Else random, until there is no
      such row and the host holds the port.
    </column>
    <column name="claimed_at">
      When the host bound the port, by its own clock, but later than the other
      bindings of the port.  Never changed in a row's life.
    </column>
    <column name="hw_version">The port's VM hardware version.</column>
    <column name="ids">How the port's ids are made; see the design.</column>
    <column name="live_arrays">
      The addresses of arrays to which the port's VM has an I/O queue.
    </column>
    <column name="lost_arrays">
      Those to which it has lost its path; see <code>ovs-pvrdma-nvme</code>(8).
    </column>
    <column name="lost_causes">
      For each of those, the name of the cause, as that page lists them.  An
      agent of release 0.9.0 gives none.
    </column>
    <column name="slow_arrays">
      Of a gateway's port: the arrays that have had an I/O for over 5 s.
    </column>
    <column name="starved">
      True if the port's device or gateway has waited for a processor for over
      a fifth of 10 s, and until that is a tenth or less.
    </column>
    <column name="crashed_at">
      When the VM's device last crashed, in ms since 1970; or 0.
    </column>
    <column name="ruled">
      True if the port's bridge has a controller or
      <code>fail_mode=secure</code>, and enforces its rules.  Empty if the
      agent is of release 0.9.0, or has yet to find <ref column="kept_peers"/>.
    </column>
    <column name="kept_peers">
      The ports and addresses that the port was using when it left an agent of
      release 0.9.0, and that it would otherwise reach only with a VLAN or a
      list of peers.
    </column>
    <column name="companion_ip">
      The port's <code>options:companion-ip</code>, or empty.
    </column>
    <column name="companion_mac">
      With <ref column="companion_ip"/>: the companion's MAC, or empty while
      the companion is not on the bridge.
    </column>
    <column name="qemu">
      <code>blocked</code> if the QEMU that has the port's device on this host
      blocks migration.  While such a QEMU waits for a VM, the host that has
      the VM refuses to migrate it.  <code>doubtful</code> if the agent has not
      seen that QEMU start, and it may be such a one.  Since schema 1.7.0.
    </column>
    <column name="options">
      What the host tells others of its port: <code>trust</code>,
      <code>hca</code> (<code>trusted</code>, or <code>transport</code> with a
      rate limit), <code>pin</code> and <code>pinned-by</code>,
      <code>allowed-peers</code>, <code>protected</code>;
      with <code>idle</code> it claims no GIDs, because its options were never
      right or it may be any tenant's.  While its VM is saved,
      <code>saved</code> has the port's id.  With
      <code>defined</code> the agent created the port from its <ref
      table="Port"/> row, whose VLAN counts even while <ref column="vlan"/>
      lags behind; <code>note</code> names what of that definition is not in
      force.  With <code>roce</code> its VM can take that path, at that MTU.
      <code>max-rate</code> is its rate limit in force, in bits a second.
      <code>pod</code> is its Kubernetes pod, as <code>NAMESPACE/POD</code>,
      and <code>network-policy</code> names what has narrowed its peers.  A port
      with a companion has <code>companion</code>: the address of OVN's tunnels
      on its host, or <code>true</code>.
      An NVMe gateway's port has its VM's port in <code>gateway-for</code>, and
      its uplink in <code>gateway-uplink</code>.  While it retires,
      <code>gateway-retires</code> is <code>safely</code> or
      <code>forced</code>.  While its VM is on another host,
      <code>gateway-paths</code> has a word
      <var>address</var><code>/</code><var>subsystem</var><code>/</code><var>state</var>
      for each path, of which <ref table="Gateway_Path"/> has more.  A VM's
      port has <code>gateway-off</code> if its options
      allow no gateway.  During a handover it has a sentence in
      <code>gateway-handover</code>, and the addresses whose paths a gateway is
      to end in <code>gateway-end-</code><var>gateway</var>.
    </column>
  </table>

  <table name="Port_Gid" title="A GID of a port">
    Written by the host that binds the port: a row for each GID.  Resolution
    looks up (switch, vlan, gid) here.

    <column name="switch">Name of the <ref table="Switch"/>.</column>
    <column name="vlan">The VLAN in which the GID is used.</column>
    <column name="gid">
      The GID, as <code>inet_ntop</code>(3) writes it.  A row with another form
      is ignored.
    </column>
    <column name="port">Name of the <ref table="Port"/>.</column>
    <column name="host">Name of the host that wrote the row.</column>
    <column name="type">The RoCE version that it is used with.</column>
    <column name="claim">As in <ref table="Port_Binding"/>.</column>
    <column name="claimed_at">
      When the host inserted the row, as in <ref table="Port_Binding"/>.
    </column>
  </table>

  <table name="Host" title="A host">
    A machine that runs the agent.

    <column name="name">
      The host's <code>external_ids:system-id</code>, and the CN of its
      certificate.
    </column>
    <column name="hostname">What its operators call it.</column>
    <column name="encap_ip">
      The address, IPv4 or IPv6, at which other agents reach this one and data
      streams end (<code>external_ids:pvrdma-encap-ip</code>).
    </column>
    <column name="encap_port">
      The TCP port of it (<code>external_ids:pvrdma-encap-port</code>).
    </column>
    <column name="instance">
      A UUID made from the host's run directory and its last boot.  A host that
      finds another's here writes no row of that name until it has asked
      whether that one is alive; see <ref column="features" key="rival"/>.
    </column>
    <column name="version">
      Version of the agent.  Other agents refuse the host if it is earlier than
      the last release.
    </column>
    <column name="features">
      What the agent can do.  The key <code>definitions</code> is present if it
      realises central definitions.  Then <code>bridge/</code><var>switch</var>
      is present for each bridge that is realised, with a remark or empty.  The
      keys <code>failed/</code><var>switch</var> and
      <code>failed/</code><var>switch</var><code>/</code><var>name</var> give
      the reason why a bridge, or a port or an uplink, is not.
      With <code>keeps-ports</code> a port stays on the host while its <ref
      table="Port" column="requested_host"/> is no host of the switch.  With
      <code>peer-groups</code> the agent knows port groups and subnets in lists
      of peers.  With <code>ports-in-use</code> it writes <ref
      table="Host_Private" column="ports_in_use"/>.  With <code>dhcp</code> it
      knows the port option of that name.  With <code>nvme-gateway</code> it
      starts NVMe gateways.  With <code>gateway-handover</code> it hands their
      paths over, and knows <code>wire-vlan</code>.  With <code>port-ids</code>
      it tells definitions of one name apart, and knows the owners of NVMe host
      NQNs.  <code>host-nqn</code> then lists the host's own.
      <code>host-nqns/</code><var>switch</var><code>/</code><var>port</var>
      lists those that a port declares, and
      <code>used-nqns/</code><var>switch</var><code>/</code><var>port</var> the
      port's id and those that its VM has used.
      An uplink of type <code>roce</code> has the key
      <code>roce/</code><var>switch</var><code>/</code><var>name</var>, with
      <code>up</code> and its MTU, or <code>down:</code> and the reason.
      With <code>witness</code> the agent times other hosts' <ref
      table="Host_Private" column="alive_at"/>.  Then
      <code>dead/</code><var>host</var> has a value that has not changed for
      150 seconds, and <code>late/</code><var>host</var> has the value and its
      age in seconds when that host did not answer a question.
    </column>
    <column name="features" key="rival">
      Set for a moment by a host that finds this row to be another's: its
      instance, host name and address.  The one whose row it is takes it away
      again; then there are two hosts with one <code>system-id</code>, both say
      so, and the second one's ports stay down.  When nothing has happened
      after five seconds, the row's owner is dead, or was this host before it
      booted, and the name is taken over.
    </column>
    <column name="qemu_blocks">
      True if the host's installed QEMU blocks the migration of VMs on ports.
      Since schema 1.7.0.
    </column>
    <column name="overdue">
      The hosts, of those whose witness this one is, that have missed a fast
      heartbeat (<ref table="Host_Private" column="fast_at"/>) and are not yet
      reported dead.  Other hosts of their ports then begin to time their
      silence.  Since schema 1.7.0.
    </column>
    <column name="drain">
      Set by <code>pvrdma-ctl host-drain</code>: other hosts that live take all
      ports that they have a binding of.  What nobody else has, new ports too,
      stays with this host, and up: draining cuts no guest off.  Hosts cannot
      change it.
    </column>
    <column name="external_ids">
      With <code>drain-ends-traffic</code> the drain may end a VM's last NVMe
      path.
    </column>
  </table>

  <table name="Host_Private" title="Whether a host lives">
    Apart from <ref table="Host"/>, so that agents are not woken by it: they
    read only the rows of hosts with a port that another one has bound, too,
    of the few hosts whose witnesses they are, and of hosts that a witness
    reports overdue or dead.

    <column name="host">Name of the host.</column>
    <column name="alive_at">
      When the agent wrote this row last: every 60 seconds, or every 10 while
      another host has bound a port of its, too, give or take a random part.
      The time is of the host's own clock.  A host is dead if it does not
      answer and this has not changed for 30 seconds, for agents, or for 150
      seconds, for <code>pvrdma-ctl</code>.  For a port with <ref table="Port"
      column="hosts"/>, and for the peers of a VM, agents also take a witness's
      report of 150 seconds.
    </column>
    <column name="fast_at">
      If equal to <ref column="alive_at"/>, the agent promises the next
      heartbeat within 12 seconds.  It does so while it has a port in use that
      could follow its VM to another host.  Since schema 1.7.0.
    </column>
    <column name="cfg">
      The last <ref table="Global" column="cfg"/> that the agent has acted on.
      <code>pvrdma-ctl</code> writes -1 to ask whether the agent runs, and -2
      when the agent has not restored the value within 5 seconds.
    </column>
    <column name="ports_in_use">
      The host's ports that a program, or a device with a QEMU, has open, by
      name, as of the last second.  <code>pvrdma-ctl</code> refuses changes that
      end their traffic.
    </column>
    <column name="resuming">
      True for the first ten seconds after a restart of the agent.  Programs
      and VMs may have yet to attach again, so <ref column="ports_in_use"/>
      keeps the ports of the last agent meanwhile.
    </column>
    <column name="kept">
      The native endpoints and restrictions that the host keeps from an earlier
      database, for <code>pvrdma-ctl status</code>.  Each key describes one to
      an operator, and its value is a JSON array with the arguments of
      <code>pvrdma-ctl</code> that adopt it.  The agent lists the first 32.
    </column>
    <column name="connections">
      The host's connections at the time of the last question.
    </column>
    <column name="connections_state">
      <code>pvrdma-ctl</code> writes <code>asked</code>, and the agent then
      renews <ref column="connections"/>.  The agent answers
      <code>partial</code> while it is resuming, or if it has more than 4,096
      rows to write, and otherwise <code>complete</code>.  After about a minute
      it drops the rows, and writes <code>partial</code>.  An agent of release
      0.9.0 leaves the column empty.
    </column>
  </table>

  <table name="Uplink" title="An HCA that a host gives to a switch">
    One row for each Interface of type <code>hca</code>.

    <column name="host">Name of the host.</column>
    <column name="switch">Name of the <ref table="Switch"/>.</column>
    <column name="name">Name of the Interface.</column>
    <column name="device">The RDMA device, e.g. <code>mlx5_0</code>.</column>
    <column name="port">The device's physical port, from 1.</column>
    <column name="gid">The GID that paths of this uplink start from.</column>
    <column name="link_layer">The link layer of the port.</column>
    <column name="mtu">The active path MTU in bytes.</column>
    <column name="state">Whether the link is up.</column>
    <column name="priority">
      Among a host's uplinks of one switch that are up, the one with the
      highest number is used; of equals, the first by name.
    </column>
    <column name="options">
      <code>reason</code> says why the uplink is down.  <code>digest</code>
      changes when other hosts have to probe the uplink again.
    </column>
  </table>

  <table name="Translation" title="A view of translated ids">
    A row for each connected queue pair that uses an adapter, and for each of a
    port in <code>translated</code>
    mode.  Each host writes at most 256 rows; agents tell each other
    directly, and read none of this.  Memory keys are never here.

    <column name="switch">Name of the <ref table="Switch"/>.</column>
    <column name="port">Name of the <ref table="Port"/>.</column>
    <column name="host">Name of the host that the port is on.</column>
    <column name="kind">What has the number.</column>
    <column name="virtual_id">The number that the guest sees.</column>
    <column name="physical_id">
      The number that the HCA gave; empty while no HCA is involved.  Where the
      HCA is a transport, this is the first queue pair of
      <ref column="shared_ids"/>.
    </column>
    <column name="shared_ids">
      Where the HCA is a transport, its queue pairs that carry all connections
      between the two devices or programs.  Empty for an offloaded queue pair.
    </column>
    <column name="namespace">The port's namespace of ids.</column>
    <column name="device">The HCA, as <code>rdma link</code> names it.</column>
    <column name="peer">
      The name of the peer's port, or the address of a native endpoint.
    </column>
    <column name="peer_id">The number that the peer's guest sees.</column>
    <column name="omitted">
      In one row of a host that has reached its 256 rows: how many further queue
      pairs the host has.  <code>pvrdma/ids</code> lists them.
    </column>
  </table>

  <table name="Live_Path" title="Two ports that talk">
    For <code>pvrdma-ctl graph</code>: which pairs of ports have QPs bound to
    each other, or send each other datagrams, and by which path.  There is one
    row for a pair and a path, however many QPs there are.  A host writes at
    most 256 rows, a few times in a row and then once in ten seconds, and only
    when that changes; agents read none of this.

    <column name="switch">Name of the <ref table="Switch"/>.</column>
    <column name="host">
      Name of the host that <ref column="port"/> is on, or both are.
    </column>
    <column name="port">
      The one of the two <ref table="Port"/>s whose name sorts first.
    </column>
    <column name="peer">The other one.</column>
    <column name="path">How they reach each other.</column>
  </table>

  <table name="Live_Connection" title="A connection that a change could end">
    An agent writes these rows when <code>pvrdma-ctl</code> is about to judge a
    change, and does not keep them up to date.  QPs that are equal in all
    columns share a row.  Agents read none of this.

    <column name="host">Name of the host that has written the row.</column>
    <column name="switch">Name of the <ref table="Switch"/>.</column>
    <column name="port">Name of the <ref table="Port"/>.</column>
    <column name="kind">
      <code>qp</code>: a connected QP.  <code>datagrams</code>: a destination
      of a UD QP.  <code>multicast</code>: a member of a group that the port
      sends to.  <code>channel</code>: a port of another host that may send
      datagrams to this one.  <code>nvme</code>: a queue that a gateway of this
      host carries for the port, which may be on another host.
      <code>vm</code>: the port's VM runs, with or without connections.
    </column>
    <column name="gid">
      The port's address that is in use, or for <code>nvme</code> the uplink's.
      Empty for <code>multicast</code>, <code>channel</code> and
      <code>vm</code>.
    </column>
    <column name="peer">
      Name of the other <ref table="Port"/>.  Empty for a native endpoint.
    </column>
    <column name="peer_gid">
      The peer's address that is in use.  Empty if <ref column="gid"/> is.
    </column>
    <column name="uplink">
      Name of the adapter's uplink that leads to the native endpoint.  Empty on
      path <code>roce</code>, and between ports.
    </column>
    <column name="wire_vlan">
      For <code>nvme</code>: the VLAN of <ref column="gid"/>.
    </column>
    <column name="trusted">
      For <code>vm</code>: true if the device runs as the VMs' user.
    </column>
    <column name="lacks_adapter">
      True if the peer is on another host, and no adapter is known to be able
      to carry the connection.
    </column>
  </table>

  <table name="Gateway_Path" title="An NVMe path of a VM that has moved">
    A gateway's host writes a row for each path while the VM is on another
    host.  That host plans the handover by them; see
    <code>ovs-pvrdma-nvme</code>(8).

    <column name="host">Name of the gateway's host.</column>
    <column name="gateway">Name of the gateway's <ref table="Port"/>.</column>
    <column name="array">The address that the path leads to.</column>
    <column name="subsystem">
      A hash of the subsystem's and the guest's NQNs, or 0 before Connect.
    </column>
    <column name="state">
      <code>admin</code>: the path has no I/O queue.  <code>partial</code>: it
      is connecting or ending.  <code>settling</code>: it is whole, but has
      changed lately.  <code>live</code>: it has not.  <code>unknown</code>:
      the gateway does not tell.
    </column>
    <column name="ana">
      The namespaces that ANA makes accessible: 1 for all, 2 for none, 3 for
      some, or 0 if the gateway does not tell.  A higher number stands for one
      set of groups that are not accessible.
    </column>
    <column name="queues">The admin queue counts too.</column>
    <column name="pinned_bytes">What the queues pin, beside their pool.</column>
  </table>

  <table name="Native_Endpoint" title="An RDMA device that is no port">
    A storage array, a host without an agent.  Written by operators alone
    (<code>pvrdma-ctl native-add</code>).

    <column name="switch">Name of the <ref table="Switch"/>.</column>
    <column name="vlan">The VLAN that it is in.</column>
    <column name="gid">The GID that it is reached by.</column>
    <column name="description">For people.</column>
    <column name="array">
      The name of the NVMe array that has this address, for <ref table="Port"
      column="arrays"/>.
    </column>
    <column name="protocol">
      With <code>nvme</code>, VMs reach it through a gateway on each host that
      has an HCA as uplink; see <code>ovs-pvrdma-nvme</code>(8).
    </column>
    <column name="external_ids">
      <code>wire-vlan</code> is the only VLAN on which a gateway may reach it.
    </column>
  </table>

  <table name="Connection" title="A connection of the database server">
    What <code>ovsdb-server</code> does with these columns is described in
    <code>ovsdb</code>(7) and <code>ovsdb-server</code>(1).

    <column name="target">
      <code>pssl:</code>[<var>port</var>][<code>:</code><var>host</var>],
      <code>ptcp:</code>..., <code>ssl:</code>..., or <code>tcp:</code>....
    </column>
    <column name="max_backoff">
      Longest time between attempts to connect, in ms.
    </column>
    <column name="inactivity_probe">
      Idle time after which the peer is probed, in ms; 0 turns probes off.
    </column>
    <column name="read_only">Clients of this connection may only read.</column>
    <column name="role">
      The <ref table="RBAC_Role"/> that clients of this connection have, e.g.
      <code>pvrdma-host</code>; empty: they may do everything.
    </column>
    <column name="other_config">Rarely used settings.</column>
    <column name="other_config" key="dscp" type='{"type": "integer"}'>
      The Differentiated Service Code Point of its packets.
    </column>
    <column name="external_ids">See above.</column>
    <column name="is_connected">Written by the server.</column>
    <column name="status">Written by the server.</column>
  </table>

  <table name="SSL" title="The database server's keys">
    Used by an <code>ovsdb-server</code> that was started with
    <code>--private-key=db:Pvrdma,SSL,private_key</code> and so on.  All
    servers of a cluster read these same rows: give the files the same names
    everywhere.

    <column name="private_key">Name of the file with its private key.</column>
    <column name="certificate">Name of the file with its certificate.</column>
    <column name="ca_cert">
      Name of the file with the certificate of the authority that signs
      clients' certificates.
    </column>
    <column name="bootstrap_ca_cert">
      If <ref column="ca_cert"/> does not exist, take what the first client
      shows.  For labs: whoever comes first is trusted.
    </column>
    <column name="ssl_protocols">E.g. <code>TLSv1.2</code>; empty for the
      server's default.</column>
    <column name="ssl_ciphers">In OpenSSL's format; empty for the server's
      default.</column>
    <column name="external_ids">See above.</column>
  </table>

  <table name="RBAC_Role" title="A role of clients">
    <column name="name">
      What <ref table="Connection" column="role"/> refers to.
    </column>
    <column name="permissions">
      For each table that the role may write, by the table's name, a
      permission.
    </column>
  </table>

  <table name="RBAC_Permission" title="What a role may do with a table">
    <column name="table">Name of the table, for people.</column>
    <column name="authorization">
      The columns that are compared with the client's CN: one of them must be
      equal to it.
    </column>
    <column name="insert_delete">Rows may be inserted and deleted.</column>
    <column name="update">
      The columns that may be changed in existing rows.  Never one of <ref
      column="authorization"/>.
    </column>
  </table>
</database>
