/**
 * Applies one put or update to the state of a CRDT value (`dot-store.ts`). The edit gets a dot,
 * which is its unique id, and the data type writes the new value under that dot. Then metadata is
 * added: what the edit has removed (`removals.ts`), and what it has added to counters, so that a
 * retry counts once (`attempts.ts`).
 */
import type { DataType, Edit } from '../api/data-types.ts'
import type { EditWriter } from './actors.ts'
import { withAttempt } from './attempts.ts'
import { withEndings, type Ending } from './conflicts.ts'
import { emptyNode, isSameJson, type DotStore } from './dot-store.ts'
import { traceOf, withRemovalsRecorded } from './removals.ts'
import { upgradersOf } from './upgrades.ts'
import { withWriters } from './writers.ts'

/**
 * A dry run: a data type validates a value by writing it with this edit, and the result is
 * discarded.
 */
export const dryRunEdit: Edit = {
  kind: 'put',
  actor: '',
  counter: 1,
  wallMs: 0,
  isNew: true,
  registerActor: '',
  upgraders: new Map()
}

/**
 * Returns the *store*, the value's CRDT state, after the write. If nothing is `stored` yet, the new
 * store has this `version`. `withCarried` adds the hidden state that a moved or restored value
 * brings along, such as its counts (`moves.ts`). `writer.endings` lists the conflicts that this
 * edit resolves (`conflicts.ts`).
 */
export function edited<Value>(
  type: DataType<Value>,
  stored: DotStore | undefined,
  version: number,
  value: Value,
  writer: EditWriter & Pick<Edit, 'keepsReplaced'> & { readonly endings?: readonly Ending[] },
  withCarried: (after: DotStore, edit: Edit) => DotStore = after => after
): DotStore {
  const before = stored ?? { version, seen: new Map<string, number>(), root: emptyNode }
  const dot = type.needsDots
    ? writer.nextDot(before.seen, actor => traceOf(actor, before.root))
    : { actor: '', counter: 0 }
  const upgraders = upgradersOf(before)
  const stamp = writer.resolution?.isLastWriteWins ? undefined : writer.stamp
  const edit: Edit = {
    actor: dot.actor,
    counter: dot.counter,
    kind: writer.isPut && statesAll(type, stored, value) ? 'put' : 'update',
    wallMs: writer.wallMs,
    peerId: writer.peerId,
    isNew: stored === undefined,
    keepsReplaced: writer.keepsReplaced,
    stamp: stamp && (written => stamp(written, before.version, stored === undefined)),
    registerActor: '',
    upgraders
  }
  const written = withEndings(type.write(before.root, value, edit), writer.endings ?? [], edit)
  const root = withRemovalsRecorded(before, written, upgraders)
  // An *actor*, the writer's id in a dot, must not be used again once a map's key with its work has
  // been removed. A concurrent edit may bring that key back with the actor's old count, which a
  // later count of the same actor would replace. To notice such a removal, the writer remembers the
  // actor's *trace*, a number that measures the actor's work under map keys. The next edit computes
  // the trace again, and begins a new actor if it differs. The remembered trace covers the tree
  // both before and after this edit, so it also differs if this very edit has removed such a key.
  if (type.needsDots) writer.expectTrace(traceOf(dot.actor, before.root, root))
  const seen = type.needsDots ? new Map(before.seen).set(dot.actor, dot.counter) : before.seen
  const after = withCarried({ version: before.version, seen, root }, edit)
  return withWriters(withAttempt(before, after, dot, writer), writer.bylines ?? [])
}

/**
 * True if a put *states* every field, which is to write it with a new time even if it is unchanged.
 * A put over a record or a map states only what differs. Otherwise Ada's tick, saved as
 * `{ ...item, done: true }`, would restate the title that Ben has just corrected. But if a put
 * equals the stored value, stating only the differences would write nothing. Such a put is taken to
 * assert the whole value, and states every field.
 */
function statesAll<Value>(
  type: DataType<Value>,
  stored: DotStore | undefined,
  value: Value
): boolean {
  return (
    stored === undefined || type.typeOf === undefined || isSameJson(type.read(stored.root), value)
  )
}
