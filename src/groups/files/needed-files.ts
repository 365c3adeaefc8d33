/**
 * Calls the app's function `needed`, which lists the references to files in a group's entries.
 *
 * Any member can write any value into an entry, so what the app passes on may be no reference at
 * all. Each one is checked, and a bad one does not hide the others.
 */
import { checkedReference, type FileReference } from '../../files/reference.ts'
import type { Peer } from '../../store/api/peer.ts'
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
}

/** Calls the app's function, and rejects if that function does. */
export async function neededFiles(
  needed: GroupFilesOptions['needed'],
  peer: Peer
): Promise<NeededFiles> {
  const files = new Map<string, FileReference>()
  let problem: unknown
  for (const given of await needed(peer)) {
    if (given === null || given === undefined) continue
    try {
      const file = checkedReference(given)
      files.set(nameOfPath(file.path), file)
    } catch (error) {
      problem ??= error
    }
  }
  return { files, problem }
}
