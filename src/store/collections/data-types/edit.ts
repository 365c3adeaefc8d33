/**
 * One put or update of a stored value: it gets a dot, its type writes it, and what it removed and
 * counted is noted.
 */
import type { DataType } from '../../api/data-types.ts'
import type { EditWriter } from './actors.ts'
import { withAttempt } from './attempts.ts'
import { emptyNode, type DotStore } from './dot-store.ts'
import { traceOf, withRemovalsNoted } from './removals.ts'
import { upgradersOf } from './upgrades.ts'

/**
 * The store after the write. If nothing is `stored` yet, the new store has this `version`.
 * `withCarriedCounts` gives new counters the counts of `known-counts.ts`.
 */
export function edited<Value>(
  type: DataType<Value>,
  stored: DotStore | undefined,
  version: number,
  value: Value,
  writer: EditWriter,
  withCarriedCounts = (after: DotStore) => after
): DotStore {
  const before = stored ?? { version, seen: new Map<string, number>(), root: emptyNode }
  const dot = type.needsDots
    ? writer.nextDot(before.seen, actor => traceOf(actor, before.root))
    : { actor: '', counter: 0 }
  const upgraders = upgradersOf(before)
  const kind = writer.isPut ? 'put' : 'update'
  const written = type.write(before.root, value, {
    ...dot,
    kind,
    wallMs: writer.wallMs,
    isNew: stored === undefined,
    registerActor: '',
    upgraders
  })
  const root = withRemovalsNoted(before, written, upgraders)
  // The trace includes the keys that this edit has removed. The next edit then finds a smaller
  // trace, and begins a new actor.
  if (type.needsDots) writer.expectTrace(traceOf(dot.actor, before.root, root))
  const seen = type.needsDots ? new Map(before.seen).set(dot.actor, dot.counter) : before.seen
  const after = withCarriedCounts({ version: before.version, seen, root })
  return withAttempt(before, after, dot, writer)
}
