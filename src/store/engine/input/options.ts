/**
 * The options of a peer and of its requests: read once, checked once, all problems reported
 * together.
 */
import type { PutCapture } from '../../../dynamo/core/write-check.ts'
import { eventTagOf } from '../../support/event-tag.ts'
import { newHooks, type PeerHooks } from '../../extension/hooks.ts'
import { isStep } from '../../support/write-step.ts'
import { type RequestId, isKeyId, type PeerId } from '../../../dynamo/core/identifiers.ts'
import {
  clusterKeysMax,
  evictAfterMsDefault,
  joinAddressesMax,
  keysMaxDefault,
  nameBytesMax,
  partitionsMax,
  partitionsMin,
  rangeLimitMax,
  replicasMax,
  timeoutMsMax,
  tombstoneGraceMsDefault,
  tombstoneGraceMsMin,
  weightMax
} from '../../../dynamo/core/limits.ts'
import { withoutExactMark } from '../../support/exact-mark.ts'
import { tokenIn } from '../../support/lines.ts'
import type { Logger } from '../../../dynamo/ports/logger.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'
import { currentAuthor, type Author } from '../../extension/write-author.ts'
import { iceServersOption, type IceServersOption } from './ice-servers.ts'
import { proxiesOption } from '../../support/proxies-option.ts'
import { isReadOnlySecret, readOnlyError } from './read-only.ts'
import { relaysOption } from './relays.ts'
import type { TicketSource } from '../../api/access.ts'
import { droppedRelays, type DroppedRelaysOptions } from '../../support/dropped-relays.ts'
import { formerLinks, type FormerLink, type LinkChangeOptions } from '../../support/link-change.ts'
import { madeHere, type MadeHereOptions } from '../../support/made-here.ts'
import { networkGate, type GatedOptions, type NetworkGate } from '../../support/network-gate.ts'
import { consoleLogger } from '../../support/console-logger.ts'
import { OptionReader } from '../../support/option-reader.ts'
import type { Platform } from '../runtime/platform.ts'
import { partBytes } from '../../support/key-input.ts'
import { addressList } from './address-list.ts'
import { meantSecret, secretRefusal } from './secret.ts'
import { kindOf } from '../../support/text.ts'
import type { SupersededWrite } from '../../../dynamo/core/versions/record.ts'
import { inviteClusterOf } from '../../../dynamo/core/members/invite-cluster.ts'
import {
  defaultQuorum,
  isFullyReplicated,
  replicasOfAll
} from '../../../dynamo/core/ring/full-replication.ts'
import { omitsExpiry, type Omission } from '../../support/named-expiry.ts'

/** {@link PeerOptions} with every default filled in. */
export interface CheckedPeerOptions {
  readonly cluster: string
  /** The cluster's name under the group's first invite link. It is empty if that is `cluster`. */
  readonly firstCluster: string
  /**
   * Keeps the peer offline until it knows that its invite link is still the group's newest. Only a
   * group with a roster has it.
   */
  readonly gate: NetworkGate | undefined
  /** Only for a storage that a group has kept from an earlier link. */
  readonly formerLinks: readonly FormerLink[] | undefined
  readonly droppedRelays: readonly string[] | undefined
  /** While one secret replaces another, the first is the new one. */
  readonly secrets: readonly string[]
  /** True for a *viewer*, whose secret is that of a read-only link. */
  readonly isReadOnly: boolean
  readonly authorities: readonly PeerId[]
  readonly ticket: string | TicketSource | undefined
  /**
   * True if the cluster has neither a secret nor an authority, and is not open. Nothing would keep
   * a stranger out, so the peer may use only addresses of this machine.
   */
  readonly isLocalOnly: boolean
  readonly join: readonly string[]
  readonly relays: readonly string[]
  readonly mailbox: boolean
  /** True if the app has not asked for the mailbox, so that a relay without one is no fault. */
  readonly isMailboxOptional: boolean
  readonly founder: boolean
  readonly invited: boolean
  readonly fromLink: boolean
  readonly lan: boolean
  readonly storage: string | Storage
  readonly partitions: number
  readonly replicas: number
  readonly r: number
  readonly w: number
  readonly timeoutMs: number
  readonly retryOnOverload: boolean
  readonly weight: number
  readonly durable: boolean
  readonly zone: string | undefined
  readonly listen: readonly string[]
  readonly announce: readonly string[]
  readonly relay: boolean
  readonly proxies: readonly string[]
  readonly iceServers: IceServersOption
  readonly storageBytesMax: number | undefined
  readonly keysMax: number
  readonly keptBytesMax: number | undefined
  readonly evictAfterMs: number
  readonly settleMs: number
  /** True for a peer that is not durable and names no `weight`. It owns nothing beside N servers. */
  readonly isStandby: boolean
  /** Set for a peer with a folder that may never run again (`script-options.ts`). */
  readonly isScript?: true
  readonly tombstoneGraceMs: number
  readonly logger: Logger
  /** The hooks are among the options so that they last through all runs of the peer. */
  readonly hooks: PeerHooks
}

/** The names that `createPeer` accepts. It refuses any other, and suggests the nearest of these. */
export const PEER_OPTIONS = [
  'cluster',
  'firstCluster',
  'roster',
  'secret',
  'authority',
  'ticket',
  'open',
  'join',
  'relays',
  'replaces',
  'mailbox',
  'founder',
  'invited',
  'fromLink',
  'lan',
  'storage',
  'tabs',
  'partitions',
  'replicas',
  'r',
  'w',
  'timeoutMs',
  'retryOnOverload',
  'weight',
  'durable',
  'zone',
  'listen',
  'announce',
  'relay',
  'proxies',
  'iceServers',
  'storageBytesMax',
  'keysMax',
  'keptBytesMax',
  'evictAfterMs',
  'settleMs',
  'tombstoneGraceMs',
  'logger'
] as const

/**
 * Checks the options of a peer. Only libp2p can parse addresses, and it is loaded with the engine.
 * So only the engine passes `checkAddresses` ({@link addressCheck}).
 *
 * @throws `ERR_OPTIONS`, `ERR_QUORUM_RANGE`, `ERR_TIMEOUT_RANGE`, `ERR_BOOTSTRAP_ADDR` (when no
 * `join` address is usable): the code of the first problem, with all problems in message and
 * details
 */
export function checkPeerOptions(
  { defaults }: Pick<Platform, 'defaults'>,
  options: unknown,
  checkAddresses?: (reader: OptionReader, checked: CheckedPeerOptions) => void
): CheckedPeerOptions {
  const reader = new OptionReader(
    'createPeer options',
    options === undefined ? {} : options,
    PEER_OPTIONS
  )
  if (reader.get('cluster') === undefined)
    reader.problem('ERR_OPTIONS', 'cluster is missing: name the cluster')
  const replicas =
    reader.get('replicas') === 'all' ? replicasOfAll : reader.integer('replicas', 3, 1, replicasMax)
  const isFull = isFullyReplicated({ replicas })
  const quorum = defaultQuorum({ replicas })
  const settleMs = reader.integer('settleMs', defaults.settleMs ?? 0, 0, Number.MAX_SAFE_INTEGER)
  const secrets = secretsOption(reader)
  const isReadOnly = isReadOnlySecret(secrets[0])
  const authority = authorityOptions(reader)
  const isLocalOnly =
    secrets.length + authority.authorities.length === 0 && !reader.boolean('open', false)
  // Other peers should not wait for a peer that loses its data on exit.
  const keepsData = reader.get('storage') !== 'memory'
  const durable = reader.boolean('durable', keepsData && defaults.durable)
  const cluster = reader.text('cluster', 'unnamed', nameBytesMax)
  const fromLink = reader.boolean('fromLink', isReceivedInvite(options, cluster, secrets))
  const given: CheckedPeerOptions = {
    cluster,
    firstCluster: reader.text('firstCluster', '', nameBytesMax),
    gate: (options as GatedOptions | undefined)?.[networkGate],
    formerLinks: (options as LinkChangeOptions | undefined)?.[formerLinks],
    droppedRelays: (options as DroppedRelaysOptions | undefined)?.[droppedRelays],
    secrets,
    isReadOnly,
    ...authority,
    isLocalOnly,
    join: joinOption(reader, 'join'),
    relays: relaysOption(reader, secrets),
    mailbox: reader.boolean('mailbox', false) || isReadOnly,
    isMailboxOptional: reader.get('mailbox') === undefined && !isReadOnly,
    founder: reader.boolean('founder', false),
    // A link with a roster names an owner, whose device has founded the group.
    invited: reader.boolean('invited', fromLink && reader.get('roster') !== undefined),
    fromLink,
    lan: reader.boolean('lan', false),
    storage: storageOption(reader),
    partitions: partitionsOption(reader),
    replicas,
    r: quorumOption(reader, 'r', quorum, replicas),
    w: quorumOption(reader, 'w', quorum, replicas),
    timeoutMs: reader.integer('timeoutMs', 5000, 1, timeoutMsMax, 'ERR_TIMEOUT_RANGE'),
    retryOnOverload: reader.boolean('retryOnOverload', true),
    weight: reader.integer('weight', keepsData ? defaults.weight : 1, 0, weightMax),
    durable,
    zone: zoneOption(reader),
    listen: reader.texts(
      'listen',
      isLocalOnly ? defaults.listenLocally : defaults.listen,
      joinAddressesMax
    ),
    announce: addressesIn(reader, 'announce', reader.texts('announce', [], joinAddressesMax)),
    relay: reader.boolean('relay', defaults.relay),
    proxies: proxiesOption(reader),
    iceServers: iceServersOption(reader),
    storageBytesMax: storageBytesOption(reader, defaults.storageBytesMax),
    keysMax: reader.integer('keysMax', keysMaxDefault, 1, Number.MAX_SAFE_INTEGER),
    keptBytesMax: reader.integer('keptBytesMax', undefined, 0, Number.MAX_SAFE_INTEGER),
    evictAfterMs: reader.integer(
      'evictAfterMs',
      evictAfterMsDefault,
      1000,
      Number.MAX_SAFE_INTEGER
    ),
    settleMs: isFull ? 0 : settleMs,
    isStandby: !isFull && !durable && reader.get('weight') === undefined,
    tombstoneGraceMs: reader.integer(
      'tombstoneGraceMs',
      tombstoneGraceMsDefault,
      tombstoneGraceMsMin,
      Number.MAX_SAFE_INTEGER
    ),
    logger: loggerOption(reader),
    hooks: newHooks()
  }
  const checked = { ...given, mailbox: usesMailbox(given) }
  if (![undefined, 'shared', 'each'].some(known => known === reader.get('tabs')))
    reader.problem('ERR_OPTIONS', "tabs must be 'shared' or 'each'")
  checkMailbox(reader, checked)
  checkAddresses?.(reader, checked)
  reader.finish()
  return checked
}

function canUseMailbox(options: CheckedPeerOptions): boolean {
  const storesAll = isFullyReplicated(options) && options.weight > 0
  return storesAll && options.relays.length > 0 && options.authorities.length === 0
}

/** Only an invite implies a mailbox. Servers that merely meet at a relay leave no data there. */
function usesMailbox(options: CheckedPeerOptions): boolean {
  if (!options.isMailboxOptional) return options.mailbox
  return canUseMailbox(options) && isInvite(options)
}

function isInvite({ cluster, secrets }: Pick<CheckedPeerOptions, 'cluster' | 'secrets'>): boolean {
  return secrets.some(secret => inviteClusterOf(secret) === cluster)
}

/** True for an invite that may be older than this process. A read-only one always is. */
function isReceivedInvite(options: unknown, cluster: string, secrets: readonly string[]): boolean {
  const isMadeHere = (options as MadeHereOptions | undefined)?.[madeHere] === cluster
  return isReadOnlySecret(secrets[0]) || (isInvite({ cluster, secrets }) && !isMadeHere)
}

function checkMailbox(reader: OptionReader, options: CheckedPeerOptions): void {
  if (options.mailbox && !canUseMailbox(options))
    reader.problem(
      'ERR_OPTIONS',
      "mailbox needs relays and replicas: 'all', as an invite has, a weight above 0 and no authority"
    )
}

function quorumOption(
  reader: OptionReader,
  name: 'r' | 'w',
  fallback: number,
  replicas: number
): number {
  return reader.integer(name, fallback, 1, Math.min(replicas, replicasMax), 'ERR_QUORUM_RANGE')
}

function joinOption(reader: OptionReader, name: string): readonly string[] {
  const given = reader.get(name)
  return addressesIn(
    reader,
    name,
    typeof given === 'string' ? [given] : reader.texts(name, [], joinAddressesMax)
  ).map(onOwnOrigin)
}

/** A multiaddr begins with one of these protocols. */
const MULTIADDR =
  /^\/(?:ip[46]|ip6zone|dns[46]?|dnsaddr|p2p|p2p-circuit|webrtc|unix|memory)(?:\/|$)/

/** In a page or a worker, a path such as `/mesh` is a URL of its own origin. */
function onOwnOrigin(address: string): string {
  const origin = (globalThis as { readonly location?: { readonly origin: string } }).location
    ?.origin
  // One leading slash: `//host` names another origin.
  const isPath = /^\/(?!\/)/.test(address) && !MULTIADDR.test(address)
  return isPath && origin?.startsWith('http') === true ? origin + address : address
}

function addressesIn(
  reader: OptionReader,
  name: string,
  texts: readonly string[]
): readonly string[] {
  const addresses = texts.flatMap(addressList)
  if (addresses.length > joinAddressesMax)
    reader.problem('ERR_OPTIONS', `${name} must have at most ${joinAddressesMax} addresses`)
  return addresses.slice(0, joinAddressesMax)
}

function zoneOption(reader: OptionReader): string | undefined {
  const given = reader.get('zone')
  if (given === undefined) return undefined
  return reader.text(
    'zone',
    'unnamed',
    nameBytesMax,
    typeof given === 'string' ? withoutExactMark(given) : given
  )
}

/**
 * Reads `authority` and `ticket`. An error does not quote a wrong `authority`, because the caller
 * may have passed the private key by mistake.
 */
function authorityOptions(
  reader: OptionReader
): Pick<CheckedPeerOptions, 'authorities' | 'ticket'> {
  const given = reader.get('authority')
  const ticket = reader.get('ticket')
  if (given === undefined && ticket === undefined) return { authorities: [], ticket }
  const authorities = (
    typeof given === 'string' ? [given] : reader.texts('authority', [], clusterKeysMax)
  ).map(text => tokenIn(text) as PeerId)
  if (authorities.length === 0 || !authorities.every(isKeyId))
    reader.problem(
      'ERR_OPTIONS',
      'authority must be what authorityOf(key) returns, and never the key itself, with no quotes or other text around it'
    )
  if (typeof ticket !== 'string' && typeof ticket !== 'function')
    reader.problem(
      'ERR_OPTIONS',
      `ticket must be a text or a function that fetches one, got ${kindOf(ticket)}`
    )
  if (reader.get('secret') !== undefined || reader.get('open') === true)
    reader.problem('ERR_OPTIONS', 'a cluster with an authority has no secret and is not open')
  return { authorities, ticket: ticket as string | TicketSource }
}

/** Returns the valid secrets. Invalid ones are reported without being quoted. */
function secretsOption(reader: OptionReader): readonly string[] {
  const given = reader.get('secret')
  if (given === undefined) return []
  const secrets = Array.isArray(given) ? (given as readonly unknown[]) : [given]
  if (secrets.length === 0 || secrets.length > clusterKeysMax)
    reader.problem('ERR_OPTIONS', `secret must be a text, or 1..${clusterKeysMax} of them`)
  for (const secret of secrets) {
    const refusal = secretRefusal(secret)
    if (refusal !== undefined) reader.problem('ERR_SECRET_WEAK', refusal)
  }
  return secrets
    .filter(secret => typeof secret === 'string')
    .slice(0, clusterKeysMax)
    .map(meantSecret)
}

/**
 * The addresses in the argument of `join`.
 *
 * @throws `ERR_OPTIONS` when it is not a text or a list of texts
 */
export function checkJoinList(addresses: unknown): readonly string[] {
  const reader = new OptionReader('join', { addresses: addresses ?? null }, ['addresses'])
  const list = joinOption(reader, 'addresses')
  reader.finish()
  return list
}

/**
 * Identifies a write that a tab has sent to the leader tab. The tab repeats a call whose answer it
 * has missed, and this id keeps the write from being applied twice (`outbox/taken-calls.ts`).
 */
export interface TabCall {
  readonly tab: string
  /** Counts the tab's write calls. */
  readonly number: number
  /** The tab has had the answers to all calls before this one, and repeats none of them. */
  readonly firstOpen: number
  /**
   * True if the call's write replaces, or contains, whatever the tab's earlier calls write to its
   * key.
   */
  readonly overwrites: boolean
  /** True if the tab has sent it before, to this leading tab or to an earlier one. */
  readonly isRepeated: boolean
}

/** Options of one request with every default filled in. */
export interface CheckedRequestOptions {
  readonly r: number
  readonly w: number
  readonly timeoutMs: number
  /**
   * `undefined` if the caller did not say. The option of the same name then applies, as it was
   * given to the running peer, which may be in another tab.
   */
  readonly retryOnOverload?: boolean | undefined
  readonly sloppy: boolean
  readonly force: boolean
  /**
   * True for a delete of a value that the calling tab shows, and knows to be current. Such a delete
   * needs no read, and so waits for no owner.
   */
  readonly isMade?: boolean
  /**
   * True if the servers must validate this write apart from the unsent writes before it, so that
   * the outbox must not coalesce them (`store/support/write-step.ts`).
   */
  readonly isStep?: true | undefined
  /** Asks for a change event of the write (`store/support/event-tag.ts`). */
  readonly eventTag?: string | undefined
  /** What the running peer adds to the commit of a direct write of its own. */
  readonly capture?: PutCapture
  /**
   * The writes that the user has edited in a server-rendered page. This device may not have them
   * yet, and the edit must supersede them all the same.
   */
  readonly rendered?: readonly SupersededWrite[]
  /** Set for a write that a tab has called. */
  readonly call?: TabCall | undefined
  readonly signal: AbortSignal | undefined
  readonly requestId: RequestId | undefined
  /** When the value expires. It is 0 for never, and `undefined` if the caller did not say. */
  readonly expiresAtMs?: number | undefined
  /** Only for a collection's put whose caller has named no expiry. */
  readonly omitsExpiry?: Omission | undefined
  readonly until?: 'saved here' | undefined
  readonly author?: Author | undefined
  /** The names of the options that the caller gave explicitly. */
  readonly named: readonly string[]
}

/**
 * The least `expiresAt`, which is a time in 1973. A smaller number is a duration or in seconds, and
 * would delete the value at once.
 */
const expiresAtMsMin = 100_000_000_000

/** The options that say how long a request waits. */
export const waitOptions = ['timeoutMs', 'signal', 'retryOnOverload'] as const

/** Which options a request takes. */
export const requestOptions = {
  get: ['r', ...waitOptions, 'sloppy'],
  range: ['r', ...waitOptions, 'sloppy', 'from', 'to', 'limit', 'bytesMax', 'reverse', 'firstPage'],
  put: ['w', ...waitOptions, 'sloppy', 'requestId', 'expiresAt', 'until'],
  delete: ['w', ...waitOptions, 'sloppy', 'requestId', 'force', 'until'],
  update: ['r', 'w', ...waitOptions, 'sloppy', 'requestId', 'expiresAt', 'until'],
  batch: [...waitOptions, 'until', 'onProgress'],
  'batch write': ['expiresAt'],
  'batch put': ['expiresAt', 'context']
} as const

/**
 * Checks the options of a request against the peer's. An error names the `call` that the
 * application made.
 *
 * @throws `ERR_OPTIONS`, `ERR_QUORUM_RANGE`, `ERR_TIMEOUT_RANGE`, `ERR_READ_ONLY`
 */
export function checkRequestOptions(
  peer: CheckedPeerOptions,
  kind: keyof typeof requestOptions,
  options: unknown,
  call = kind
): CheckedRequestOptions {
  if (kind !== 'get' && kind !== 'range') {
    if (peer.isReadOnly) throw readOnlyError()
    peer.gate?.mustTakeWrites()
  }
  const author = currentAuthor()
  if (options === undefined && author === undefined) return defaultRequest(peer)
  const reader = new OptionReader(`${call} options`, options, requestOptions[kind])
  const checked: CheckedRequestOptions = {
    r: quorumOption(reader, 'r', peer.r, peer.replicas),
    w: quorumOption(reader, 'w', peer.w, peer.replicas),
    timeoutMs: reader.integer('timeoutMs', peer.timeoutMs, 1, timeoutMsMax, 'ERR_TIMEOUT_RANGE'),
    ...(reader.get('retryOnOverload') !== undefined && {
      retryOnOverload: reader.boolean('retryOnOverload', false)
    }),
    sloppy: reader.boolean('sloppy', true),
    force: reader.boolean('force', false),
    signal: reader.signal('signal'),
    requestId: requestIdOption(reader),
    expiresAtMs:
      reader.get('expiresAt') === Infinity
        ? 0
        : reader.integer('expiresAt', undefined, expiresAtMsMin, Number.MAX_SAFE_INTEGER),
    until: untilOption(reader),
    author,
    isStep: isStep(options),
    eventTag: eventTagOf(options),
    omitsExpiry: (options as { [omitsExpiry]?: Omission } | undefined)?.[omitsExpiry],
    named: reader.names
  }
  if (!['undefined', 'function'].includes(typeof reader.get('onProgress')))
    reader.problem('ERR_OPTIONS', 'onProgress must be a function')
  reader.finish()
  return checked
}

function untilOption(reader: OptionReader): CheckedRequestOptions['until'] {
  const until = reader.get('until')
  if (until === undefined) return undefined
  if (until !== 'saved here') reader.problem('ERR_OPTIONS', "until must be 'saved here'")
  if (reader.get('w') !== undefined || reader.get('sloppy') === false)
    reader.problem(
      'ERR_OPTIONS',
      "until: 'saved here' waits for no owner, so it takes neither w nor sloppy: false"
    )
  return 'saved here'
}

/** Which items of a list a caller asks for; see `RangeOptions`. */
export interface CheckedRange {
  readonly list: Uint8Array
  readonly from: Uint8Array | undefined
  readonly to: Uint8Array | undefined
  readonly limit: number
  readonly bytesMax?: number
  readonly reverse: boolean
  /** The bounds of the first page, if this page is one of several that are read together. */
  readonly firstPage?: Pick<CheckedRange, 'from' | 'to'> | undefined
}

const rangeLimitDefault = 100

/**
 * Checks which items of a list are asked for.
 *
 * @throws `ERR_OPTIONS`, `ERR_KEY_*` for the list and the bounds
 */
export function checkRange(list: unknown, options: unknown, call = 'range'): CheckedRange {
  const reader = new OptionReader(`${call} options`, options, requestOptions.range)
  const first = reader.get('firstPage')
  const firstReader = new OptionReader('firstPage', first, ['from', 'to'])
  firstReader.finish()
  const checked = {
    list: partBytes(list),
    ...boundsIn(reader),
    ...(first !== undefined && { firstPage: boundsIn(firstReader) }),
    limit: reader.integer('limit', rangeLimitDefault, 1, rangeLimitMax),
    ...(reader.get('bytesMax') !== undefined && {
      bytesMax: reader.integer('bytesMax', 1, 1, Number.MAX_SAFE_INTEGER)
    }),
    reverse: reader.boolean('reverse', false)
  }
  reader.finish()
  return checked
}

function boundsIn(reader: OptionReader): Pick<CheckedRange, 'from' | 'to'> {
  const bound = (name: 'from' | 'to'): Uint8Array | undefined =>
    reader.get(name) === undefined ? undefined : partBytes(reader.get(name))
  return { from: bound('from'), to: bound('to') }
}

/**
 * True if the request must fail when it cannot reach its quorum. That is so for a strict quorum
 * (`sloppy: false`), and for an `r` or `w` above 1 that the caller has passed. Any other quorum is
 * best effort.
 */
export function mustBeMet(request: CheckedRequestOptions, quorum: 'r' | 'w'): boolean {
  return (request.named.includes(quorum) && request[quorum] > 1) || !request.sloppy
}

const defaultRequests = new WeakMap<CheckedPeerOptions, CheckedRequestOptions>()

/** What a request without options asks for; made once per peer. */
function defaultRequest(peer: CheckedPeerOptions): CheckedRequestOptions {
  const known = defaultRequests.get(peer)
  if (known !== undefined) return known
  const { r, w, timeoutMs } = peer
  const made = {
    r,
    w,
    timeoutMs,
    sloppy: true,
    force: false,
    signal: undefined,
    requestId: undefined,
    named: []
  }
  defaultRequests.set(peer, made)
  return made
}

function requestIdOption(reader: OptionReader): RequestId | undefined {
  const value = reader.get('requestId')
  if (value === undefined) return undefined
  if (typeof value === 'string' && /^[0-9a-f]{32}$/.test(value)) return value as RequestId
  reader.problem('ERR_OPTIONS', 'requestId must be 32 lower-case hexadecimal digits')
  return undefined
}

function partitionsOption(reader: OptionReader): number {
  const partitions = reader.integer('partitions', 1024, partitionsMin, partitionsMax)
  if (Number.isInteger(Math.log2(partitions))) return partitions
  reader.problem('ERR_OPTIONS', `partitions must be a power of two, got ${partitions}`)
  return 1024
}

const STORAGE_FUNCTIONS = ['open', 'close', 'read', 'write', 'scan', 'status'] as const

function storageOption(reader: OptionReader): string | Storage {
  const given = reader.get('storage')
  if (typeof given === 'string' && given.length > 0) return given
  const storage = reader.parts<Storage>('storage', STORAGE_FUNCTIONS)
  if (storage !== undefined) return storage
  let got: string
  if (given === '') got = 'an empty text'
  else if (typeof given === 'object' && given !== null)
    got = 'an object without all of open, close, read, write, scan, status'
  else got = kindOf(given)
  reader.problem(
    'ERR_OPTIONS',
    `storage must be a folder or database name, 'memory' or a Storage, got ${got}`
  )
  return 'memory'
}

function storageBytesOption(
  reader: OptionReader,
  fallback: number | undefined
): number | undefined {
  const bytesMax = reader.integer('storageBytesMax', fallback, 1, Number.MAX_SAFE_INTEGER)
  if (reader.get('storageBytesMax') !== undefined && typeof reader.get('storage') === 'object') {
    reader.problem(
      'ERR_OPTIONS',
      'storageBytesMax applies only to a storage given by name; ' +
        'set the limit on your own Storage directly'
    )
  }
  return bytesMax
}

/**
 * Wraps the caller's logger, so that an exception in it cannot break the operation being logged.
 */
function loggerOption(reader: OptionReader): Required<Logger> {
  const given = reader.get('logger')
  const parts =
    given === undefined ? consoleLogger : reader.parts<Logger>('logger', ['debug', 'info', 'warn'])
  if (parts === undefined)
    reader.problem('ERR_OPTIONS', 'logger must have the functions debug, info and warn')
  const logger = parts ?? consoleLogger
  return {
    debug: guarded(logger, 'debug'),
    info: guarded(logger, 'info'),
    warn: guarded(logger, 'warn'),
    error: guarded(logger, typeof logger.error === 'function' ? 'error' : 'warn')
  }
}

function guarded(logger: Logger, level: keyof Logger): Logger['warn'] {
  return (message, details) => {
    try {
      logger[level]?.(message, details)
    } catch {
      // A failing logger cannot be reported anywhere.
    }
  }
}
