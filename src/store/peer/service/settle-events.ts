/**
 * Hands the *change events* of a list (`../../sync/outbox/change-events.ts`) to a tab, and *settles*
 * them: one commit stores the records that the tab has made of them, and deletes their rows. So each
 * event gets one record, whichever tabs try, and wherever a page is closed.
 */
import { equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { timeoutMsMax } from '../../../dynamo/core/limits.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { isWhole } from '../../../dynamo/core/versions/record-values.ts'
import type { StoredRecord } from '../../../dynamo/core/versions/record.ts'
import type { CompanionWrite, PutCapture } from '../../../dynamo/core/write-check.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { intactRows } from '../../engine/disk/intact-rows.ts'
import { mustBeWritable, type Run } from '../../engine/driver/run.ts'
import { checkRequestOptions } from '../../engine/input/options.ts'
import { KeyedMutex } from '../../support/mutex.ts'
import { pause } from '../../support/pause.ts'
import { textOf } from '../../support/text.ts'
import { atMost } from '../../support/wait.ts'
import { eventKey, eventRow } from '../../sync/outbox/change-events.ts'
import { siblingInfos } from '../../sync/requests/read-results.ts'
import type { Outbox } from '../../sync/outbox/outbox.ts'
import type { Requests } from '../../sync/requests/requests.ts'

interface RunningPeer {
  readonly run: Run
  readonly outbox: Outbox
  readonly requests: Requests
}

export interface ChangeEvent {
  readonly id: string
  /** The id of the entry. */
  readonly item: string
  readonly tag: string
  readonly isDelete: boolean
  /** The siblings around the write. They are `undefined` if a large value could not be read. */
  readonly before: readonly SiblingInfo[] | undefined
  readonly after: readonly SiblingInfo[] | undefined
}

export interface EventPage {
  readonly events: readonly ChangeEvent[]
  /** What these events take on the disk. */
  readonly bytes: number
  readonly hasMore: boolean
}

/** A key that nobody has written before, with its value. */
export type NewItem = Pick<CompanionWrite, 'key' | 'value' | 'expiresAtMs'>

/** A tab turns one page into records within one task, which must stay short. */
const pageMax = { events: 128, bytes: 2 ** 20 } as const
const settling = new KeyedMutex<RunningPeer>()

/** Reads the events after the one with the id `after`, oldest first. */
export async function readEvents(
  peer: RunningPeer,
  list: Uint8Array,
  after: string | undefined
): Promise<EventPage> {
  const { storage, clock, options, protocol } = peer.run
  const { entries } = peer.outbox.entries.at.waiting
  // The call that follows a large batch must not prolong the task that answers that batch.
  if (entries.size > pageMax.events) await pause(clock, 0)
  // A write that is saved in the outbox gets its event a moment later, from the replica.
  const tagged = [...entries.values()].filter(
    ({ eventTag, key }) => eventTag !== undefined && equalBytes(partsOf(key)?.[0] ?? key, list)
  )
  if (tagged.length > 0) await atMost(clock, options.timeoutMs, peer.outbox.untilSettled(tagged))
  const prefix = eventKey(list, '')
  const range = { prefix, ...(after !== undefined && { after: eventKey(list, after) }) }
  const siblingsOf = (record: StoredRecord): ChangeEvent['before'] =>
    isWhole(record) ? siblingInfos(record, protocol.members, () => undefined) : undefined
  const events: ChangeEvent[] = []
  let bytes = 0
  for await (const { key, value } of intactRows(storage, range, () => undefined)) {
    if (events.length === pageMax.events || bytes > pageMax.bytes)
      return { events, bytes, hasMore: true }
    const row = eventRow.decode(value)
    if (row === undefined) continue
    bytes += value.length
    events.push({
      id: textOf(key.subarray(prefix.length)) ?? '',
      item: textOf(row.item) ?? '',
      tag: row.tag,
      isDelete: row.isDelete,
      before: siblingsOf(row.before),
      after: siblingsOf(row.after)
    })
  }
  return { events, bytes, hasMore: false }
}

/** Resolves to false, and writes nothing, if another tab has settled one of the events first. */
export function settleEvents(
  peer: RunningPeer,
  list: Uint8Array,
  ids: readonly string[],
  [first, ...others]: readonly NewItem[]
): Promise<boolean> {
  return settling.run(peer, async () => {
    const { storage, options } = peer.run
    mustBeWritable(peer.run)
    const keys = ids.map(id => eventKey(list, id))
    if ((await storage.read(keys)).includes(undefined)) return false
    const deletes = keys.map(key => ({ type: 'delete', key }) as const)
    if (first === undefined) return storage.write(deletes).then(() => true)
    // The other items are companions of the first, so they need no read and no row in the outbox.
    const capture: PutCapture = { companionsOf: () => others, rowsOf: () => deletes }
    // After a timeout the commit might still come, beside that of the next attempt.
    const request = checkRequestOptions(options, 'put', { w: 1, timeoutMs: timeoutMsMax })
    const { key, value, expiresAtMs } = first
    await peer.requests.put(key, undefined, value, { ...request, expiresAtMs, capture })
    return true
  })
}
