/**
 * Network callbacks: frames, connections and gossip become steps of the peer's state machine
 * (`driver.ts`). This file also makes and checks the *hello*, the handshake message by which a peer
 * is admitted. A *greeting* is the content of a valid hello.
 *
 * The *seal* encrypts and decrypts a hello, if the cluster has a secret. The *gate* decides whom
 * this peer lets in. A *forwarded* hello has come through a *gateway*, a server that passes on a
 * client's messages. `duplicated` reports that another process runs with this peer's identity.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { greetedPeersMax } from '../../../dynamo/core/limits.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import type { Admission } from '../../../dynamo/ports/network.ts'
import { refusalMessages } from '../../../dynamo/protocol/access/gate.ts'
import {
  encodeHello,
  validateHello,
  membersFor,
  type ClusterConfiguration,
  type Greeting,
  type Refusal
} from '../../../dynamo/protocol/membership/hello.ts'
import type { PeerHandlers } from './forwarding/role.ts'
import type { HelloSeal } from './plain-hello.ts'
import type { Run } from './run.ts'

/** The handlers of one run of a peer. */
export function handlers(
  run: Omit<Run, 'seal'>,
  configuration: ClusterConfiguration,
  seal: HelloSeal,
  duplicated: () => void
): PeerHandlers {
  const {
    platform,
    ringPeer,
    protocol,
    network,
    driver,
    events,
    metrics,
    options,
    connectivity,
    tickets
  } = run
  // This map has the greeting of each admitted peer, for `connected`. A greeting stays after its
  // connection has opened: two handshakes with one peer may end before either connection is
  // reported, and both need it.
  const greetings = new RecentMap<PeerId, Greeting>(greetedPeersMax)
  /** The peers that have let this run in. */
  const admittedBy = new RecentMap<PeerId | undefined, true>(greetedPeersMax)
  const refusalReasons = new RecentMap<PeerId | undefined, Refusal['reason']>(greetedPeersMax)
  /**
   * The peers for which `connection:opened` was emitted. A session through a gateway gets no such
   * event.
   */
  const reportedConnections = new Set<PeerId>()
  const admit = (peer: PeerId, hello: Uint8Array, isForwarded: boolean): Admission => {
    refusalReasons.take(peer)
    // A client's clock may be far behind, so that valid hellos would seem to come from the future.
    // The time 0 turns off the time checks of `validateHello`. The gate, below, still checks
    // whether the other peer's ticket has expired.
    const nowMs = ringPeer.gate.isClient ? 0 : platform.clock.wallMs()
    const validated = validateHello(
      configuration,
      peer,
      () => seal.open(peer, hello),
      platform.verifier,
      nowMs
    )
    if ('refusal' in validated) return { admit: false, ...validated.refusal }
    const refusal = ringPeer.gate.refusal(
      peer,
      validated.greeting,
      platform.clock.wallMs(),
      isForwarded
    )
    if (refusal !== undefined) {
      refusalReasons.set(peer, refusal.reason)
      return { admit: false, code: refusal.code, message: refusal.message }
    }
    // A hello may bring the sender's list of members, and news of a restore. Only a client uses
    // those, and only if the sender is a server. In all other cases the greeting is stored with an
    // empty list.
    const takesMembers = ringPeer.gate.isClient && validated.greeting.member.durable
    greetings.set(peer, takesMembers ? validated.greeting : { ...validated.greeting, members: [] })
    if (takesMembers) passOnRestore(validated.greeting)
    return { admit: true }
  }
  /**
   * Passes on the news, in a server's hello, that the servers were restored from a backup.
   * `lostSpansMs` has the starts and ends of the spans of time whose writes the restores have lost.
   *
   * Two peers' clocks may differ. So the hello gives those times, and the backup's, as ages ("an
   * hour ago"), which here become times of this peer's clock.
   */
  const passOnRestore = (greeting: Greeting): void => {
    const { restoredAtMs: atMs, backupAgeMs = 0, lostAgesMs = [] } = greeting
    if (atMs === undefined) return
    connectivity.onRestore?.({
      atMs,
      lostSpansMs: lostAgesMs.map(ageMs => platform.clock.wallMs() - ageMs),
      // 0 stands for an unknown time.
      backupAtMs: backupAgeMs && platform.clock.wallMs() - backupAgeMs
    })
  }
  /** The fields of a hello that tell of a restore. The backup's times are sent as ages. */
  const restoreFor = (dialler: Greeting | undefined): Partial<Greeting> => {
    if (connectivity.ownRestore === undefined || dialler === undefined) return {}
    const { atMs, backupAtMs, lostSpansMs = [] } = connectivity.ownRestore
    const ageOf = (timeMs: number): number =>
      Math.max(Math.ceil(platform.clock.wallMs() - timeMs), 1)
    return {
      restoredAtMs: atMs,
      backupAgeMs: backupAtMs && ageOf(backupAtMs),
      lostAgesMs: lostSpansMs.map(ageOf)
    }
  }
  const ownHello = (dialler: PeerId | undefined, isForwarded: boolean): Uint8Array => {
    const member = ringPeer.membership.record
    const time = ringPeer.time
    if (member === undefined)
      throw new StoreError('ERR_INTERNAL', 'The peer was asked for its hello before it started.')
    const greeting = dialler !== undefined && member.durable ? greetings.get(dialler) : undefined
    // A server tells a peer that dials it about the members, and about a restore. A forwarded hello
    // leaves the members out, because the client's gateway has sent them already. It still tells of
    // a restore, which the gateway may not know of.
    const members =
      greeting === undefined || isForwarded ? [] : membersFor(greeting, ringPeer.membership.shared)
    return seal.close(
      ringPeer.self,
      encodeHello(configuration, {
        member,
        timeMs: time.latestMs,
        members,
        ...restoreFor(greeting)
      })
    )
  }
  const refusedByOther: PeerHandlers['refused'] = (peer, { code, message }) => {
    // Say that this peer is Ada, and Ben refuses her because her id is connected to him already.
    // That connection may just be her own, from before a reload. But Ben drops the connections of
    // earlier runs when he admits a new run. So if he has admitted this run before, the other
    // connection cannot be such a leftover, and another process really has Ada's key.
    if (code === 'ERR_DUPLICATE_IDENTITY' && admittedBy.get(peer)) duplicated()
    // A new ticket may let this peer in.
    if (message === refusalMessages.cutOff) tickets?.cutOff()
    else if (code === 'ERR_NOT_ADMITTED') tickets?.onRefused()
  }
  return {
    // In these four handlers, the last argument is `isForwarded`.
    hello: dialler => ownHello(dialler, false),
    helloForwarded: client => ownHello(client, true),
    admit: (peer, hello) => admit(peer, hello, false),
    admitForwarded: (peer, hello) => admit(peer, hello, true),
    heard: peer => driver.step(() => ringPeer.detector.heard(peer)),
    step: step => {
      driver.step(step)
      connectivity.changed()
    },
    frame: (peer, _lane, frame) => driver.frame(peer, frame),
    partMoved: peer =>
      driver.step(() => ringPeer.gate.isMember(peer) && ringPeer.detector.partMoved(peer)),
    connected: peer => {
      admittedBy.set(peer, true)
      connectivity.connected()
      const greeting = greetings.get(peer)
      driver.step(() => ringPeer.connected(peer, greeting))
      const connection = ringPeer.gate.forwarded.has(peer)
        ? undefined
        : network.connections().find(candidate => candidate.peer === peer)
      if (connection === undefined) return
      reportedConnections.add(peer)
      events.emit('connection:opened', connection)
    },
    disconnected: peer => {
      connectivity.disconnected()
      driver.step(() => ringPeer.disconnected(peer))
      if (reportedConnections.delete(peer)) events.emit('connection:closed', { peer })
    },
    duplicated,
    refused: (peer, refusal) => {
      metrics.count('hello.refused')
      if (refusal.by === 'other') refusedByOther(peer, refusal)
      // A *guest* is a peer that has dialled this one. A refused guest usually has a problem of its
      // own, such as a wrong secret. But if the guest is a known member, and this peer has no other
      // connection, the cluster has probably replaced its secret. This peer is then the one that is
      // locked out, and reports that. `connectivity.refused` makes the report, and returns false if
      // the refusal is only transient.
      const isMember = peer !== undefined && ringPeer.view.get(peer) !== undefined
      const mayBeLockedOut = !refusal.isGuest || (isMember && !connectivity.isConnected)
      if (mayBeLockedOut && connectivity.refused(peer, refusal)) return
      const { code, message } = refusal
      // A restore or a change of rights ends tickets on purpose, and their devices fetch new ones.
      if (refusal.by === 'self' && refusalReasons.get(peer) === 'cut off')
        options.logger.info('a device was sent for a new ticket', { peer })
      else options.logger.warn('a peer was refused', { peer, code, message })
      events.emit('peer:refused', { peer, code, message })
    },
    edgeAddresses: peer =>
      peer !== ringPeer.self && ringPeer.isDurable(peer)
        ? (ringPeer.view.get(peer)?.addresses ?? [])
        : [],
    clients: ringPeer.gate.clients,
    isClient: ringPeer.gate.isClient,
    canWait: () => ringPeer.gate.isClient && !connectivity.hasUnsentWork(),
    distant: peer =>
      ringPeer.neighbourhood.isDistant(peer) ? ringPeer.view.get(peer)?.addresses : undefined,
    unreachable: peer => driver.step(() => ringPeer.detector.unreachable(peer)),
    gossip: (peer, bytes) =>
      driver.step(() =>
        ringPeer.gate.isMember(peer) ? ringPeer.member?.gossip.receive(peer, bytes) : 'ignore'
      ) ?? 'ignore',
    addresses: addresses => protocol.announce(addresses)
  }
}
