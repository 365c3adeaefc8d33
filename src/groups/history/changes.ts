/**
 * Turns a *change event*, which has an entry's stored siblings before and after a write
 * (`store/sync/outbox/change-events.ts`), into the change that its history record tells.
 */
import { keptExpiryMs } from '../../dynamo/core/versions/overdue.ts'
import { arrivedValues } from '../../store/api/losing-values.ts'
import type { SiblingInfo } from '../../store/api/requests.ts'
import { textOfStore } from '../../store/crdt/dot-store.ts'
import type { ChangeEvent } from '../../store/peer/service/settle-events.ts'
import { differenceOf } from '../../store/support/difference.ts'
import type { WriteCause } from '../../store/support/event-tag.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { prefixOf, type Change } from './record.ts'
import type { RecordedList } from './recorded-list.ts'

type Siblings = readonly SiblingInfo[]

/** What one or more events leave to do. */
export interface Unrecorded {
  readonly eventIds: readonly string[]
  readonly entry: string
  /** What the items of the entry's records begin with. */
  readonly prefix: string
  /** It is `undefined` if the write has changed no value. */
  readonly change: Change | undefined
  /** Orders the changes that one page makes in one millisecond. */
  readonly sequence: number
  /** When the entry expires, and with it the record. */
  readonly entryEndMs: number
  /** True if the write has made the entry expire earlier, so that its records must do so too. */
  readonly shortensLife: boolean
  /** True if the entry may have a delete in the bin, which this change takes out of it. */
  readonly endsDeletes: boolean
}

const endOf = (siblings: Siblings): number => keptExpiryMs(siblings) || Infinity

export function unrecordedOf(list: RecordedList, event: ChangeEvent, sequence: number): Unrecorded {
  const { id, item: entry, isDelete } = event
  const cause = JSON.parse(event.tag) as WriteCause
  // An expired value stays on the disk for a while, and no line may show it.
  const valuesOf = (siblings: Siblings = []): Siblings =>
    siblings.filter(({ value, expiresAt = Infinity }) => value && expiresAt > cause.at)
  const [before, after] = [valuesOf(event.before), valuesOf(event.after)]
  const change = changeOf(list, event, cause, before, after)
  const entryEndMs = endOf(isDelete ? before : after)
  const isOverTombstone = change?.type === 'added' && (event.before?.length ?? 0) > 0
  return {
    eventIds: [id],
    entry,
    prefix: prefixOf(entry),
    change,
    sequence,
    entryEndMs,
    shortensLife: before.length > 0 && entryEndMs < endOf(before),
    endsDeletes: isOverTombstone || change?.type === 'restored' || change?.type === 'moved'
  }
}

function changeOf(
  list: RecordedList,
  event: ChangeEvent,
  { isRestore, ...cause }: WriteCause,
  before: Siblings,
  after: Siblings
): Change | undefined {
  const { item: entry, isDelete } = event
  const factsOf = (plainType: Change['type']): Change => {
    const type = (cause.from ?? cause.to) ? 'moved' : plainType
    return { entry, type, ...cause, version: list.version, fields: [] }
  }
  if (event.before === undefined || event.after === undefined)
    return { ...factsOf(isDelete ? 'deleted' : 'edited'), lacksValues: true }
  if (isDelete) {
    // A friend's edit may have replaced the value just before, and this delete has then removed none.
    if (before.length === after.length) return undefined
    if (cause.to === undefined) return deleteOf(list, factsOf('deleted'), before)
    return { ...factsOf('moved'), ...differenceOf({ before: list.decode(entry, before).value }) }
  }
  const facts = factsOf(before.length > 0 ? 'edited' : isRestore ? 'restored' : 'added')
  const reads = [list.decode(entry, before), list.decode(entry, after)] as const
  if (reads[1].value === undefined)
    return after.length > 0 ? { ...facts, lacksValues: true } : undefined
  const values = arrivedValues(...reads)
  return isSameValue(values.before, values.after)
    ? undefined
    : { ...facts, ...differenceOf(values) }
}

/**
 * The record of a delete has the entry's CRDT state. That is the merge of all siblings or, if that
 * fails, of the readable ones. An unreadable sibling must not keep the others out of the bin.
 */
function deleteOf(list: RecordedList, facts: Change, siblings: Siblings): Change {
  const { entry } = facts
  const expiresAt = keptExpiryMs(siblings)
  const isReadable = (each: SiblingInfo): boolean => list.decode(entry, [each]).error === undefined
  for (const chosen of [() => siblings, () => siblings.filter(isReadable)]) {
    try {
      const store = list.storeOf(entry, chosen())
      if (store) return { ...facts, state: textOfStore(store), ...(expiresAt > 0 && { expiresAt }) }
    } catch {
      continue
    }
  }
  return { ...facts, lacksValues: true }
}
