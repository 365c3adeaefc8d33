/**
 * Calls the app's function `needed`, which lists the references to files in a group's entries.
 *
 * Any member can write any value into an entry, so what the app passes on may be no reference at
 * all. Each one is checked, and a bad one does not hide the others.
 *
 * Ada and Ben replace a photo at once, and his is shown. `needed` names only his, but somebody may
 * yet choose hers. So the losing values of the entries that `needed` has read count too.
 */
import { checkedReference, referencesIn, type FileReference } from '../../files/reference.ts'
import type { Peer } from '../../store/api/peer.ts'
import { Mutex } from '../../store/support/mutex.ts'
import { withReadLog, type ReadLog } from '../../store/support/read-log.ts'
import { nameOfPath } from './paths.ts'
import type { GroupFilesOptions } from './types.ts'

export interface NeededFiles {
  /** The needed files, by their names at a relay. */
  readonly files: ReadonlyMap<string, FileReference>
  /**
   * The error for the first value that was no reference. The app may have meant a file by that
   * value.
   */
  readonly problem?: unknown
  /** What the app's function has read. */
  readonly log: ReadLog
}

/** Calls the app's function, and rejects if that function does. */
export async function neededFiles(
  needed: GroupFilesOptions['needed'],
  peer: Peer
): Promise<NeededFiles> {
  const { result, log } = await readAlone(peer, () =>
    withReadLog(peer, async () => [...(await needed(peer))])
  )
  const files = new Map<string, FileReference>()
  /** Returns the error if this is no reference. */
  const add = (given: unknown): unknown => {
    try {
      const file = checkedReference(given)
      files.set(nameOfPath(file.path), file)
      return undefined
    } catch (error) {
      return error
    }
  }
  for (const loser of referencesIn(log.losers)) add(loser)
  const problems = result.filter(given => given !== null && given !== undefined).map(add)
  return { files, log, problem: problems.find(problem => problem !== undefined) }
}

const readMutexes = new WeakMap<Peer, Mutex>()

/**
 * Runs `read` under the peer's mutex. The log of what `needed` reads records every read of the peer
 * during that call, whoever makes it, so no other search may overlap with the call.
 *
 * Without the mutex one could, because unused files are garbage-collected at all the group's relays
 * at once. Each collection calls `needed`, and later searches the stored entries for references
 * (`storedReferences`). The search for one relay would get into the log for another.
 */
export function readAlone<Result>(peer: Peer, read: () => Promise<Result>): Promise<Result> {
  const mutex = readMutexes.get(peer) ?? new Mutex()
  readMutexes.set(peer, mutex)
  return mutex.run(read)
}
