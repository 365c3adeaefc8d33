/**
 * Enumerates a cluster's lists, or its plain keys, a page at a time. A plain key has *one part*,
 * whereas an item's key is `[list, item]`. A *name* is a list's name or a plain key.
 *
 * No peer knows all names, so this asks all durable members and merges their answers. Every
 * partition has an owner among those. The cost grows with the number of lists, and not with their
 * length.
 */
import { compareBytes, concatBytes, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { topKeysMax } from '../../../dynamo/core/limits.ts'
import { listPrefix, partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { endOfName } from '../../../dynamo/protocol/inspection/names.ts'
import type { MessageOf } from '../../../dynamo/protocol/wire/messages.ts'
import type { Peer } from '../../api/peer.ts'
import type { Run } from '../../engine/driver/run.ts'
import { runOf } from '../service/direct-link.ts'
import { inspect } from './inspect.ts'

/** Members that are asked at the same time. */
const askedMax = 16
/**
 * Each key of a list begins with the byte 0xff, and no text does. So in a storage, the plain keys
 * come before this key, and the lists after it.
 */
const beforeLists = Uint8Array.of(0xff)

export type NameKind = 'lists' | 'keys'

export interface StoredNames {
  /**
   * Keys are in byte order. Lists are ordered by the length of their names, and then by their
   * bytes.
   */
  readonly names: readonly Uint8Array[]
  /**
   * The `after` of the next page, or `undefined` at the end. A page of nothing but deleted keys is
   * empty, and has a next one.
   */
  readonly next: Uint8Array | undefined
  /** False if some partition has no owner that answered, so that names may be missing. */
  readonly isWhole: boolean
}

/** Returns the page of names that follows the storage key `after`. */
export async function storedNames(
  peer: Peer,
  kind: NameKind,
  after: Uint8Array | undefined,
  signal: AbortSignal
): Promise<StoredNames> {
  const run = runOf(peer)
  const { serving } = run.ringPeer.rings()
  const replies = await askOwners(
    run,
    after ?? (kind === 'lists' ? beforeLists : new Uint8Array()),
    signal
  )
  // Each member has sent one key for each of its names. A name's *end* is the storage key after
  // which the next name begins, so it is the same whichever item of a list a member has sent.
  const found = [...replies.values()].flatMap(({ keys }) => keys.map(({ key }) => endOfName(key)))
  const nameEnds = [...new Map(found.map(end => [toMapKey(end), end])).values()].sort(compareBytes)
  const next = endOfPage(replies, nameEnds)
  // Names beyond the page's end are left to the next page, since some member may not have read that
  // far.
  const complete = nameEnds.filter(end => next === undefined || compareBytes(end, next) <= 0)
  const isPastPlainKeys = next !== undefined && compareBytes(next, beforeLists) > 0
  // A full replica that still waits for its group's data knows only some of the names.
  const { firstSync, isNewcomer = false } = run.protocol.syncProgress
  const lacksData = isNewcomer || firstSync === 'partial'
  const knowing = [...replies.keys()].filter(member => !lacksData || member !== peer.peerId)
  const covered = new Set(knowing.flatMap(member => serving.partitionsOf(member)))
  return {
    names:
      kind === 'lists'
        ? complete.flatMap(end => partsOf(end)?.slice(0, 1) ?? [])
        : complete.filter(end => partsOf(end) === undefined),
    next: kind === 'keys' && isPastPlainKeys ? undefined : next,
    isWhole: covered.size === serving.partitions
  }
}

/**
 * Each member has read up to a key of its own, `last`, which is empty if it has no more. Beyond the
 * lowest of those keys, names may be missing, so the page ends there, or after `topKeysMax` names.
 */
function endOfPage(
  replies: ReadonlyMap<PeerId, MessageOf<'inspected'>>,
  nameEnds: readonly Uint8Array[]
): Uint8Array | undefined {
  const ends = [
    ...[...replies.values()].map(({ last }) => last),
    ...nameEnds.slice(topKeysMax - 1, topKeysMax)
  ]
  return ends.filter(end => end.length > 0).sort(compareBytes)[0]
}

/**
 * Yields the lists, or the plain keys, that a grant for `prefix` covers. For lists, the scan seeks
 * the prefix once for each length of name. `rest` is the pattern that the remainder of a name must
 * match. The default is the rule of grants: the prefix is the whole name, or is followed by `:` or
 * `/`. So `user:4` covers `user:4/cart`, but not `user:42`.
 *
 * @throws `ERR_READ_QUORUM` if some names may be missing
 */
export async function* namesUnder(
  peer: Peer,
  kind: NameKind,
  prefix: Uint8Array,
  signal: AbortSignal,
  rest = /^([:/]|$)/
): AsyncGenerator<Uint8Array> {
  const start = toMapKey(prefix)
  // Lists are sorted by the length of their names first, so the matches are not next to each other:
  // `team:1/a` lies among the names of 8 bytes, and `team:1/tasks` among those of 12. This gives
  // the lowest storage key of a list whose name has this length and begins with `prefix`: the
  // header that encodes the length, and then the prefix.
  const firstListOfLength = (length: number): Uint8Array =>
    concatBytes(listPrefix(new Uint8Array(length)).subarray(0, -length), prefix)
  // A key of one part may be the prefix itself, so that scan begins just before it.
  const justBeforePrefix = concatBytes(
    prefix.subarray(0, -1),
    Uint8Array.of((prefix.at(-1) ?? 1) - 1, 0xff)
  )
  for (let after = kind === 'lists' ? firstListOfLength(prefix.length) : justBeforePrefix; ;) {
    const { names, next, isWhole } = await storedNames(peer, kind, after, signal)
    if (!isWhole)
      throw new StoreError('ERR_READ_QUORUM', 'Some lists have no server that answers. Try again.')
    for (const name of names) {
      const text = toMapKey(name)
      if (text.startsWith(start) && rest.test(text.slice(start.length))) yield name
    }
    if (next === undefined) return
    const reached = partsOf(next)?.[0] ?? next
    const isPastPrefix = compareBytes(reached.subarray(0, prefix.length), prefix) > 0
    if (kind === 'keys' && isPastPrefix) return
    // Among lists, the scan skips ahead to the prefix: within the present length if it has not got
    // there yet, and otherwise within the next length.
    const sought = kind === 'keys' ? next : firstListOfLength(reached.length + Number(isPastPrefix))
    after = compareBytes(sought, next) > 0 ? sought : next
  }
}

async function askOwners(
  run: Run,
  after: Uint8Array,
  signal: AbortSignal
): Promise<ReadonlyMap<PeerId, MessageOf<'inspected'>>> {
  const { ringPeer } = run
  const replies = new Map<PeerId, MessageOf<'inspected'>>()
  const ask = async (member: PeerId): Promise<void> => {
    const reply = await inspect(run, member, { task: 'names', after }, signal)
    if (reply !== undefined) replies.set(member, reply)
  }
  const members = ringPeer.rings().serving.members.map(({ peerId }) => peerId)
  // The `askedMax` workers share one iterator, so each member is asked once.
  const waiting = members.filter(member => ringPeer.isDurable(member)).values()
  await Promise.all(
    Array.from({ length: askedMax }, async () => {
      for (const member of waiting) await ask(member)
    })
  )
  return replies
}
