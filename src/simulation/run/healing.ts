/**
 * Chooses which repair mechanisms a simulated run has, which is called its *healing*. Hinted
 * handoff, read repair and anti-entropy can hide each other's bugs: if a hint is lost, anti-entropy
 * repairs the owner all the same. So some runs drop the messages of some mechanisms, and the
 * cluster must converge by the rest.
 */
import type { Prng } from '../../dynamo/core/prng.ts'
import type { Effect } from '../../dynamo/protocol/machine/effect.ts'
import { linkFaultKinds, type FaultKind } from '../faults/fault-kinds.ts'

/**
 * Every run has hinted handoff, and `hints` has nothing else. `reads` also has read repair,
 * `exchanges` also has anti-entropy, and `everything` has all three.
 */
export type Healing = 'everything' | 'exchanges' | 'reads' | 'hints'

const choices: readonly Healing[] = [
  'everything',
  'everything',
  'everything',
  'exchanges',
  'reads',
  'hints'
]

/**
 * The faults of a run with only hinted handoff. None of them loses a hint, or makes a peer refuse
 * one. The list has `leave`, but no fault that adds a peer. If Ben's server joins while Ada's write
 * is in flight, the write may miss that new owner, and only anti-entropy would bring it there.
 */
const curedByHints: ReadonlySet<FaultKind> = new Set<FaultKind>([
  ...linkFaultKinds,
  'pause',
  'slow-disk',
  'clock-jump',
  'clock-drift',
  'late-timers',
  'leave',
  'mixed-configuration'
])

export function drawHealing(random: Prng): Healing {
  return choices[random.below(choices.length)] ?? 'everything'
}

/** The `kinds` that a run with this healing can recover from. */
export function curable(healing: Healing, kinds: readonly FaultKind[]): readonly FaultKind[] {
  return healing === 'hints' ? kinds.filter(kind => curedByHints.has(kind)) : kinds
}

/** True for a message that is lost in a run with this healing. */
export function isWithheld(
  healing: Healing,
  { lane, message }: Extract<Effect, { kind: 'send' }>
): boolean {
  if (healing === 'everything') return false
  // Both read repairs and hints travel as `handoff` messages. A read repair uses the request lane
  // of a connection, and a hint the lane for background work.
  if (message.type === 'handoff') return lane === 'request' && healing !== 'reads'
  // Only anti-entropy is dropped, whose Merkle comparisons begin at the root. The comparisons after
  // a change of the ring begin at partitions, and pass.
  return (
    message.type === 'compare' &&
    message.prefixes.some(({ depth }) => depth === 0) &&
    healing !== 'exchanges'
  )
}
