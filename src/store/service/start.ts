/** Puts a peer together: storage, identity, network, protocol, driver; and starts it. */
import { toHex } from '../../core/bytes.ts'
import { contextSeal, type ContextSeal } from '../../core/versions/context-token.ts'
import type { StoreError } from '../../core/errors.ts'
import type { PeerId, ReplicaId } from '../../core/identifiers.ts'
import { isGone, isPassing, type MemberRecord } from '../../core/members/member-record.ts'
import { prng } from '../../core/prng.ts'
import { RecentMap } from '../../core/recent-map.ts'
import { membersMax, partBytesMaxDefault } from '../../core/limits.ts'
import type { Identity } from '../../ports/identity.ts'
import type { Storage } from '../../ports/storage.ts'
import type { ProtocolEvent } from '../../protocol/machine/effect.ts'
import type { ClusterConfiguration } from '../../protocol/membership/hello.ts'
import { mintingIdOf } from '../../protocol/membership/minting-id.ts'
import { startOfRun } from '../../protocol/membership/settling.ts'
import type { MoveProgress } from '../../protocol/machine/move-progress.ts'
import { watchNamesOf } from '../../protocol/requests/watch-server.ts'
import { RingPeer, type RingPeerOptions } from '../../protocol/ring-peer.ts'
import { TicketHolder } from '../access/ticket-holder.ts'
import type { Peer } from '../api/peer.ts'
import { Calls } from '../engine/calls.ts'
import { counters } from '../runtime/counters.ts'
import { Driver } from '../engine/driver.ts'
import { Expiry } from '../engine/expiry.ts'
import { expiryMark } from '../../protocol/replica/tombstone-index.ts'
import { Connectivity } from '../engine/connectivity.ts'
import { notAdmitted } from '../engine/refusals.ts'
import { helloSeal } from '../engine/hello-seal.ts'
import { handlers, type HandlerParts } from '../engine/network-handlers.ts'
import { KeptCopies } from '../local/kept-copies.ts'
import { LocalPeer, type LocalPeerParts } from './lifecycle.ts'
import { checkPeerOptions, sortAddresses, type CheckedPeerOptions } from '../input/options.ts'
import { PeerEventEmitter } from '../engine/peer-events.ts'
import { prefixes } from '../../protocol/machine/storage-layout.ts'
import { memberOf, ringInfo } from '../cluster/peer-view.ts'
import type { Inspection, Platform } from '../runtime/platform.ts'
import { Reads } from '../requests/reads.ts'
import { rememberedJoin, remembersJoin } from '../disk/remembered-join.ts'
import { sparingLogger } from '../runtime/sparing-logger.ts'
import { SpaceReclaimer } from '../disk/space-reclaimer.ts'
import { utf8 } from '../runtime/text.ts'
import { forgetCluster, loadStorageState, ownTicket, someRows, type RememberedPeer, type StorageState } from '../disk/storage-state.ts'
import { misconductOf } from '../cluster/misconduct.ts'

/** How long startup waits for the key count. */
const indexWaitMs = 100

/**
 * Creates a peer on `platform` and starts it. With addresses to join by, a peer that is new to the cluster waits until it can answer a
 * first read, for `timeoutMs` at most: without an answer it starts isolated, and joins when it can. A refused peer without data of its own
 * does not start.
 *
 * @throws `ERR_OPTIONS` and related codes for bad options; `ERR_STORE_*`, `ERR_IO`, `ERR_IDB_*` when the storage cannot be opened;
 * `ERR_LISTEN` when an address cannot be listened on; `ERR_NOT_ADMITTED` and related codes when it is new and nobody lets it in
 */
export async function createPeerOn(platform: Platform, options: unknown, { waitsForOthers = true } = {}): Promise<Peer> {
  const given = checkPeerOptions(platform, options)
  const checked = { ...given, logger: sparingLogger(given.logger, platform.clock) }
  const storage = typeof checked.storage === 'string' ? platform.storage(checked.storage, checked.storageBytesMax) : checked.storage
  const issuers = Promise.all(checked.secrets.map(secret => platform.clusterKey(secret, checked.cluster)))
  const lasting: LastingParts = { metrics: counters(), events: new PeerEventEmitter(), watchers: new Map(), issuers, added: [] }
  let run = await startRun(platform, checked, storage, lasting)
  const forgetGoodbye = platform.onGoodbye(() => {
    run.driver.step(() => run.ringPeer.spares.releaseAll())
    run.network.goodbye()
  })
  const peer = new LocalPeer(run, {
    restart: async remembered => {
      run = await startRun(platform, checked, storage, { ...lasting, added: run.connectivity.added }, remembered)
      run.connectivity.started()
      return run
    },
    ended: forgetGoodbye
  })
  if (!waitsForOthers) {
    run.connectivity.started()
    return peer
  }
  await run.indexed
  // A returning device can serve its local copies at once.
  const isNewcomer = !run.hasMetOthers && checked.join.length > 0 && run.tickets?.isAwaited !== true
  if (isNewcomer) await run.connectivity.firstReadable()
  else if (checked.join.length > 0 && run.ringPeer.ring().members.every(({ peerId }) => peerId === run.ringPeer.self))
    await run.connectivity.firstMet()
  const { refusal } = run.connectivity
  if (!isNewcomer || refusal === undefined || (await someRows(storage, prefixes.row)) > 0) {
    run.connectivity.started()
    return peer
  }
  try {
    await forgetCluster(storage)
  } finally {
    await peer.stop()
  }
  throw notAdmitted(refusal)
}

/** Opens the storage and starts a peer on it. `remembered` is the in-memory state of a peer that lost its storage. */
async function startRun(
  platform: Platform,
  options: CheckedPeerOptions,
  storage: Storage,
  lasting: LastingParts,
  remembered?: RememberedPeer
): Promise<PeerRun> {
  await storage.open(options.logger)
  const { repaired } = storage.status()
  if (repaired !== undefined) options.logger.warn('the storage was repaired', { repaired })
  try {
    return await startOn(platform, options, storage, lasting, remembered)
  } catch (error) {
    // Report the original error, not a failure to close.
    await storage.close().catch(() => undefined)
    throw error
  }
}

/** The parts of a peer that survive the loss of its storage. */
interface LastingParts extends Pick<LocalPeerParts, 'metrics' | 'events' | 'watchers'> {
  /** The cluster's keys, the new one first; none without a secret. */
  readonly issuers: Promise<readonly Identity[]>
  /** The addresses given to `join()`. */
  readonly added: readonly string[]
}

/** A peer on an open storage, from its start to its end. */
interface PeerRun extends LocalPeerParts {
  /** Resolves when all keys in storage are known; a large store is not waited for. */
  readonly indexed: Promise<void>
  /** True for a storage that knows of other members. */
  readonly hasMetOthers: boolean
}

async function startOn(
  platform: Platform,
  given: CheckedPeerOptions,
  storage: Storage,
  lasting: LastingParts,
  remembered: RememberedPeer | undefined
): Promise<PeerRun> {
  const { metrics, events, watchers, added } = lasting
  const { cluster, partitions, replicas, logger, authorities } = given
  const hasAuthority = authorities.length > 0
  const issuers = await lasting.issuers
  const configuration: ClusterConfiguration = {
    cluster,
    partitions,
    replicas,
    hasAuthority,
    keys: [...authorities, ...issuers.map(({ peerId }) => peerId)]
  }
  const { inspection } = platform
  const state = await loadStorageState(storage, configuration, platform.random, {
    remembered,
    recordOf: inspection?.recordOf,
    issuers,
    mayBeUnguarded: !given.isLocalOnly,
    logger
  })
  const tickets = hasAuthority ? new TicketHolder(platform, given, storage, platform.identity(state.seed).peerId) : undefined
  if (tickets !== undefined) await tickets.load()
  const options = tickets?.isClient === true ? { ...given, weight: 0, durable: false, relay: false, listen: [], announce: [] } : given
  const ringPeer = createRingPeer(platform, options, configuration, state, issuers, tickets)
  ringPeer.inspector = platform.inspector?.(ringPeer)
  inspection?.starts(ringPeer)
  const { usable: join, problems } = sortAddresses(platform, [...new Set([...options.join, ...added])])
  for (const problem of problems) logger.warn('an address to join by cannot be used', { problem })
  const network = platform.network({
    seed: state.seed,
    peerId: ringPeer.self,
    cluster,
    isLocalOnly: options.isLocalOnly,
    listen: options.listen,
    earlier: ringPeer.membership.record?.addresses ?? [],
    announce: options.announce,
    relay: options.relay,
    join: remembersJoin(options) ? await rememberedJoin(storage, join) : join,
    iceServers: options.iceServers,
    logger,
    metrics
  })
  const calls = new Calls({ clock: platform.clock, metrics, abandon: call => ringPeer.abandon(call) })
  const reclaimer = new SpaceReclaimer(storage, platform.clock, () => metrics.count('storage.reclaimed'))
  const kept = new KeptCopies(storage, platform.clock, options.keptBytesMax)
  const index = indexRead(platform)
  const report = (event: ProtocolEvent): void => (event.type === 'indexed' ? index.done() : tell(event))
  const threw = (error: StoreError): void => {
    inspection?.threw(error)
    logger.warn('something inside dynamesh failed', {
      code: error.code,
      message: error.message,
      stack: error.cause instanceof Error ? error.cause.stack : error.stack
    })
    events.emit('error', { code: error.code, message: error.message, outcome: error.outcome })
  }
  const gone = Promise.withResolvers<StoreError>()
  const driver = new Driver({
    peer: ringPeer,
    storage: kept.makingRoom(),
    network,
    clock: platform.clock,
    metrics,
    report,
    threw,
    storageGone: gone.resolve,
    settle: (call, outcome) => calls.settle(call, outcome),
    inspection
  })
  const { clock, random } = platform
  const connectivity = new Connectivity({ ringPeer, network, events, clock, options }, added)
  const reads = new Reads({ ringPeer, driver, calls, metrics, clock, storage, kept, connectivity, options, tickets })
  const expiry = new Expiry({ ringPeer, driver, calls, clock, storage, options, random })
  const tell = reporter({ ringPeer, network, events, metrics, watchers, options, reclaimer, reads, expiry })
  kept.onFailure = error => driver.checkGone(error)
  void kept.load()
  driver.step(() => ringPeer.start())
  tickets?.keep({
    renewed: ticket => {
      driver.step(() => ringPeer.gate.present(ticket))
      network.redial?.()
    },
    failed: ({ message }) => {
      logger.warn('the ticket could not be renewed', { message })
      events.emit('ticket:failed', { message })
    }
  })
  try {
    const seal = helloSeal(issuers, platform.random)
    await network.start(
      handlers({ platform, configuration, ringPeer, network, driver, events, metrics, options, connectivity, seal, tickets })
    )
  } catch (error) {
    index.done()
    expiry.stop()
    tickets?.stop()
    await network.stop()
    await driver.stop()
    throw error
  }
  connectivity.dialling()
  if (state.hasExpiries) expiry.resume()
  driver.step(() => ringPeer.membership.setAddresses(network.addresses()))
  return {
    ...lasting,
    platform,
    options,
    seed: state.seed,
    ringPeer,
    driver,
    network,
    storage,
    kept,
    reads,
    connectivity,
    calls,
    tickets,
    seal: hasAuthority ? contextSeal(cluster, tickets?.held?.contextKey) : sealOf(cluster, issuers),
    clock,
    random,
    release: () => {
      reclaimer.stop()
      tickets?.stop()
      expiry.stop()
    },
    storageGone: gone.promise,
    indexed: index.read,
    startedEmpty: emptinessOf(state, remembered),
    hasMetOthers: state.view.size > 1
  }
}

/** Resolves when all keys in storage are known, so that a new peer says how many it holds; a large store is not waited for. */
function indexRead(platform: Platform): { readonly read: Promise<void>; done(): void } {
  let done: () => void = () => undefined
  const read = new Promise<void>(resolve => {
    const cancel = platform.clock.schedule(indexWaitMs, resolve)
    done = () => {
      cancel()
      resolve()
    }
  })
  return { read, done }
}

function emptinessOf({ isNew }: StorageState, remembered: RememberedPeer | undefined): LocalPeerParts['startedEmpty'] {
  if (!isNew) return undefined
  return remembered === undefined ? 'new' : 'emptied'
}

function createRingPeer(
  platform: Platform,
  options: CheckedPeerOptions,
  configuration: ClusterConfiguration,
  state: StorageState,
  issuers: readonly Identity[],
  tickets: TicketHolder | undefined
): RingPeer {
  const identity = platform.identity(state.seed)
  const isClient = tickets?.isClient === true
  const ticket = tickets?.held?.ticket ?? ownTicket(configuration.cluster, identity.peerId, issuers)
  const { weight, durable, zone, keysMax, evictAfterMs, tombstoneGraceMs } = options
  const own = state.view.get(identity.peerId)
  // A peer that is new, or was not up when it stopped, lacks its keys. Known members or `join` peers may have them.
  const othersAreThere = state.view
    .all()
    .some(({ peerId, status, weight: share }) => peerId !== identity.peerId && share > 0 && !isGone(status))
  const hasOthers = options.join.length > 0 || othersAreThere
  // No view has a client's records, so each of its runs is a first one.
  const start = startOfRun(isClient ? undefined : own, { weight, durable, settleMs: isClient ? 0 : options.settleMs }, hasOthers)
  const mustJoin = (state.isNew || own?.status !== 'up' || (own.weight === 0 && start.weight > 0)) && hasOthers
  return new RingPeer({
    configuration,
    signer: { ...identity, ...(ticket === undefined ? {} : { ticket }) },
    verifier: platform.verifier,
    random: prng(toHex(platform.random.bytes(16))),
    own: {
      ...start,
      status: mustJoin ? 'joining' : 'up',
      durable,
      zone,
      replica: state.replica
    },
    mintingId: mintingIdOf(state.mintingId, own, platform.clock.wallMs(), toHex(platform.random.bytes(8)) as ReplicaId),
    view: state.view,
    epochLease: state.epochLease,
    settledRing: state.settledRing,
    hintRows: state.hintRows,
    revocationRows: state.revocationRows,
    isClient,
    damagedRows: state.damagedRows,
    sums: state.sums,
    fixedRows: [...state.fixedRows, expiryMark],
    keysMax,
    neighboursMax: platform.defaults.neighboursMax ?? membersMax,
    partBytesMax: platform.defaults.partBytesMax ?? partBytesMaxDefault,
    evictAfterMs,
    settling: { weight, settleMs: options.settleMs },
    tombstoneGraceMs,
    absenceRows: state.absenceRows,
    ...sharedWork(platform.inspection)
  })
}

/** Contexts are sealed with the oldest secret, which all peers know. During a rotation the other secrets are accepted too. */
function sealOf(cluster: string, issuers: readonly Identity[]): ContextSeal {
  const seals = issuers.map(issuer => contextSeal(cluster, issuer.sign(utf8('dynamesh contexts'))))
  const oldest = seals.at(-1)
  return oldest === undefined ? contextSeal(cluster) : { ...oldest, others: seals.slice(0, -1) }
}

function sharedWork(inspection: Inspection | undefined): Pick<RingPeerOptions, 'ringOf' | 'recordOf'> {
  const { ringOf, recordOf } = inspection ?? {}
  return { ...(ringOf === undefined ? {} : { ringOf }), ...(recordOf === undefined ? {} : { recordOf }) }
}

interface ReporterParts extends Pick<HandlerParts, 'ringPeer' | 'network' | 'events' | 'metrics' | 'options'> {
  readonly watchers: Map<string, Set<() => void>>
  readonly reclaimer: SpaceReclaimer
  readonly reads: Reads
  readonly expiry: Expiry
}

const unheard = 'No member confirmed that this peer left: members that wait for it are blocked until it is evicted (dynamesh evict).'

/** Turns the protocol's news into events, metrics and log lines. */
function reporter({
  ringPeer,
  network,
  events,
  metrics,
  watchers,
  options,
  reclaimer,
  reads,
  expiry
}: ReporterParts): (event: ProtocolEvent) => void {
  // Bounded, because clients keep coming and going. At worst, a forgotten status is reported twice.
  const statuses = new RecentMap<PeerId, string>(membersMax)
  type MemberEvent = `member:${MemberRecord['status'] | 'suspect' | 'reachable'}`
  // Build the event only if it has a listener: there may be thousands of members.
  const emitMember = (name: MemberEvent, peer: PeerId): void => {
    const info = events.hears(name) || events.hears('members:changed') ? memberOf(ringPeer, peer, network.connections()) : undefined
    if (info === undefined) return
    events.emit(name, info)
    events.emit('members:changed', info)
  }
  const isPassingBy = (): boolean => ringPeer.membership.record !== undefined && isPassing(ringPeer.membership.record)
  let hasLeft = false
  const memberChanged = (peer: PeerId): void => {
    const status = ringPeer.view.get(peer)?.status
    if (status === undefined || statuses.get(peer) === status || (peer === ringPeer.self && status === 'left' && !hasLeft)) return
    statuses.set(peer, status)
    emitMember(`member:${status}`, peer)
  }
  const rolledBack = (): void => {
    const message =
      'This storage is older than what others know of this peer (restored from a backup, or copied): it goes on under a new replica id.'
    options.logger.warn(message)
    events.emit('error', { code: 'ERR_STORE_ROLLED_BACK', message, outcome: 'none' })
  }
  const tellWatchers = (name: string): void => {
    for (const changed of watchers.get(name) ?? []) changed()
  }
  const keyChanged = (key: Uint8Array): void => {
    if (watchers.size > 0) watchNamesOf(key).forEach(tellWatchers)
    if (events.hears('key:changed')) events.emit('key:changed', { key: key.slice() })
  }
  return event => {
    switch (event.type) {
      case 'key-changed':
        reads.stored(event.key)
        expiry.stored(event.record)
        return keyChanged(event.key)
      case 'key-dropped':
        reclaimer.dropped()
        reads.dropped(event.key, event.record)
        return keyChanged(event.key)
      case 'watched-changed':
        return tellWatchers(event.name)
      case 'members-changed':
        return event.peers.forEach(memberChanged)
      case 'members-known':
        return events.emit('members:known', { members: ringPeer.view.size })
      case 'revoked':
        return events.emit('peer:revoked', { peer: event.peer })
      case 'ring-changed':
        metrics.count('ring.changed')
        return events.hears('ring:changed') ? events.emit('ring:changed', ringInfo(ringPeer.ring())) : undefined
      case 'reachability':
        return emitMember(event.reachable ? 'member:reachable' : 'member:suspect', event.peer)
      case 'reply-overdue':
        return metrics.count('reply.overdue')
      case 'hint-stored':
        metrics.count('hint.stored')
        return events.emit('hint:stored', { target: event.target, key: event.key.slice() })
      case 'hint-delivered':
        metrics.count('hint.delivered')
        return events.emit('hint:delivered', { target: event.target, key: event.key.slice() })
      case 'repair-sent':
        metrics.count('repair.sent')
        return events.emit('repair:sent', { target: event.target, key: event.key.slice() })
      case 'key-kept':
        return metrics.count('absence.kept-keys')
      case 'key-discarded':
        return metrics.count('absence.discarded-keys')
      case 'tombstone-reaped':
        return metrics.count('tombstone.reaped')
      case 'difference-found':
        metrics.count('comparison.repaired', event.copies)
        return events.emit('difference:found', { peer: event.peer, partition: event.partition, copies: event.copies })
      case 'storage-failed':
        options.logger.warn('the storage failed', { code: event.code })
        return event.code === 'ERR_QUOTA'
          ? events.emit('storage:full', { message: 'The storage is full: writes are refused until something is deleted.' })
          : undefined
      case 'row-damaged':
        metrics.count('storage.damaged-rows')
        options.logger.warn('a stored row was damaged')
        return events.emit('storage:corrupt', {
          message: 'A stored row was damaged: it is treated as lost and refilled from other owners.'
        })
      case 'misconduct':
        options.logger.warn('a member lies, or floods this peer', { ...misconductOf(event.report) })
        return events.emit('peer:misconduct', misconductOf(event.report))
      case 'rolled-back':
        return rolledBack()
      case 'progress':
        countMoves(metrics, event.moves)
        return events.emit('moves:progress', event.moves)
      case 'indexed':
        return
      case 'left':
        hasLeft = true
        if (!event.isHeard && ringPeer.ring().members.length > 0 && !isPassingBy()) options.logger.warn(unheard)
        return memberChanged(ringPeer.self)
      case 'counted':
        return metrics.count(event.name)
    }
  }
}

function countMoves(metrics: HandlerParts['metrics'], { give, take }: MoveProgress): void {
  for (const [direction, count] of [
    ['give', give],
    ['take', take]
  ] as const)
    for (const [name, value] of Object.entries(count)) metrics.gauge(`moves.${direction}.${name}`, Number(value))
}
