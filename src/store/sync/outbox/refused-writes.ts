/**
 * Builds the observable that `peer.refused()` returns: the list of writes that the app had been
 * told were saved, and that the owners of their keys have refused since.
 *
 * The outbox has that list (`refusals.ts`), but it may run in another tab. So it sends plain data:
 * first all refusals, and then each change. This file runs in the calling tab. It keeps a copy of
 * the list, and gives each item an error object and the methods `retry` and `discard`.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { RefusedWrite } from '../../api/sync.ts'
import { live, type Live } from '../../support/live.ts'
import type { Refusal, RefusalUpdate } from './refusals.ts'

interface RefusalCalls {
  /** Calls `onUpdate` with all refused writes, and then with each change, until the peer stops. */
  follow(onUpdate: (update: RefusalUpdate) => Promise<void>): Promise<unknown>
  decide(id: string, decision: 'retry' | 'discard'): Promise<void>
}

/**
 * The live value of `peer.refused()`, in the calling tab. It follows the outbox from now on, so
 * that `snapshot()` is right without a subscriber.
 */
export function refusedWrites({ follow, decide }: RefusalCalls): Live<readonly RefusedWrite[]> {
  let byId = new Map<string, RefusedWrite>()
  let writes: readonly RefusedWrite[] = []
  let show: ((writes: readonly RefusedWrite[]) => void) | undefined
  const writeOf = ({
    error: { code, message, outcome },
    details,
    ...write
  }: Refusal): RefusedWrite => ({
    ...write,
    error: new StoreError(code, message, { outcome, details }),
    retry: () => decide(write.id, 'retry'),
    discard: () => decide(write.id, 'discard')
  })
  const onUpdate = async ({ isFirst, added, removed }: RefusalUpdate): Promise<void> => {
    const before = byId
    if (isFirst) byId = new Map()
    for (const id of removed) byId.delete(id)
    for (const refusal of added) byId.set(refusal.id, before.get(refusal.id) ?? writeOf(refusal))
    const now = [...byId.values()].sort((a, b) => a.madeAt - b.madeAt)
    if (now.length === writes.length && now.every((write, index) => write === writes[index])) return
    writes = now
    show?.(now)
  }
  // `follow` ends only when the peer stops. The observable then keeps its last list.
  follow(onUpdate).catch(() => undefined)
  const { subscribe } = live(writes, (set, signal) => {
    show = set
    signal.addEventListener('abort', () => (show = undefined))
    set(writes)
  })
  return { subscribe, snapshot: () => writes }
}
