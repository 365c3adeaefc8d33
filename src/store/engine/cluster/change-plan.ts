/**
 * Plans a membership change: resolves member names, computes the ring before and after, and
 * estimates how much would move.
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

/** What a plan needs of a peer. A tab that does not run the peer has it too. */
interface Planner extends Pick<RingPeer, 'self' | 'ring'> {
  readonly view: { all(): readonly Named[] }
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
}

/**
 * What `change` would do to the ring that this peer sees.
 *
 * @throws `ERR_OPTIONS` for an empty or contradictory change; `ERR_MEMBER_UNKNOWN`,
 * `ERR_MEMBER_AMBIGUOUS`
 */
export function planChange(dependencies: PlanDependencies, change: unknown): ChangePlan {
  const { ringPeer, cluster } = dependencies
  const { join, leave, evict } = checkChange(ringPeer, change)
  const before = ringPeer.ring()
  const goes = new Set([...leave, ...evict])
  const { partitions, replicas } = before
  const after = createRing([...before.members.filter(({ peerId }) => !goes.has(peerId)), ...join], {
    cluster,
    partitions,
    replicas
  })
  const planned = ringChange(before, after, new Set(evict), ringPeer.rings().serving)
  return {
    ...planned,
    joining: join.map(({ peerId }) => peerId),
    leaving: leave,
    evicted: evict,
    size: sizeOf(dependencies, planned),
    warnings: warningsOf(planned)
  }
}

function checkChange(ringPeer: Planner, change: unknown): CheckedRingChange {
  const reader = new OptionReader('a change', change ?? {}, ['join', 'leave', 'evict'])
  const leave = namedMembers(ringPeer, reader, 'leave')
  const evict = namedMembers(ringPeer, reader, 'evict')
  const join = newcomers(reader)
  const twice = [...leave, ...evict, ...join.map(({ peerId }) => peerId)].find(
    (peer, index, all) => all.indexOf(peer) !== index
  )
  if (twice !== undefined) reader.problem('ERR_OPTIONS', `${twice} is named twice`)
  const present = join.find(({ peerId }) => ringPeer.ring().isMember(peerId))
  if (present !== undefined) reader.problem('ERR_OPTIONS', `${present.peerId} is a member already`)
  if (leave.length + evict.length + join.length === 0)
    reader.problem('ERR_OPTIONS', 'nobody joins, leaves or is evicted')
  reader.finish()
  return { join, leave, evict }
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

function newcomers(reader: OptionReader): readonly RingMember[] {
  const given = reader.get('join')
  const list = reader.check('join', () =>
    Array.isArray(given ?? []) ? Array.from((given ?? []) as readonly unknown[]) : undefined
  )
  if (list !== undefined && list.length <= membersMax)
    return list.map((newcomer, index) => newMember(newcomer, index))
  reader.problem('ERR_OPTIONS', `join must be an array of at most ${membersMax} newcomers`)
  return []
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
 * Estimates the data that moves. For partitions that this peer does not own, it uses the mean of
 * its own.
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

/** Warnings that the new ring adds, and partitions that no peer could hand off. */
function warningsOf({ before, after, orphans }: RingChange): readonly string[] {
  const worse = after.warnings.filter(warning => !before.warnings.includes(warning))
  if (orphans === 0) return worse
  return [
    `All owners of ${counted(orphans, 'partition')} would be evicted: ` +
      'what only they have is lost, unless they come back.',
    ...worse
  ]
}
