/**
 * Aggregates a device's sync state and its problems, for one "saved" indicator and one list of
 * errors. It combines the peer's own writes with its *parts* (`DevicePart`), the components that
 * have unsent work of their own: files, actions and documents.
 */
import type { Problem } from '../../store/api/parts.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { RefusedWrite, SyncState } from '../../store/api/sync.ts'
import { live, type Live } from '../../store/support/live.ts'
import { reasonFor } from '../../store/api/part-reports.ts'
import { following, stateOfAll } from '../runtime/work.ts'
import type { WriteProblem } from './types.ts'

export function stateOfDevice(peer: Peer): Live<SyncState> {
  const writes = peer.sync()
  // Say that the app closes the file queue while an upload is waiting. The queue then leaves
  // `peer.parts()`, but the indicator must not turn to "saved". So the parts that exist now are
  // remembered in `first`, and count even after they are closed.
  const first = peer.parts().snapshot()
  return following([writes, changesOfParts(peer)], () => {
    const parts = [...first, ...peer.parts().snapshot()]
    return stateOfAll([writes.snapshot(), ...parts.map(({ work }) => work.snapshot().state)])
  })
}

export function problemsOfDevice(peer: Peer): Live<readonly Problem[]> {
  // `ofWrites` gives each refused write the same problem object every time. So an unchanged list
  // can be recognised, and is returned as the same array, `last`.
  const ofWrites = new WeakMap<RefusedWrite, WriteProblem>()
  const problemOf = (write: RefusedWrite): WriteProblem => {
    const problem = ofWrites.get(write) ?? writeProblem(write)
    ofWrites.set(write, problem)
    return problem
  }
  let last: readonly Problem[] = []
  return following([peer.refused(), changesOfParts(peer)], () => {
    const parts = peer.parts().snapshot()
    const all = [
      ...peer.refused().snapshot().map(problemOf),
      ...parts.flatMap(({ work }) => work.snapshot().problems)
    ]
    if (all.length !== last.length || all.some((problem, at) => problem !== last[at])) last = all
    return last
  })
}

function writeProblem(write: RefusedWrite): WriteProblem {
  const { id, error } = write
  return {
    id,
    kind: 'write',
    write,
    reason: reasonFor('A change was not saved.', error),
    error,
    retry: () => write.retry(),
    discard: () => write.discard()
  }
}

/** Tells when a part comes or goes, and when the work of any part changes. */
function changesOfParts(peer: Peer): Live<unknown> {
  return live<unknown>(undefined, (set, signal) => {
    const changed = (): void => set({})
    let unsubscribes: readonly (() => void)[] = []
    const unsubscribe = peer.parts().subscribe(parts => {
      const before = unsubscribes
      unsubscribes = parts.map(({ work }) => work.subscribe(changed))
      for (const end of before) end()
      changed()
    })
    signal.addEventListener('abort', () => {
      unsubscribe()
      for (const end of unsubscribes) end()
    })
  })
}
