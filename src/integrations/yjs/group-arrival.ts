/**
 * The option `waitForGroup` of `syncDoc`. In a group of browsers, each device stores everything and
 * reads from itself, so its document counts as current even if it has met nobody. This waits until
 * the group's data is on the device, and has reached the `Doc`.
 */
import type { RangeEntry } from '../../store/api/requests.ts'
import { until } from '../../store/support/live.ts'
import { pause } from '../../store/support/pause.ts'
import type { DocDependencies } from './dependencies.ts'
import { recordsOf } from './log-items.ts'
import type { Reader } from './reader.ts'

const retryMs = 250

/** Also resolves when the sync ends. */
export async function groupArrival(dependencies: DocDependencies, reader: Reader): Promise<void> {
  const { peer, environment, signal } = dependencies
  const group = peer.group({ progress: true })
  // Two more things are awaited beside a complete first sync. Nobody may still be sending
  // (`isReceiving`), because the first member to finish may be an empty newcomer. And the group's
  // mailbox at the relay must have been checked: a returning member has completed her first sync
  // long ago, but today's text may be only there.
  await until(
    group,
    ({ isKnown, isReceiving, mailbox, firstSync = 'complete' }) =>
      isKnown && !isReceiving && mailbox !== 'checking' && firstSync === 'complete',
    signal
  )
  // The reader reports a failing read itself.
  while (!signal.aborted && !(await hasApplied(dependencies, reader).catch(() => false)))
    await pause(environment, retryMs, signal)
}

/**
 * True if the reader has applied all that is on the disk. Its watches follow the disk by a moment,
 * so they are compared with a fresh read.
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
  const dots = new Set(reader.key?.siblings.map(({ dot }) => dot))
  const versions = new Set(reader.stored.map(({ version }) => version))
  return (
    siblings.every(({ dot, value }) => value === undefined || dots.has(dot)) &&
    recordsOf(entries).every(({ version }) => versions.has(version))
  )
}
