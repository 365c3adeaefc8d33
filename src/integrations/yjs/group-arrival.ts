/**
 * In a group of browsers, each device stores everything and reads from itself, so its document
 * would count as current even if it has met nobody. This waits until the group's data is on the
 * device, and has reached the `Doc`.
 */
import type { RangeEntry } from '../../store/api/requests.ts'
import { until } from '../../store/support/live.ts'
import { pause } from '../../store/support/pause.ts'
import type { DocDependencies } from './dependencies.ts'
import { recordsOf } from './log-items.ts'
import type { Reader } from './reader.ts'

const retryMs = 250

/**
 * Resolves when the group's data has reached the `Doc`, or when the document's sync ends. A device
 * that has synced with nobody and is no newcomer may have founded the group, so it waits for a
 * first sync only with `needsFirstSync`.
 */
export async function groupArrival(
  dependencies: DocDependencies,
  reader: Reader,
  needsFirstSync: boolean
): Promise<void> {
  const { peer, environment, signal } = dependencies
  const group = peer.group()
  // The group's data is on the device when three things hold. First, the device's *first sync* is
  // complete, which means that it has all that one other member has. Second, no member is still
  // sending to it (`isReceiving`), because that one member may have been an empty newcomer. Third,
  // the group's mailbox at the relay has been checked. A returning device has completed its first
  // sync long ago, and today's text may be only in the mailbox.
  await until(
    group,
    ({ isKnown, isReceiving, isNewcomer, mailbox, firstSync = 'complete' }) => {
      const mayBeFounder = firstSync === 'none' && isNewcomer !== true && !needsFirstSync
      const hasData = firstSync === 'complete' || mayBeFounder
      return isKnown && hasData && !isReceiving && mailbox !== 'checking'
    },
    signal
  )
  // The reader reports a failing read itself.
  while (!signal.aborted && !(await hasApplied(dependencies, reader).catch(() => false)))
    await pause(environment, retryMs, signal)
}

/**
 * True if `reader`, which applies the stored updates to the `Doc`, has applied all that is on the
 * disk. The reader learns of them by watches, which lag a little behind the disk. So what it has is
 * compared with a fresh read of the document's key and of its `log`, the list of its updates.
 */
async function hasApplied(
  { peer, key, log, signal }: DocDependencies,
  reader: Reader
): Promise<boolean> {
  const { siblings } = await peer.get(key, { signal })
  const entries: RangeEntry[] = []
  let from: Uint8Array | undefined
  do {
    const page = await peer.range(log, { from, signal })
    entries.push(...page.entries)
    from = page.next
  } while (from !== undefined)
  // `reader.key` is the document's key as the reader has last seen it, and `reader.stored` has the
  // log's records that it has seen. A `version` identifies one such record.
  const dots = new Set(reader.key?.siblings.map(({ dot }) => dot))
  const versions = new Set(reader.stored.map(({ version }) => version))
  return (
    siblings.every(({ dot, value }) => value === undefined || dots.has(dot)) &&
    recordsOf(entries).every(({ version }) => versions.has(version))
  )
}
