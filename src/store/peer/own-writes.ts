/**
 * Reports each write of this tab to a listener when its call ends, before the caller hears of it.
 * Indexes need that: Ada awaits a put and then searches, and must find her entry.
 *
 * The peer's change events cannot serve for this. They come from changes of its replica, and a
 * client has no replica. And if another tab runs the peer, its event may arrive after the call's
 * answer.
 */
import type { BatchKey } from '../sync/requests/batch.ts'
import { onOwnWrites } from './own-write-calls.ts'
import type { EngineLink } from './service/engine-link.ts'

export interface OwnWriteListener {
  /** A write of the key has ended, or has failed. `dot` names the write, if its result does. */
  written(key: Uint8Array, dot: string | undefined): void
  /** Any item of the list may have been deleted. */
  cleared(list: Uint8Array): void
}

export function followOwnWrites(engineLink: EngineLink, listener: OwnWriteListener): void {
  onOwnWrites(engineLink, (name, target, answer) => {
    const report = (result?: { readonly dot?: string }): void => {
      if (name === 'clear') for (const list of target as Uint8Array[]) listener.cleared(list)
      else if (name === 'batch')
        for (const { key } of target as BatchKey[]) listener.written(key, undefined)
      else listener.written(target as Uint8Array, result?.dot)
    }
    // A write that has failed may have been stored all the same.
    void (answer as Promise<{ readonly dot?: string } | undefined>).then(report, () => report())
  })
}
