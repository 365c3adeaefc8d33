/**
 * Builds three components of a starting peer from its options and its stored state: the protocol's
 * state machine (`RingPeer`), the network, and the *seal*, which authenticates the contexts that
 * callers get.
 */
import type { ReplicaPolicy } from '../../extension/policy.ts'
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { contextSeal } from '../../../dynamo/core/versions/context-token.ts'
import type { ContextSeal } from '../../../dynamo/core/versions/context-seal.ts'
import type { PeerId, ReplicaId } from '../../../dynamo/core/identifiers.ts'
import { storesData } from '../../../dynamo/core/members/member-record.ts'
import { isGone } from '../../../dynamo/core/members/member-status.ts'
import { prng } from '../../../dynamo/core/prng.ts'
import {
  gravesBytesMaxDefault,
  membersMax,
  partBytesMaxDefault
} from '../../../dynamo/core/limits.ts'
import type { Identity } from '../../../dynamo/ports/identity.ts'
import type { ClusterConfiguration } from '../../../dynamo/protocol/membership/hello.ts'
import type * as Minting from '../../../dynamo/protocol/membership/left-minting-id.ts'
import { startOfRun } from '../../../dynamo/protocol/membership/start-of-run.ts'
import type { RingPeer, RingPeerOptions } from '../../../dynamo/protocol/ring-peer.ts'
import type { TicketHolder } from '../access/ticket-holder.ts'
import { expiryMark } from '../../../dynamo/protocol/machine/storage-layout.ts'
import type { CheckedPeerOptions } from '../input/options.ts'
import type { Inspection, NetworkSettings, Platform } from '../runtime/platform.ts'
import { utf8 } from '../../support/text.ts'
import { ownTicket, type StorageState } from '../disk/storage-state.ts'
import { ForwardingNetwork } from './forwarding/forwarding-network.ts'
import type { ForwardingDependencies, ForwardingRole } from './forwarding/role.ts'
import { freshIceServers } from './fresh-ice-servers.ts'
import type { Run } from './run.ts'
import { entryPeersOf, meetsAtRelays } from './connectivity.ts'
import { lanClusterOf } from './lan.ts'
import { isFullyReplicated } from '../../../dynamo/core/ring/full-replication.ts'

/** Graves, the remains of reaped tombstones, take at most this share of a limited storage. */
const gravesShareMax = 1 / 8

interface PeerCode {
  readonly platform: Platform
  readonly Role: new (options: RingPeerOptions) => RingPeer
  /**
   * A client has neither `policy` nor `mintingIdOf`: it has no replica, and assigns no versions
   * (*dots*) to writes.
   */
  readonly policy?: ReplicaPolicy
  /** Chooses the *minting id*, the name under which this run's writes appear in vector clocks. */
  readonly mintingIdOf?: typeof Minting.mintingIdOf
}

export function createRingPeer(
  { platform, Role, policy, mintingIdOf = (_row, _last, _wallMs, fresh) => fresh }: PeerCode,
  options: CheckedPeerOptions,
  configuration: ClusterConfiguration,
  state: StorageState,
  issuers: readonly Identity[],
  tickets: TicketHolder | undefined
): RingPeer {
  const identity = platform.identity(state.seed)
  const isClient = tickets?.isClient === true
  const ticket = tickets?.held?.ticket ?? ownTicket(configuration.cluster, identity.peerId, issuers)
  const { weight, keysMax, evictAfterMs, tombstoneGraceMs } = options
  const lastRecord = state.view.get(identity.peerId)
  const start = ownMemberOf(identity.peerId, options, state, isClient)
  const ringPeer = new Role({
    configuration,
    signer: { ...identity, ...(ticket === undefined ? {} : { ticket }) },
    verifier: platform.verifier,
    random: prng(toHex(platform.random.bytes(16))),
    ...(isFullyReplicated(options)
      ? { own: start }
      : withLastPlacement(start, identity.peerId, state, options)),
    mintingId: mintingIdOf(
      mayReuseMintingId(options) ? state.mintingId : undefined,
      lastRecord,
      platform.clock.wallMs(),
      toHex(platform.random.bytes(8)) as ReplicaId
    ),
    view: state.view,
    epochLease: state.epochLease,
    settledRing: state.settledRing,
    hintRows: state.hintRows,
    revocationRows: state.revocationRows,
    cutoffRows: state.cutoffRows,
    isClient,
    damagedRows: state.damagedRows,
    hashes: state.hashes,
    fixedRows: [...state.fixedRows, expiryMark],
    entryPeers: entryPeersOf(options.join),
    meetsAtRelays: meetsAtRelays(options),
    hasMailbox: options.mailbox,
    keysMax,
    isSpareKey: key => policy?.isSpareKey(key) === true,
    writeCheck: options.hooks,
    userLimit: options.hooks,
    // With full replication every write goes to every member, so none is dialled only on demand.
    neighboursMax: isFullyReplicated(options)
      ? membersMax
      : (platform.defaults.neighboursMax ?? membersMax),
    partBytesMax: platform.defaults.partBytesMax ?? partBytesMaxDefault,
    evictAfterMs,
    settling: { weight, settleMs: options.settleMs, isStandby: options.isStandby },
    tombstoneGraceMs,
    contactRow: state.contactRow,
    unreceivedRow: state.unreceivedRow,
    unsharedRow: state.unsharedRow,
    firstSyncRows: state.isNew ? undefined : state.firstSyncRows,
    joinsGroup: !options.founder && (options.invited || options.fromLink),
    gravesBytesMax: Math.min(
      gravesBytesMaxDefault,
      (options.storageBytesMax ?? Number.POSITIVE_INFINITY) * gravesShareMax
    ),
    ...sharedWork(platform.inspection)
  })
  attachObservers(platform, ringPeer)
  return ringPeer
}

/** The member record with which this run begins. */
function ownMemberOf(
  self: PeerId,
  options: CheckedPeerOptions,
  state: StorageState,
  isClient: boolean
): RingPeerOptions['own'] {
  const { weight, durable, zone } = options
  const lastRecord = state.view.get(self)
  const hasOthers = options.join.length > 0 || knowsOwners(state, self)
  const isFullReplica = isFullyReplicated(options) && weight > 0
  // No membership view lists a client, so each of its runs starts as if it were the first.
  const start = startOfRun(
    isClient ? undefined : lastRecord,
    isClient ? { weight, durable, settleMs: 0 } : options,
    hasOthers
  )
  // A peer may lack its keys if it is new, was not up when it stopped, or stored no data until now.
  // It then starts as `joining`, provided that there are others who may have them: known members,
  // or the peers of the option `join`. A full replica is up from its start.
  const beginsToStoreData = lastRecord !== undefined && !storesData(lastRecord) && start.weight > 0
  const lacksKeys = state.isNew || lastRecord?.status !== 'up' || beginsToStoreData
  const mustJoin = lacksKeys && hasOthers
  return {
    ...start,
    status: mustJoin && !isFullReplica ? 'joining' : 'up',
    durable,
    zone,
    replica: state.replica
  }
}

/**
 * A server's *placement* is its weight and its zone. If its options have changed them, and it
 * shares the ring with others, data has to move. So it begins with the placement of its last run
 * (`own`), and moves to the configured one (`placement`) from there
 * (`handoff/placement-change.ts`).
 */
function withLastPlacement(
  own: RingPeerOptions['own'],
  self: PeerId,
  state: StorageState,
  { logger }: CheckedPeerOptions
): Pick<RingPeerOptions, 'own' | 'placement'> {
  const last = state.view.get(self)
  // This concerns only a server that was `up` and stored data when it stopped, and that starts as
  // `up` again.
  const isServing = own.status === 'up' && last?.status === 'up' && storesData(last)
  if (!isServing || !own.durable || !knowsOwners(state, self)) return { own }
  const { weight, zone, former } = last
  if (weight !== own.weight || zone !== own.zone)
    logger.warn(
      `this server had ${placementText(last)}, and starts with ${placementText(own)}, so data will move`
    )
  return { own: { ...own, weight, zone, former }, placement: own }
}

function placementText({ weight, zone }: Pick<RingPeerOptions['own'], 'weight' | 'zone'>): string {
  return `weight ${weight} and ${zone === undefined ? 'no zone' : `zone ${JSON.stringify(zone)}`}`
}

function attachObservers({ inspector, inspection }: Platform, ringPeer: RingPeer): void {
  if (ringPeer.member !== undefined) ringPeer.inspector = inspector?.(ringPeer)
  inspection?.starts(ringPeer)
}

function knowsOwners({ view }: StorageState, self: PeerId): boolean {
  return view
    .all()
    .some(record => record.peerId !== self && storesData(record) && !isGone(record.status))
}

export function createNetwork(
  {
    platform,
    options,
    metrics,
    ringPeer
  }: Pick<Run, 'platform' | 'options' | 'metrics' | 'ringPeer'>,
  { seed, join, clusterKeys }: Pick<NetworkSettings, 'seed' | 'join' | 'clusterKeys'>,
  roleOf: (dependencies: ForwardingDependencies) => ForwardingRole
): ForwardingNetwork {
  const network = platform.network({
    seed,
    peerId: ringPeer.self,
    cluster: options.cluster,
    isLocalOnly: options.isLocalOnly,
    listen: options.listen,
    earlier: ringPeer.membership.record?.addresses ?? [],
    announce: options.announce,
    relay: options.relay,
    join,
    relays: options.relays,
    clusterKeys,
    lan: lanClusterOf(options, clusterKeys),
    proxies: options.proxies,
    iceServers: freshIceServers(options.iceServers, platform.clock, options.logger),
    logger: options.logger,
    metrics
  })
  return new ForwardingNetwork({
    network,
    ringPeer,
    clock: platform.clock,
    random: platform.random,
    roleOf
  })
}

/**
 * Returns the seal that authenticates contexts. `issuers` has one signing key for each of the
 * cluster's secrets, the oldest last. While a new secret replaces an old one, some peers know only
 * the old. So contexts are sealed with the oldest secret, which all peers know, and those of the
 * other secrets are accepted too.
 */
export function sealOf(cluster: string, issuers: readonly Identity[]): ContextSeal {
  const seals = issuers.map(issuer => contextSeal(cluster, issuer.sign(utf8('dynamesh contexts'))))
  const oldest = seals.at(-1)
  return oldest === undefined ? contextSeal(cluster) : { ...oldest, others: seals.slice(0, -1) }
}

/**
 * The caches by which simulated peers share their rings and member records. A real peer has none.
 */
function sharedWork(
  inspection: Inspection | undefined
): Pick<RingPeerOptions, 'ringOf' | 'recordOf'> {
  const { ringOf, recordOf } = inspection ?? {}
  return {
    ...(ringOf === undefined ? {} : { ringOf }),
    ...(recordOf === undefined ? {} : { recordOf })
  }
}

/**
 * False for a browser with full replication, which takes a new minting id for each run. A browser
 * cannot tell that its profile was copied or restored. The copy and the original would then give
 * the same version to two different writes, and one of those writes would be lost.
 */
function mayReuseMintingId(options: CheckedPeerOptions): boolean {
  return options.durable || !isFullyReplicated(options)
}
