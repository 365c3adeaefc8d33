/**
 * Plans a membership change for `peer.planChange()`, so that an operator can see its effect
 * beforehand. It resolves the members' names, computes the ring before and after, and estimates how
 * much data would move. It changes nothing.
 */
import { counted } from '../../../dynamo/core/text/counted.ts'
import { ringChange, type RingChange } from '../../../dynamo/core/ring/change-plan.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { membersMax, nameBytesMax, weightMax } from '../../../dynamo/core/limits.ts'
import { memberNamed, type Named } from '../../../dynamo/core/members/member-name.ts'
import { isGone } from '../../../dynamo/core/members/member-status.ts'
import { createRing, type Ring, type RingMember } from '../../../dynamo/core/ring/ring.ts'
import type { KeyIndex } from '../../../dynamo/protocol/partition/key-index.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import type { ChangePlan, MoveSize } from '../../api/members.ts'
import { OptionReader } from '../../support/option-reader.ts'
import { kindOf } from '../../support/text.ts'

/** Default weight of a new member: that of a server. */
const newWeightDefault = 4

/** What a plan needs of a peer. A follower tab, which runs no peer, can supply this much too. */
interface Planner extends Pick<RingPeer, 'self' | 'ring'> {
  readonly view: { all(): readonly (Named & Omit<RingMember, 'peerId'>)[] }
  readonly member: { readonly index: Pick<KeyIndex, 'keys' | 'isComplete' | 'sizeOf'> } | undefined
  rings(): { readonly serving: Ring }
}

export interface PlanDependencies {
  readonly ringPeer: Planner
  readonly cluster: string
  /** Bytes that this peer stores. */
  readonly bytes: number
}

/** The validated joins and departures. */
interface CheckedRingChange {
  readonly join: readonly RingMember[]
  readonly leave: readonly PeerId[]
  readonly evict: readonly PeerId[]
  readonly update: readonly RingMember[]
}

/**
 * What `change` would do to the ring that this peer sees.
 *
 * @throws `ERR_OPTIONS` for an empty or contradictory change; `ERR_MEMBER_UNKNOWN`,
 * `ERR_MEMBER_AMBIGUOUS`
 */
export function planChange(dependencies: PlanDependencies, change: unknown): ChangePlan {
  const { ringPeer, cluster } = dependencies
  const { join, leave, evict, update } = checkChange(ringPeer, change)
  const before = ringPeer.ring()
  const updated = update.map(({ peerId }) => peerId)
  const removed = new Set([...leave, ...evict, ...updated])
  const { partitions, replicas } = before
  const unchanged = before.members.filter(({ peerId }) => !removed.has(peerId))
  const after = createRing([...unchanged, ...join, ...update], { cluster, partitions, replicas })
  const planned = ringChange(before, after, new Set(evict), ringPeer.rings().serving)
  return {
    ...planned,
    joining: join.map(({ peerId }) => peerId),
    leaving: leave,
    evicted: evict,
    ...(updated.length > 0 && { updated }),
    size: sizeOf(dependencies, planned),
    warnings: warningsOf(planned)
  }
}

function checkChange(ringPeer: Planner, change: unknown): CheckedRingChange {
  const reader = new OptionReader('a change', change ?? {}, ['join', 'leave', 'evict', 'update'])
  const leave = namedMembers(ringPeer, reader, 'leave')
  const evict = namedMembers(ringPeer, reader, 'evict')
  const join = listOf(reader, 'join', 'newcomers').map(newMember)
  const update = listOf(reader, 'update', 'members').map((each, index) =>
    updatedMember(ringPeer, each, index)
  )
  const duplicate = [...leave, ...evict, ...[...join, ...update].map(({ peerId }) => peerId)].find(
    (peer, index, all) => all.indexOf(peer) !== index
  )
  if (duplicate !== undefined) reader.problem('ERR_OPTIONS', `${duplicate} is named twice`)
  const present = join.find(({ peerId }) => ringPeer.ring().isMember(peerId))
  if (present !== undefined) reader.problem('ERR_OPTIONS', `${present.peerId} is a member already`)
  if (leave.length + evict.length + join.length + update.length === 0)
    reader.problem('ERR_OPTIONS', 'nobody joins, leaves or is evicted')
  reader.finish()
  return { join, leave, evict, update }
}

function namedMembers(
  ringPeer: Planner,
  reader: OptionReader,
  name: 'leave' | 'evict'
): readonly PeerId[] {
  return reader.texts(name, [], membersMax).map(text => {
    const { peerId, status } = memberNamed(ringPeer.view.all(), text)
    if (isGone(status))
      reader.problem(
        'ERR_OPTIONS',
        `${peerId} has ${status === 'left' ? 'left' : 'been evicted'} already`
      )
    return peerId as PeerId
  })
}

function listOf(reader: OptionReader, name: 'join' | 'update', what: string): readonly unknown[] {
  const given = reader.get(name)
  const list = reader.check(name, () =>
    Array.isArray(given ?? []) ? Array.from((given ?? []) as readonly unknown[]) : undefined
  )
  if (list !== undefined && list.length <= membersMax) return list
  reader.problem('ERR_OPTIONS', `${name} must be an array of at most ${membersMax} ${what}`)
  return []
}

function updatedMember(ringPeer: Planner, update: unknown, index: number): RingMember {
  const reader = new OptionReader(`update[${index}]`, update ?? kindOf(update), [
    'peer',
    'weight',
    'zone'
  ])
  const name = reader.text('peer', '', nameBytesMax * 2)
  if (name === '') reader.problem('ERR_OPTIONS', 'peer must name a member')
  reader.finish()
  const { peerId, status, durable, weight, zone } = memberNamed(ringPeer.view.all(), name)
  if (isGone(status) || status === 'leaving')
    reader.problem('ERR_OPTIONS', `${peerId} is leaving, or is gone already`)
  const member = {
    peerId: peerId as PeerId,
    durable,
    weight: reader.integer('weight', weight, 0, weightMax),
    zone: reader.get('zone') === undefined ? zone : reader.text('zone', '', nameBytesMax)
  }
  reader.finish()
  return member
}

function newMember(newcomer: unknown, index: number): RingMember {
  const reader = new OptionReader(`join[${index}]`, newcomer ?? kindOf(newcomer), [
    'peerId',
    'weight',
    'durable',
    'zone'
  ])
  const zone = reader.get('zone') === undefined ? undefined : reader.text('zone', '', nameBytesMax)
  const member = {
    peerId: reader.text('peerId', `newcomer-${index + 1}`, nameBytesMax * 2) as PeerId,
    weight: reader.integer('weight', newWeightDefault, 0, weightMax),
    durable: reader.boolean('durable', true),
    zone
  }
  reader.finish()
  return member
}

/**
 * Estimates the data that moves. This peer knows the number of keys only for the partitions that it
 * owns, and assumes their mean for each other partition.
 */
function sizeOf(
  { ringPeer, bytes }: PlanDependencies,
  { moves }: RingChange
): MoveSize | undefined {
  const ring = ringPeer.ring()
  const owned = ring.partitionsOf(ringPeer.self)
  const counts = ringPeer.member?.index
  if (counts === undefined || owned.length === 0) return undefined
  const mean = owned.reduce((keys, partition) => keys + counts.sizeOf(partition), 0) / owned.length
  const known = (partition: number): number | undefined =>
    counts.isComplete && ring.isOwner(ringPeer.self, partition)
      ? counts.sizeOf(partition)
      : undefined
  const keys = Math.round(
    moves.reduce((sum, { partition, to }) => sum + to.length * (known(partition) ?? mean), 0)
  )
  const stored = counts.keys
  return {
    keys,
    bytes: stored === 0 ? 0 : Math.round((keys * bytes) / stored),
    keysAreExact: moves.every(({ partition }) => known(partition) !== undefined)
  }
}

/**
 * Returns the warnings that only the new ring has. If some partitions would lose all their owners
 * (`orphans`), a warning about those comes first.
 */
function warningsOf({ before, after, orphans }: RingChange): readonly string[] {
  const newWarnings = after.warnings.filter(warning => !before.warnings.includes(warning))
  if (orphans === 0) return newWarnings
  return [
    `All owners of ${counted(orphans, 'partition')} would be evicted: ` +
      'what only they have is lost, unless they come back.',
    ...newWarnings
  ]
}
