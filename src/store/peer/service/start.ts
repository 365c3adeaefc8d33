/**
 * Puts a peer together: storage, identity, network, protocol, driver; and starts it.
 *
 * A *run* is the peer's components on one open storage (`store/engine/driver/run.ts`).
 * `lifecycle.ts` supervises the runs after the start. A *member* stores a share of the keys, and
 * needs the lazily loaded `MemberCode`. A *client* only makes requests. A *founder* has created its
 * group, and so has nothing to download.
 */
import { contextSeal } from '../../../dynamo/core/versions/context-token.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Identity } from '../../../dynamo/ports/identity.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'
import type { ProtocolEvent } from '../../../dynamo/protocol/machine/effect.ts'
import type { ClusterConfiguration } from '../../../dynamo/protocol/membership/hello.ts'
import { TicketHolder } from '../../engine/access/ticket-holder.ts'
import { TicketSources } from '../../engine/access/ticket-sources.ts'
import type { PeerOptions } from '../../api/options.ts'
import { nothingLeft } from '../../sync/device/forget.ts'
import type { Handover } from '../../mailbox/member/handover.ts'
import { MailboxStart } from './mailbox-start.ts'
import { ClosedTabs } from './closed-tabs.ts'
import { Calls } from '../../engine/driver/calls.ts'
import { counters } from '../../engine/runtime/counters.ts'
import { Driver } from '../../engine/driver/driver.ts'
import { clientRole } from '../../engine/driver/forwarding/client-role.ts'
import { Connectivity, meetsAtRelays } from '../../engine/driver/connectivity.ts'
import { firstCaughtUp, firstMet, firstReadable } from '../../engine/driver/first-contact.ts'
import { withLanPeers } from '../../engine/driver/lan.ts'
import { noSeal, type HelloSeal } from '../../engine/driver/plain-hello.ts'
import { handlers } from '../../engine/driver/network-handlers.ts'
import { cacheLimit } from '../../sync/local/cache-limit.ts'
import { CachedCopies } from '../../sync/local/cached-copies.ts'
import { LocalView } from '../../sync/local/local-view.ts'
import { Outbox } from '../../sync/outbox/outbox.ts'
import { Lifecycle, type Started } from './lifecycle.ts'
import { checkPeerOptions, type CheckedPeerOptions } from '../../engine/input/options.ts'
import { addressCheck, sortAddresses } from '../../engine/input/usable-addresses.ts'
import { PeerEventEmitter } from '../../engine/driver/peer-events.ts'
import { prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { ClientPeer } from '../../../dynamo/protocol/roles/client-peer.ts'
import type { MemberCode, PeerPlatform } from './member-code.ts'
import type { Kind, Starting } from './member-kind.ts'
import { Reads } from '../../sync/requests/reads.ts'
import { rememberedJoin, remembersJoin } from '../../engine/disk/remembered-join.ts'
import { rateLimitedLogger } from '../../engine/runtime/rate-limited-logger.ts'
import {
  forgetCluster,
  hasCopies,
  loadStorageState,
  someRows,
  type RememberedPeer,
  type StorageState
} from '../../engine/disk/storage-state.ts'
import { createNetwork, createRingPeer, sealOf } from '../../engine/driver/assembly.ts'
import { Protocol } from '../../engine/driver/protocol.ts'
import { reporter, type Watchers } from '../../engine/driver/reporter.ts'
import { isPassive, type Run } from '../../engine/driver/run.ts'
import { within } from '../../support/wait.ts'
import { describer } from '../../engine/cluster/status.ts'
import { DirectLink } from './direct-link.ts'
import type { ReplicaUpkeep } from './replica-upkeep.ts'
import { withShare } from '../../engine/disk/reserve-share.ts'
import { startsFrozen } from '../../support/starts-frozen.ts'
import type { ContextSeal } from '../../../dynamo/core/versions/context-seal.ts'
import { noNetwork } from '../../engine/driver/no-network.ts'

/** How long startup waits for the key count. */
const indexWaitMs = 100

interface StartContext {
  /**
   * True if the peer ran in another tab until now. The app's calls are waiting already, so the
   * start does not wait for contact with other peers.
   */
  readonly isTakeover?: boolean
  /** The id of the tab that runs the peer for all tabs. */
  readonly tabId?: string
  /**
   * Called for each step of a long start, so that the calls that wait for the start do not time
   * out.
   */
  readonly advanced?: () => void
  /**
   * On its first visit to a group, a page does not wait for this code. It makes an identity, and
   * downloads the group's mailbox. The peer takes both over from here.
   */
  readonly handover?: Handover | undefined
}

/**
 * Starts a peer on `platform`, and returns its `EngineLink`. With addresses to join by, a peer that
 * is new to the cluster waits until it can answer a first read, for `timeoutMs` at most: without an
 * answer it starts isolated, and joins when it can. A refused peer without data of its own does not
 * start.
 *
 * @throws `ERR_OPTIONS` and related codes for bad options; `ERR_STORE_*`, `ERR_IO`, `ERR_IDB_*`
 * when the storage cannot be opened; `ERR_LISTEN` when an address cannot be listened on;
 * `ERR_NOT_ADMITTED` and related codes when it is new and nobody lets it in
 */
export async function startPeer(
  platform: PeerPlatform,
  options: unknown,
  context: StartContext = {}
): Promise<DirectLink> {
  const peer = await startLifecycle(platform, options, context)
  // Nobody has the peer yet, so only a broken invariant or another user's ticket can have stopped it.
  const broken = peer.stopReason.live.snapshot()
  if (broken === undefined) return new DirectLink(peer)
  await peer.stop()
  throw broken
}

/**
 * Starts the first run, and the lifecycle that supervises it.
 *
 * Where each tab has a database of its own, this also starts the *peer of a closed tab*: a
 * temporary peer that sends the writes which that tab has left. Only such a peer is given
 * `sharedTickets`, the open tabs' sources of tickets.
 */
async function startLifecycle(
  platform: PeerPlatform,
  options: unknown,
  { isTakeover = false, tabId, advanced, handover }: StartContext,
  sharedTickets?: TicketSources
): Promise<Lifecycle> {
  const given = checkPeerOptions(platform, options, addressCheck(platform))
  const checked = { ...given, logger: rateLimitedLogger(given.logger, platform.clock) }
  const storage =
    typeof checked.storage === 'string'
      ? platform.storage(checked.storage, checked.storageBytesMax)
      : checked.storage
  const issuers = Promise.all(
    checked.secrets.map(secret => platform.clusterKey(secret, checked.cluster))
  )
  const ticketSources = sharedTickets ?? new TicketSources(checked.ticket, tabId)
  const longLived: LongLivedDependencies = {
    metrics: counters(),
    events: new PeerEventEmitter(),
    watchers: new Map(),
    issuers,
    added: [],
    ticketSources,
    isTakeover,
    named: { ...(options as PeerOptions) },
    isFrozen: startsFrozen in (options as object),
    advanced
  }
  let started = await startRun(platform, checked, storage, { ...longLived, handover })
  // This is done only for the first run. If a founder's storage is emptied later, the next run has
  // to download the group's data like any other member.
  if (checked.founder) started.run.protocol.founded()
  const { connectivity, tickets } = started.run
  // When the page closes, the peer sends what it has held back, and tells the others that it is
  // going. `forgetGoodbye` removes that listener.
  const forgetGoodbye = platform.onGoodbye(() => {
    started.run.protocol.flushDeferredCopies()
    started.run.network.goodbye()
  })
  const { otherTabs } = platform
  // `ClosedTabs` starts a temporary peer on the database of each closed tab.
  const closedTabs =
    otherTabs &&
    new ClosedTabs(otherTabs, more =>
      startLifecycle(
        { ...otherTabs.platform(), loadMemberCode: platform.loadMemberCode },
        { ...(options as PeerOptions), ...more },
        {},
        ticketSources
      )
    )
  const peer: Lifecycle = new Lifecycle(started, {
    ticketSources,
    restart: async remembered => {
      started = await startRun(
        platform,
        checked,
        storage,
        { ...longLived, added: started.run.connectivity.added },
        remembered
      )
      started.run.connectivity.started()
      return started
    },
    withClosedTabs: use => closedTabs?.reopened(peer, use) ?? use(nothingLeft),
    ended: forgetGoodbye
  })
  closedTabs?.send(peer)
  // After a takeover, calls are waiting already. A closed tab's peer has no first read to prepare.
  const isOfClosedTab = sharedTickets !== undefined
  if (isTakeover || isOfClosedTab) {
    connectivity.started()
    return peer
  }
  await started.indexed
  // A newcomer waits for its first contact, while a returning device can serve its local copies at
  // once. A newcomer is a peer that has met no member yet, and has addresses to join by. A peer
  // that has no ticket yet is not treated as a newcomer, since nobody would admit it during the
  // wait.
  const isNewcomer =
    !started.hasMetOthers && started.run.options.join.length > 0 && tickets?.isAwaited !== true
  if (!checked.founder) await firstContact(started, isNewcomer)
  // The storage may have been lost and reopened meanwhile, so `started` may be another run now.
  const { refusal } = started.run.connectivity
  // The start fails only for a newcomer that was refused, and has neither unsent writes nor copies.
  // The cause may be a mistyped cluster name. So `forgetCluster` unties the storage from this
  // cluster, and the next start may name another.
  const isRefusedNewcomer = isNewcomer && refusal !== undefined
  if (
    !isRefusedNewcomer ||
    started.outbox.entries.undelivered().length > 0 ||
    (await someRows(storage, prefixes.row)) > 0
  ) {
    connectivity.started()
    return peer
  }
  try {
    await forgetCluster(storage)
  } finally {
    await peer.stop()
  }
  throw new StoreError(refusal.code, refusal.message, { details: { peer: refusal.peer } })
}

/**
 * Waits, for a bounded time, for the members that this peer's first read needs. There are three
 * cases (`store/engine/driver/first-contact.ts`):
 *
 * - A new and empty member of a group waits for the copies of the others, and for the mailbox.
 * - A newcomer to a cluster with servers waits until it reaches enough owners.
 * - A peer that was the only owner waits to hear whether others have joined meanwhile.
 *
 * A page shows what it has and catches up later, but a script reads once. So a script also waits
 * for what an earlier run has left unfinished: its group's first sync, or the transfer of its replica.
 */
async function firstContact(
  { run, hasMetOthers, mailboxes, memberCode }: Started,
  isNewcomer: boolean
): Promise<void> {
  const { protocol, options } = run
  if (protocol.isFullReplica || meetsAtRelays(options)) {
    if ((!hasMetOthers && protocol.keys === 0) || (options.isScript && protocol.isPartlySynced))
      await Promise.all([firstCaughtUp(run), mailboxes?.firstDownloaded(options.timeoutMs)])
    // An empty step lets a newcomer find that her wait is over, before the app's first read.
    if (protocol.isNewcomer) run.driver.step(() => undefined)
    return
  }
  const untilMs = run.clock.monotonicMs() + options.timeoutMs
  if (isNewcomer) await firstReadable(run)
  else if (options.join.length > 0 && protocol.isOnlyOwner) await firstMet(run)
  if (options.isScript) await memberCode?.firstTransferred(run, untilMs)
}

/**
 * Opens the storage and starts a peer on it. `remembered` is the in-memory state of a peer that
 * lost its storage.
 */
async function startRun(
  platform: PeerPlatform,
  options: CheckedPeerOptions,
  storage: Storage,
  longLived: LongLivedDependencies,
  remembered?: RememberedPeer
): Promise<Started> {
  await storage.open(options.logger)
  longLived.advanced?.()
  const { repaired } = storage.status()
  if (repaired !== undefined) options.logger.warn('the storage was repaired', { repaired })
  try {
    return await startOn(platform, options, storage, longLived, remembered)
  } catch (error) {
    // Report the original error, not a failure to close.
    await storage.close().catch(() => undefined)
    throw error
  }
}

/** The parts of a peer that survive the loss of its storage. */
interface LongLivedDependencies extends Pick<Run, 'metrics' | 'events'> {
  readonly watchers: Watchers
  /**
   * The key pairs that are derived from the cluster's secrets, and sign its tickets. That of the
   * newest secret comes first. A cluster without a secret has none.
   */
  readonly issuers: Promise<readonly Identity[]>
  /** The addresses given to `join()`. */
  readonly added: readonly string[]
  readonly ticketSources: TicketSources
  readonly isTakeover: boolean
  /** The options as the program has given them, without defaults. */
  readonly named: PeerOptions
  readonly isFrozen: boolean
  readonly advanced: StartContext['advanced']
  /** Only for the first run. */
  readonly handover?: StartContext['handover']
}

/**
 * Replaces `MemberCode` for a client. A `helloSeal` encrypts the first message of a connection with
 * the cluster's secret. Clients exist only in a cluster with an authority, which admits peers by
 * tickets and has no secret. So a client seals nothing.
 */
const clientCode = { Role: ClientPeer, helloSeal: (): HelloSeal => noSeal }

function roleCodeOf(
  member: MemberCode | undefined
): typeof clientCode | (MemberCode & { readonly Role: MemberCode['MemberPeer'] }) {
  return member === undefined ? clientCode : { ...member, Role: member.MemberPeer }
}

/**
 * Builds all parts of one run on an open storage, and starts them. Several parts call each other,
 * so some callbacks here use constants that are declared further down.
 */
async function startOn(
  platform: PeerPlatform,
  given: CheckedPeerOptions,
  storage: Storage,
  longLived: LongLivedDependencies,
  remembered: RememberedPeer | undefined
): Promise<Started> {
  const { metrics, events, watchers, added } = longLived
  const mailboxes = new MailboxStart(longLived.handover)
  const { cluster, partitions, replicas, logger, authorities } = given
  const hasAuthority = authorities.length > 0
  // Step 1: read the stored state and the ticket, which decide the peer's role.
  const issuers = await longLived.issuers
  const configuration: ClusterConfiguration = {
    cluster,
    partitions,
    replicas,
    hasAuthority,
    keys: [...authorities, ...issuers.map(({ peerId }) => peerId)]
  }
  const { inspection } = platform
  const formerSeals = await relabelIfKept(platform, storage, configuration, given)
  const stored = await loadStorageState(storage, configuration, platform.random, {
    loadDerivedRows: async () => (await platform.loadMemberCode()).derivedRowsOf,
    remembered,
    identity: mailboxes.identity,
    recordOf: inspection?.recordOf,
    issuers,
    mayBeUnguarded: !given.isLocalOnly,
    advanced: longLived.advanced,
    logger
  })
  const { peerId } = platform.identity(stored.seed)
  const tickets = hasAuthority
    ? new TicketHolder(platform, given, storage, peerId, longLived.ticketSources)
    : undefined
  if (tickets !== undefined) await tickets.load(longLived.isTakeover)
  const isClient = tickets?.isClient === true
  const access = networkAccessOf(platform, given, stored, longLived)
  const memberCode = await memberCodeIfNeeded(platform, storage, stored, isClient)
  const { options: ofKind, state } = await kindOf(
    isClient,
    memberCode,
    { options: given, state: stored },
    { ...longLived, storage, peerId }
  )
  const options = access.hasLan ? await withLanPeers(platform, ofKind, state, issuers) : ofKind
  // Step 2: build the protocol, the network, and the driver between them.
  const role = roleCodeOf(memberCode)
  const firstTicket = tickets?.held
  const ringPeer = createRingPeer(
    { platform, ...role },
    options,
    configuration,
    state,
    issuers,
    tickets
  )
  // `nextTask` yields to the event loop, so that the start is not one long task.
  if (platform.nextTask !== undefined) await platform.nextTask()
  const join = await addressesToJoin(platform, options, storage, added)
  const networkRole = isClient || memberCode === undefined ? clientRole : memberCode.memberRole
  const network = createNetwork(
    { platform: access.platform, options, metrics, ringPeer },
    { seed: state.seed, join, clusterKeys: issuers },
    networkRole
  )
  const calls = new Calls({
    clock: platform.clock,
    random: platform.random,
    metrics,
    inFlightMax: platform.defaults.inFlightMax,
    abandon: call => protocol.abandon(call)
  })
  const cache = new CachedCopies(storage, platform.clock, cacheLimit(platform, options))
  // The start waits up to `indexWaitMs` until the stored keys are counted, so that the app can ask
  // for their number at once. A large storage takes longer, and is counted after the start.
  let hasIndexed = (): void => undefined
  const indexed = within(platform.clock, indexWaitMs, done => (hasIndexed = done))
  const report = (event: ProtocolEvent): void => {
    if (event.type === 'reachability') network.reachabilityChanged(event.peer, event.reachable)
    return event.type === 'indexed' ? hasIndexed() : reportToApp(event)
  }
  // These tell the lifecycle that the storage is gone, that an invariant is broken, or that another
  // peer runs with this peer's identity.
  const gone = Promise.withResolvers<StoreError>()
  const broken = Promise.withResolvers<StoreError>()
  void tickets?.userChanged.then(broken.resolve)
  const duplicated = Promise.withResolvers<void>()
  const driver = new Driver({
    peer: ringPeer,
    // A write through this storage evicts cached copies if the disk is full.
    storage: replicaStorageOf(cache.freeingSpace(), memberCode, { platform, options }),
    network,
    clock: platform.clock,
    metrics,
    report,
    // Marks a batch with the share of the storage's reserve that it may use when the disk is full.
    // Without member code, a batch may use all of it.
    withReserve: batch => memberCode?.withReserve(batch, memberCode.policy) ?? withShare(batch),
    // Before the replica drops a copy, the device's cache gets the chance to keep it.
    keep: drop => upkeep?.dropped.keep(drop) ?? Promise.resolve(),
    threw: error => reportInternalError(error, platform, given, events),
    broke: error => {
      outbox.invariants.halt(error)
      broken.resolve(error)
    },
    storageGone: gone.resolve,
    settle: (call, outcome) => calls.settle(call, outcome),
    inspection
  })
  const { clock, random } = platform
  const connectivity = new Connectivity({ ringPeer, network, events, clock, options }, added)
  const protocol = new Protocol(ringPeer, driver, clock.wallMs())
  const run = {
    platform,
    clock,
    random,
    options,
    metrics,
    events,
    storage,
    network,
    ringPeer,
    protocol,
    driver,
    calls,
    connectivity,
    tickets,
    isFrozen: access.isFrozen
  }
  // Step 3: build the device's parts on top of the run.
  const outbox: Outbox = new Outbox(run, cache.freeingSpace())
  const view = new LocalView(run, cache, outbox)
  outbox.view = view
  const upkeep: ReplicaUpkeep | undefined =
    memberCode && new memberCode.ReplicaUpkeep(run, view, watchers)
  const reads = new Reads(run, view, upkeep?.restoreCopy)
  const reportToApp = reporter(run, {
    watchers,
    ofReplica: upkeep?.report,
    describe: describer(run)
  })
  cache.onFailure = error => driver.checkGone(error)
  if (platform.nextTask !== undefined) await platform.nextTask()
  // Step 4: start everything. A failure stops what has started.
  void view.load()
  protocol.start()
  renewTickets(run, firstTicket, outbox, watchers)
  const sealedRun = (): Run => ({ ...run, seal: sealOfRun(cluster, issuers, tickets, formerSeals) })
  try {
    if (mailboxes.hasShownRows)
      await mailboxes.storeShown(sealedRun(), memberCode, longLived.advanced)
    cutIfGated(run)
    await network.start(
      handlers(run, configuration, role.helloSeal(issuers, random), duplicated.resolve)
    )
    await outbox.open(longLived.advanced)
  } catch (error) {
    hasIndexed()
    mailboxes.stop()
    cache.firstScan.release()
    connectivity.stop()
    upkeep?.stop()
    tickets?.stop()
    await network.stop()
    await driver.stop()
    throw error
  }
  connectivity.dialling()
  upkeep?.resume(outbox, state.hasExpiries)
  protocol.announce(network.addresses())
  return {
    ...mailboxes.start(sealedRun(), memberCode),
    view,
    outbox,
    reads,
    watchers,
    memberCode,
    seed: state.seed,
    formerIds: state.formerIds,
    release: () => {
      connectivity.stop()
      cache.firstScan.release()
      tickets?.stop()
      upkeep?.stop()
      mailboxes.stop()
    },
    storageGone: gone.promise,
    broken: broken.promise,
    duplicated: duplicated.promise,
    indexed,
    startedEmpty: emptinessOf(state, remembered),
    hasMetOthers: state.view.size > 1
  }
}

/** Tells the log and the application of an error that the driver has caught. */
function reportInternalError(
  error: StoreError,
  { inspection }: PeerPlatform,
  { logger }: CheckedPeerOptions,
  events: Run['events']
): void {
  inspection?.threw(error)
  logger.warn('something inside dynamesh failed', {
    code: error.code,
    message: error.message,
    stack: error.cause instanceof Error ? error.cause.stack : error.stack
  })
  events.emit('error', { code: error.code, message: error.message, outcome: error.outcome })
}

/**
 * If a group has kept its storage under a new invite link, this gives the storage to that link's
 * cluster. Resolves to the keys that sealed the contexts of former links, so that those contexts
 * are still accepted.
 */
async function relabelIfKept(
  platform: PeerPlatform,
  storage: Storage,
  configuration: ClusterConfiguration,
  { formerLinks: former }: CheckedPeerOptions
): Promise<readonly ContextSeal[]> {
  if (former === undefined) return []
  return (await platform.loadMemberCode()).relabel(storage, configuration, former)
}

/**
 * A group's owner removes a person by replacing the invite link. So a peer must stay offline until
 * it knows that its link is still the newest, or it could sync with somebody who was removed. The
 * option `gate` says when that is known. A peer that has a gate starts with its network cut, and
 * the lifecycle connects it once the gate is open.
 */
function cutIfGated({ options, network }: Pick<Run, 'options' | 'network'>): void {
  if (options.gate !== undefined) network.cut(true)
}

/**
 * A *passive* peer gets a platform without a network, and does not search the LAN. A peer is
 * passive if it is read-only or *frozen*. A frozen peer takes no writes, because its data is being
 * copied out of its storage, as for a move to a new invite link.
 */
function networkAccessOf(
  platform: PeerPlatform,
  options: CheckedPeerOptions,
  state: StorageState,
  longLived: LongLivedDependencies
): { readonly platform: PeerPlatform; readonly hasLan: boolean; readonly isFrozen: boolean } {
  const isFrozen = longLived.isFrozen || state.isFrozen
  return isPassive({ options, isFrozen })
    ? { platform: { ...platform, network: noNetwork }, hasLan: false, isFrozen }
    : { platform, hasLan: options.lan, isFrozen }
}

/** Passes each ticket after the first on to all parts of the peer that depend on it. */
function renewTickets(
  { tickets, protocol, network, events, options }: Omit<Run, 'seal'>,
  firstTicket: TicketHolder['held'],
  outbox: Outbox,
  watchers: Watchers
): void {
  tickets?.startRenewing(firstTicket, {
    renewed: (ticket, readsLess) => {
      protocol.present(ticket)
      network.redial?.()
      outbox.failed.ticketChanged()
      events.emit('ticket:renewed', {})
      // Each watch reads again, and so finds out whether it still may.
      if (readsLess)
        for (const changed of [...watchers.values()].flatMap(each => [...each])) changed()
    },
    failed: ({ message }) => {
      options.logger.warn('the ticket could not be renewed', { message })
      events.emit('ticket:failed', { message })
    }
  })
}

/**
 * Returns the run's *seal*, the key that authenticates the contexts which callers get. In a cluster
 * with tickets, that key comes with the ticket. Otherwise the run also accepts the `former` seals,
 * those of the group's earlier links.
 */
function sealOfRun(
  cluster: string,
  issuers: readonly Identity[],
  tickets: TicketHolder | undefined,
  former: readonly ContextSeal[]
): Run['seal'] {
  if (tickets !== undefined) return contextSeal(cluster, tickets.held?.contextKey)
  const seal = sealOf(cluster, issuers)
  return former.length === 0 ? seal : { ...seal, others: [...(seal.others ?? []), ...former] }
}

/** A client's ticket overrides the options. `member-kind.ts` decides for any other peer. */
async function kindOf(
  isClient: boolean,
  memberCode: MemberCode | undefined,
  stored: Kind,
  starting: Starting
): Promise<Kind> {
  if (!isClient && memberCode !== undefined) return memberCode.memberKind(stored, starting)
  const ofClient = { weight: 0, durable: false, relay: false, listen: [], announce: [] }
  return { ...stored, options: { ...stored.options, ...ofClient } }
}

/**
 * Loads `MemberCode`, unless this peer is a client without stored copies. A client has copies only
 * if it once was a member, or wrote offline with release 0.1.0.
 */
async function memberCodeIfNeeded(
  platform: PeerPlatform,
  storage: Storage,
  state: StorageState,
  isClient: boolean
): Promise<MemberCode | undefined> {
  return isClient && !(await hasCopies(storage, state)) ? undefined : platform.loadMemberCode()
}

async function addressesToJoin(
  platform: PeerPlatform,
  options: CheckedPeerOptions,
  storage: Storage,
  added: readonly string[]
): Promise<readonly string[]> {
  const { usable, problems } = sortAddresses(platform, [...new Set([...options.join, ...added])])
  for (const problem of problems)
    options.logger.warn('an address to join by cannot be used', { problem })
  return remembersJoin(options) ? rememberedJoin(storage, usable) : usable
}

/**
 * Says why the run starts with an empty storage: the peer is `new`, or its storage was `emptied`
 * while it ran.
 */
function emptinessOf(
  { isNew }: StorageState,
  remembered: RememberedPeer | undefined
): Started['startedEmpty'] {
  if (!isNew) return undefined
  return remembered === undefined ? 'new' : 'emptied'
}

function replicaStorageOf(
  storage: Storage,
  memberCode: MemberCode | undefined,
  run: Pick<Run, 'platform' | 'options'>
): Storage {
  return memberCode?.clearingIndexes(storage, run) ?? storage
}
