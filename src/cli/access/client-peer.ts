/**
 * A peer that a command makes for itself: a member of weight 0 that stores nothing, listens
 * nowhere, and is gone when the command ends. Used with `--join` or an invite, when no peer runs on
 * this machine. This file calls that peer a *client*, although it is admitted as a member.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { defaultQuorum } from '../../dynamo/core/ring/full-replication.ts'
import { asContext, createPeer } from '../../entry/nodejs.ts'
import type { GetOptions, GetResult, RangeOptions, RangeResult } from '../../store/api/requests.ts'
import type { KeyPart } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { MemberInfo } from '../../store/api/members.ts'
import type { Access } from './access.ts'
import { changesPages, rangePages } from '../../platforms/nodejs/control/list-pages.ts'
import { getMany, putMany } from '../../platforms/nodejs/control/many-keys.ts'
import { ringTools } from '../../platforms/nodejs/control/ring-tools.ts'
import { alwaysOnCopyRemedy, type ClusterOptions } from './cluster-options.ts'
import { timerDelay } from './timer-delay.ts'
import type { Invocation } from '../shell/invocation/command.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { terminalLogger } from '../shell/report/terminal-logger.ts'
import { isReadOnlySecret } from '../../store/engine/input/read-only.ts'

/** How long to wait for the first member that answers, unless --timeout says otherwise. */
const joinTimeoutMsDefault = 10_000
/** How long a request may take, unless --timeout says otherwise. */
const requestTimeoutMsDefault = 5000
/** How long a client tries to tell the others that it is gone. */
const leaveTimeoutMs = 2000

export async function clientPeer(
  invocation: Invocation,
  terminal: Terminal,
  cluster: ClusterOptions
): Promise<Access> {
  const peer = await joinedPeer(invocation, terminal, cluster)
  return peerAccess(peer, defaultQuorum(peer.ring()))
}

/**
 * Joins `cluster` by its relays and the addresses of --join. Rejects with `ERR_NETWORK` if nobody
 * answers. If a member refuses to admit this peer, it rejects with that member's reason.
 */
export async function joinedPeer(
  invocation: Invocation,
  terminal: Terminal,
  cluster: ClusterOptions
): Promise<Peer> {
  if (typeof cluster.secret === 'string' && isReadOnlySecret(cluster.secret))
    throw new StoreError(
      'ERR_READ_ONLY',
      'A read-only link reaches no member. Give it to "dynamesh start", and ask that peer with --data.'
    )
  let hasJoined = false
  const peer = await createPeer({
    ...cluster,
    storage: 'memory',
    weight: 0,
    durable: false,
    relay: false,
    listen: [],
    logger: terminalLogger(terminal, invocation.switch('verbose'), (text, _message, { code }) => {
      // Skip these warnings: the command either fails with the same message, or joined by another
      // address.
      const isRefusal = code === 'ERR_NOT_ADMITTED' || code === 'ERR_REVOKED'
      const isUnneededAddress = code === 'ERR_BOOTSTRAP_ADDR' && hasJoined
      if (!isRefusal && !isUnneededAddress) terminal.note(text)
    })
  })
  try {
    await waitUntilJoined(
      peer,
      { join: invocation.list('join'), relays: cluster.relays },
      terminal,
      timeoutOf(invocation)
    )
    hasJoined = true
  } catch (error) {
    await peer.stop({ discard: true })
    throw error
  }
  return peer
}

/**
 * Wraps a peer of this process as an {@link Access}, the interface through which commands call a
 * peer. Each write names its quorum `w` explicitly, so that fewer acknowledgements are a failure.
 * Without `w`, a device may accept a write now and deliver it later. This peer is gone when the
 * command ends, so such a write could be lost.
 */
function peerAccess(peer: Peer, w: number): Access {
  const range = (list: KeyPart, options: RangeOptions = {}): Promise<RangeResult> =>
    readWhileConnecting(peer, options, timeoutMs => peer.range(list, { ...options, timeoutMs }))
  const access: Access = {
    ...ringTools(peer),
    getMany: (keys, options) => getMany(access, keys, options),
    putMany: (writes, options) => putMany(access, writes, options),
    get: (key, options) =>
      readWhileConnecting(peer, options, timeoutMs => peer.get(key, { ...options, timeoutMs })),
    range: (list, options) => rangePages({ range }, list, options),
    changes: (list, options) => changesPages(peer, list, options),
    put: (key, context, value, options) =>
      peer.put(key, asContext(context), value, { w, ...options }),
    delete: (key, context, options) => peer.delete(key, asContext(context), { w, ...options }),
    keys: range => peer.keys(range),
    members: async () => peer.members(),
    ring: async () => peer.ring(),
    place: async key => peer.place(key),
    status: async () => peer.status(),
    planChange: async change => peer.planChange(change),
    evict: (member, options) => peer.evict(member, options),
    expireTickets: (name, signal) => peer.expireTickets(name, { signal }),
    revoke: (name, signal) => peer.revoke(name, { onlyClient: false, signal }),
    close: () => leave(peer)
  }
  return access
}

/**
 * A new client may not be connected to enough owners yet. While it has not reached all members, a
 * read is retried after each new connection if it has missed its quorum, or if its result is not
 * from the owners.
 */
async function readWhileConnecting<Result extends Pick<GetResult, 'from'>>(
  peer: Peer,
  options: GetOptions,
  read: (timeoutMs: number) => Promise<Result>
): Promise<Result> {
  const endsAt = performance.now() + (options.timeoutMs ?? requestTimeoutMsDefault)
  for (;;) {
    const attempt = new AbortController()
    // The listener is added before the read, so that a connection during the read counts too.
    const reached = nextReachable(peer, endsAt - performance.now(), attempt.signal)
    const reachesFurtherMember = async (): Promise<boolean> =>
      peer.members().some(isUncontacted) && (await reached)
    try {
      const result = await read(Math.max(Math.ceil(endsAt - performance.now()), 1))
      if (result.from === 'owners' || !(await reachesFurtherMember())) return result
    } catch (error) {
      const missesQuorum =
        isStoreError(error) &&
        (error.code === 'ERR_READ_QUORUM' || error.code === 'ERR_NOT_KNOWN_YET')
      if (!missesQuorum || !(await reachesFurtherMember())) throw error
    } finally {
      attempt.abort()
    }
  }
}

/**
 * Resolves with true when a further member can be reached, with false when there is no time left.
 */
function nextReachable(peer: Peer, withinMs: number, signal: AbortSignal): Promise<boolean> {
  return new Promise(resolve => {
    const timer = setTimeout(() => resolve(false), withinMs)
    signal.addEventListener('abort', () => clearTimeout(timer), { once: true })
    peer.addEventListener('member:reachable', () => resolve(true), { once: true, signal })
  })
}

/**
 * True for another member that stores data, and of which it is not known yet if it is reachable.
 */
function isUncontacted(member: MemberInfo): boolean {
  return (
    !member.self && member.status === 'up' && member.weight > 0 && member.reachability === 'unknown'
  )
}

/**
 * Leaves the cluster: a client never comes back under its identity, so the others need not wait for
 * it. Each write of a command has waited for its quorum, and the command has reported its failure.
 */
export async function leave(peer: Peer): Promise<void> {
  await peer
    .leave({ signal: AbortSignal.timeout(leaveTimeoutMs) })
    .catch(() => peer.stop({ discard: true }))
}

/**
 * Joins, and waits for a reachable member and its view. A refusal ends the wait, because a retry
 * would be refused too.
 */
async function waitUntilJoined(
  peer: Peer,
  { join, relays }: Readonly<Record<'join' | 'relays', readonly string[]>>,
  terminal: Terminal,
  timeoutMs: number
): Promise<void> {
  const finished = new AbortController()
  const options = { signal: finished.signal }
  const timer = setTimeout(
    () => finished.abort(noAnswerError(join, relays, timeoutMs)),
    timerDelay(timeoutMs)
  )
  const interrupt = (): void =>
    finished.abort(new StoreError('ERR_ABORTED', 'Interrupted before the cluster was joined.'))
  if (terminal.interrupted.aborted) interrupt()
  terminal.interrupted.addEventListener('abort', interrupt, options)
  peer.addEventListener(
    'join:refused',
    ({ detail }) => finished.abort(new StoreError(detail.code, detail.message)),
    options
  )
  try {
    await new Promise<void>((resolve, reject) => {
      // A relay may have introduced the members while the peer was starting.
      let knowsMembers = peer.members().some(member => !member.self)
      // A member may become usable by any of these events.
      const events = ['member:up', 'member:reachable', 'connection:opened', 'ring:changed'] as const
      const resolveIfReady = (): void => {
        if (knowsMembers && peer.members().some(isUsable)) resolve()
      }
      const onMembersKnown = (): void => {
        knowsMembers = true
        resolveIfReady()
      }
      peer.addEventListener('members:known', onMembersKnown, options)
      for (const name of events) peer.addEventListener(name, resolveIfReady, options)
      finished.signal.addEventListener('abort', () => reject(finished.signal.reason as Error), {
        once: true
      })
      if (finished.signal.aborted) reject(finished.signal.reason as Error)
      // Join only after the listeners are attached, so that no refusal is missed.
      else if (join.length > 0) peer.join(join)
      resolveIfReady()
    })
  } finally {
    clearTimeout(timer)
    finished.abort()
  }
}

/** True for another member that stores data, and can be reached. */
function isUsable(member: MemberInfo): boolean {
  return (
    !member.self &&
    member.status === 'up' &&
    member.weight > 0 &&
    member.reachability === 'reachable'
  )
}

function noAnswerError(
  peers: readonly string[],
  relays: readonly string[],
  timeoutMs: number
): StoreError {
  const join = [...peers, ...relays]
  const question =
    relays.length === 0
      ? 'Is one running there?'
      : `Is a member online, is the relay running, and has the link not been replaced? A command does not read a group's mailbox. ${alwaysOnCopyRemedy}`
  return new StoreError(
    'ERR_NETWORK',
    `No peer answered within ${timeoutMs} ms at ${join.join(', ')}. ${question}`,
    {
      details: { join, timeoutMs }
    }
  )
}

/** Commands without requests, like `members`, have no --timeout. */
function timeoutOf(invocation: Invocation): number {
  if (invocation.command.flags['timeout'] === undefined) return joinTimeoutMsDefault
  return invocation.number('timeout') ?? joinTimeoutMsDefault
}
